package admission

import (
	"time"

	"tandem/gateway/router"
	"tandem/internal/delays"
	"tandem/shard/admit"
	"tandem/wire/host"
)

// lateAfter is the latency target, which a longer --deadline does not change.
const lateAfter = int64(250 * time.Millisecond)

// message is what runGate receives. All kinds share a channel, so that it sees each caller's messages in order.
type message struct {
	kind     messageKind
	ticket   admit.Ticket
	took     int64           // for finish and endTurn: how long the work ran, in ns; for setDeadline: its value
	reply    chan decision   // has room for every reply, and identifies a waiter
	snapshot chan admit.Gate // for inspect
}

type messageKind int

const (
	arrive   messageKind = iota // if the verdict is admit.Wait, a second one follows
	withdraw                    // makes that second verdict admit.Expired, unless it has been sent
	finish
	hold
	retry
	inspect
	askTurn
	endTurn
	setDeadline
	askOverload
)

// decision is the reply to a message. Its times are in ns on the boot-time clock.
type decision struct {
	verdict     admit.Verdict
	at, startBy int64
	hasRoom     bool // for hold and retry
	overloaded  bool // for arrive and askOverload
}

// runGate owns the state of a gate. It never waits for a caller.
func runGate(g *Gate, limits admit.Limits) {
	gate := admit.New(limits)
	var releases <-chan time.Time // nil while no request is held
	var turns admit.Turns
	var turnDue <-chan time.Time // nil while no bulk request waits

	for {
		select {
		case m := <-g.inbox:
			now := host.Clock()
			gate = handle(gate, m, now)
			switch {
			case m.kind == finish && admit.IsInteractive(m.ticket):
				took := now - (m.ticket.Deadline - gate.Limits.Deadline)
				turns = admit.NoteRequest(turns, took, now)
				if took >= min(gate.Limits.Deadline, lateAfter) {
					g.LateAt.Store(new(delays.Note(*g.LateAt.Load(), time.Now())))
				}
			case m.kind == askTurn:
				turns, turnDue = startTurns(admit.AskTurn(turns, m.reply, m.ticket.Cost, now), now)
			case m.kind == endTurn:
				turns, turnDue = startTurns(admit.EndTurn(turns, m.ticket.Cost, m.took, now), now)
			}
			if m.kind == hold && releases == nil {
				releases = time.Tick(admit.ReleaseEvery)
			}
			if busy := gate.InFlight >= router.BusyFrom; busy != *g.busy.Load() {
				g.busy.Store(new(busy))
			}

		case <-turnDue:
			turns, turnDue = startTurns(turns, host.Clock())

		case <-releases:
			var released admit.Released
			gate, released = admit.Release(gate, host.Clock())
			for _, who := range released.Who {
				who.(chan decision) <- decision{hasRoom: released.HasRoom}
			}
			if released.Last {
				releases = nil
			}
		}
	}
}

// startTurns wakes the bulk requests that may start, and returns the timer for the next one.
func startTurns(turns admit.Turns, now int64) (admit.Turns, <-chan time.Time) {
	turns, started, again := admit.StartTurns(turns, now)
	for _, waiter := range started {
		waiter.Who.(chan decision) <- decision{at: now}
	}
	if again == 0 {
		return turns, nil
	}

	return turns, time.After(time.Duration(again - now))
}

// handle applies a message to the gate, and sends the replies that are due.
func handle(gate admit.Gate, m message, now int64) admit.Gate {
	d := decision{at: now}

	switch m.kind {
	case arrive:
		gate, d.verdict, d.startBy = admit.Arrive(gate, m.ticket, d.at)
		d.overloaded = admit.IsOverloaded(&gate, d.at)
		if d.verdict == admit.Wait {
			gate = admit.Enqueue(gate, m.ticket, m.reply, d.startBy)
		}
		m.reply <- d

	case withdraw:
		if next, withdrawn := admit.Withdraw(gate, m.ticket, m.reply); withdrawn {
			gate = next
			m.reply <- decision{verdict: admit.Expired}
		}

	case finish:
		gate = admit.Finish(gate, m.ticket, m.took)
		for gate.Queued != [admit.Classes]int{} {
			var waiter admit.Waiter
			gate, waiter, d.verdict = admit.Next(gate, d.at)
			if d.verdict == admit.Wait {
				break
			}
			waiter.Who.(chan decision) <- d
		}

	case hold:
		gate = admit.EnqueueHeld(gate, m.reply, d.at)

	case retry:
		gate, d.hasRoom = admit.SpendRetry(gate)
		m.reply <- d

	case askOverload:
		d.overloaded = admit.IsOverloaded(&gate, d.at)
		m.reply <- d

	case setDeadline:
		gate.Limits.Deadline = m.took

	case inspect:
		m.snapshot <- gate
	}

	return gate
}
