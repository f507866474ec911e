package admission

import (
	"time"

	"tandem/internal/delays"
	"tandem/internal/host"
	"tandem/router"
	"tandem/shard/admit"
)

// lateAfter is the latency target, which a longer --deadline does not change.
const lateAfter = int64(250 * time.Millisecond)

const (
	inboxSize  = 1 << 10 // how many messages may wait for runGate before their senders block
	maxReplies = 2       // the most replies to one message; see arrive
)

// message is what runGate receives. All kinds share a channel, so that it sees each caller's messages in order.
type message struct {
	kind     messageKind
	ticket   admit.Ticket    // for arrive, withdraw and finish
	lines    int             // for askTurn and endTurn: the size of the bulk request
	took     int64           // for finish and endTurn: how long the work ran, in ns
	deadline int64           // for setDeadline, in ns
	reply    chan decision   // has room for every reply, and identifies a waiter; nil if the kind has no reply
	snapshot chan admit.Gate // for inspect
}

type messageKind int

const (
	arrive      messageKind = iota // work wants to start; if the verdict is admit.Wait, a second one follows
	withdraw                       // makes that second verdict admit.Expired, unless it has been sent
	finish                         // work that was started has ended
	hold                           // a rejection is to be delayed; the reply ends the delay
	retry                          // the router wants to spend the retry budget
	inspect                        // asks for a copy of the state
	askTurn                        // a bulk request wants to begin; the reply lets it
	endTurn                        // a bulk request has ended
	setDeadline                    // a reload has set the deadline
	askOverload                    // asks whether the gate is overloaded
)

// decision is the reply to a message. Its times are in ns on the boot-time clock.
type decision struct {
	verdict    admit.Decision // for arrive and withdraw
	at         int64          // when the gate decided
	startBy    int64          // for arrive: the latest time at which the work may start
	hasRoom    bool           // for hold and retry
	overloaded bool           // for arrive and askOverload
}

// gateState is the state of a gate, which only runGate's goroutine may use.
type gateState struct {
	gate     admit.Gate       // the requests that run, are queued or are held
	releases <-chan time.Time // ticks when held requests may be released; nil while none is held
	turns    admit.Turns      // the bulk requests that run or wait
	turnDue  <-chan time.Time // fires when the next of those may begin; nil unless one waits for a time
}

// runGate decides which requests run. It never waits for a caller.
func runGate(g *Gate, limits admit.Limits) {
	s := gateState{gate: admit.New(limits)}

	for {
		var m message
		select {
		case m = <-g.inbox:
		case <-s.turnDue:
			startTurns(&s, host.Clock())
			continue
		case <-s.releases:
			releaseHeld(&s, host.Clock())
			continue
		}

		now := host.Clock()
		switch m.kind {
		case arrive:
			onArrive(&s, &m, now)

		case withdraw:
			if next, withdrawn := admit.Withdraw(s.gate, m.ticket, m.reply); withdrawn {
				s.gate = next
				m.reply <- decision{verdict: admit.Expired}
			}

		case finish:
			s.gate = admit.Finish(s.gate, m.ticket, m.took)
			wakeQueued(&s, now)
			if admit.IsInteractive(m.ticket) { // bulk requests yield if these become slow
				arrived := m.ticket.Deadline - s.gate.Limits.Deadline
				s.turns = admit.NoteRequest(s.turns, now-arrived, now)
				noteIfLate(g, now-arrived, s.gate.Limits.Deadline)
			}

		case hold:
			s.gate = admit.EnqueueHeld(s.gate, m.reply, now)
			if s.releases == nil {
				s.releases = time.Tick(admit.ReleaseEvery)
			}

		case retry:
			d := decision{at: now}
			s.gate, d.hasRoom = admit.SpendRetry(s.gate)
			m.reply <- d

		case askTurn:
			s.turns = admit.AskTurn(s.turns, m.reply, m.lines, now)
			startTurns(&s, now)

		case endTurn:
			s.turns = admit.EndTurn(s.turns, m.lines, m.took, now)
			startTurns(&s, now)

		case askOverload:
			m.reply <- decision{at: now, overloaded: admit.IsOverloaded(&s.gate, now)}

		case setDeadline:
			s.gate.Limits.Deadline = m.deadline

		case inspect:
			m.snapshot <- s.gate
		}

		if busy := s.gate.InFlight >= router.BusyFrom; busy != g.busy.Load() {
			g.busy.Store(busy)
		}
	}
}

// onArrive starts, queues or rejects a new request.
func onArrive(s *gateState, m *message, now int64) {
	d := decision{at: now}
	s.gate, d.verdict, d.startBy = admit.Arrive(s.gate, m.ticket, now)
	d.overloaded = admit.IsOverloaded(&s.gate, now)
	if d.verdict == admit.Wait {
		s.gate = admit.Enqueue(s.gate, m.ticket, m.reply, d.startBy)
	}
	m.reply <- d
}

// wakeQueued sends their verdicts to the queued requests that can now start, or have expired.
func wakeQueued(s *gateState, now int64) {
	for s.gate.Queued != [admit.Classes]int{} {
		var waiter admit.Waiter
		var verdict admit.Decision
		s.gate, waiter, verdict = admit.Next(s.gate, now)
		if verdict == admit.Wait {
			return
		}
		tell(waiter.Who, decision{verdict: verdict, at: now})
	}
}

// noteIfLate records in Gate.LateAt that a request has ended, if it missed its deadline or the latency target.
func noteIfLate(g *Gate, latency, deadline int64) {
	if latency >= min(deadline, lateAfter) {
		g.LateAt.Store(new(delays.Note(*g.LateAt.Load(), time.Now())))
	}
}

// startTurns wakes the bulk requests that may start, and sets the timer for the next one.
func startTurns(s *gateState, now int64) {
	turns, started, again := admit.StartTurns(s.turns, now)
	s.turns = turns
	for _, waiter := range started {
		tell(waiter.Who, decision{at: now})
	}

	s.turnDue = nil
	if again != 0 {
		s.turnDue = time.After(time.Duration(again - now))
	}
}

// releaseHeld wakes the held requests whose rejection is now due.
func releaseHeld(s *gateState, now int64) {
	var released admit.Released
	s.gate, released = admit.Release(s.gate, now)
	for _, who := range released.Who {
		tell(who, decision{hasRoom: released.HasRoom})
	}
	if released.Last {
		s.releases = nil
	}
}

// tell sends a decision to a waiting request. Package admit is pure and has no channels, so it keeps each waiter as an
// opaque value. That is always the reply channel of the waiter's message.
func tell(who any, d decision) { who.(chan decision) <- d }
