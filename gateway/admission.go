package main

import (
	"cmp"
	"fmt"
	"net/http"
	"runtime"
	"time"

	"tandem/shard/admit"
	"tandem/wire/proc"
)

// activePerProcessor is the default of --max-requests for each CPU.
const activePerProcessor = 1000

const (
	largeUser      = 1 << 10  // bytes of a body beyond which its user is large
	maxQueuedBytes = 32 << 20 // of the large users that wait
)

// classNames and rejectionNames label the metrics of admission.
var (
	classNames = [admit.Classes]string{admit.Read: "read", admit.Write: "write", admit.Large: "large",
		admit.Lines: "lines", admit.List: "list", admit.Batch: "batch"}
	rejectionNames = map[admit.Verdict]string{admit.Late: "late", admit.Full: "full", admit.Expired: "expired",
		admit.Hold: "held"}
)

// The responses to rejected work are made once, to keep rejection cheap.
var (
	overloaded = rejection("more requests wait than can be served within the deadline (--max-requests)")
	tooLate    = rejection("too little of the deadline was left when the gateway could start it")
	manyLarge  = rejection("others write large users")
)

func rejection(reason string) response {
	return problem(http.StatusServiceUnavailable, fmt.Sprintf("%s; nothing was done", reason), nil)
}

// newGate makes the cell with the state of admission. Held requests leave some connections to others.
func newGate(c config, nodes int) chan admit.Gate {
	cell := make(chan admit.Gate, 1)
	cell <- admit.New(admit.Limits{
		Nodes:    nodes,
		InFlight: cmp.Or(c.MaxRequests, activePerProcessor*runtime.GOMAXPROCS(0)),
		Held:     c.MaxConnections - c.MaxConnections/8,
		Bytes:    maxQueuedBytes,
		Deadline: int64(c.Deadline),
	})

	return cell
}

// peekGate returns the gate, for its counts only.
func peekGate(cell chan admit.Gate) admit.Gate {
	gate := <-cell
	cell <- gate
	return gate
}

// pass is work at the gate, and what became of it.
type pass struct {
	ticket  admit.Ticket
	verdict admit.Verdict
	started int64 // ns on the boot-time clock; 0 unless it has started
}

// noShard is the shard of a list or a batch.
const noShard = -1

// ticketFor returns the ticket of a call whose deadline has begun. bytes is the size of the user that it writes.
func ticketFor(wiring *wiring, c *call, class admit.Class, shard, bytes int) admit.Ticket {
	t := admit.Ticket{Class: class, Cost: 1, Deadline: c.began + int64(wiring.Config.Deadline)}
	t.Impatient = c.peer != nil && admit.IsImpatient(c.peer.rejected, c.began)

	if shard != noShard {
		t.Node = currentViews(wiring.Views).Views[shard].Leader
	}
	if bytes > largeUser {
		t.Class, t.Cost = admit.Large, bytes
	}

	return t
}

// enter waits until work may start, and returns nil then. Otherwise it returns the response that rejects the work. r is
// the request that it belongs to. Each enter needs a leave.
func enter(wiring *wiring, p *pass, t admit.Ticket, r *http.Request) *response {
	now := proc.Clock()
	gate, verdict, startBy := admit.Arrive(<-wiring.Gate, t, now)

	if verdict != admit.Wait {
		wiring.Gate <- gate
	} else {
		turn := make(chan admit.Verdict, 1)
		wiring.Gate <- admit.Enqueue(gate, t, turn, startBy)
		verdict = awaitTurn(turn, time.Duration(startBy-now), r)

		if verdict == admit.Wait {
			gate, withdrawn := admit.Withdraw(<-wiring.Gate, t, turn)
			wiring.Gate <- gate

			verdict = admit.Expired
			if !withdrawn {
				verdict = <-turn
			}
		}

		queued := now
		now = proc.Clock()
		wiring.Metrics.QueueTimes[t.Class].Observe(time.Duration(now - queued).Seconds())
	}

	*p = pass{ticket: t, verdict: verdict}
	if verdict == admit.Start {
		p.started = now
		return nil
	}

	return reject(wiring, t.Class, verdict)
}

// awaitTurn returns a waiter's verdict, or Wait if it has given up.
func awaitTurn(turn <-chan admit.Verdict, patience time.Duration, r *http.Request) admit.Verdict {
	timeout := time.NewTimer(patience)
	defer timeout.Stop()

	select {
	case verdict := <-turn:
		return verdict
	case <-timeout.C:
	case <-r.Context().Done():
	}

	return admit.Wait
}

// reject counts a rejection and returns its response.
func reject(wiring *wiring, class admit.Class, verdict admit.Verdict) *response {
	a, limit := overloaded, "active"
	if verdict == admit.Late {
		a = tooLate
	} else if class == admit.Large {
		a, limit = manyLarge, "large"
	}

	wiring.Metrics.Rejected.WithLabelValues(classNames[class], rejectionNames[verdict]).Inc()
	if class != admit.Lines {
		wiring.Metrics.Limited.WithLabelValues(limit).Inc()
	}

	return &a
}

// leave ends work that has started, and wakes the waiters whose turn it is. It does nothing for other work.
func leave(wiring *wiring, p *pass) {
	if p.started == 0 {
		return
	}

	now := proc.Clock()
	gate := admit.Finish(<-wiring.Gate, p.ticket, now-p.started)
	p.started = 0

	for gate.Queued != [admit.Classes]int{} {
		next, waiter, verdict := admit.Next(gate, now)
		if gate = next; verdict == admit.Wait {
			break
		}
		waiter.Who.(chan admit.Verdict) <- verdict
	}

	wiring.Gate <- gate
}

// admitted wraps a handler that calls enter. It frees the call's slot, and delays the rejection of a held call.
func admitted(h handler) handler {
	return func(wiring *wiring, c *call) response {
		c.waited = awaitIntake(wiring.Intake)
		if c.began != 0 { // otherwise it begins when the body has been read
			c.began = arrival(c, c.began+c.waited.took)
		}

		defer leave(wiring, &c.pass)
		a := h(wiring, c)

		if c.pass.verdict == admit.Hold {
			hold(wiring, c)
		}

		if c.peer != nil {
			c.peer.rejected = 0
			if c.pass.verdict > admit.Wait && !(c.pass.verdict == admit.Hold && admit.IsPardoned(c.request[1])) {
				c.peer.rejected = proc.Clock()
			}
		}

		return a
	}
}

// hold makes a client that ignored Retry-After wait. A gateway that is stopping holds nobody.
func hold(wiring *wiring, c *call) {
	step := time.NewTicker(time.Duration(admit.HoldStep(c.request[0])))
	defer step.Stop()

	for {
		forced := true
		select {
		case <-step.C:
			forced = false
		case <-wiring.Draining:
		case <-c.http.Context().Done():
		}

		gate, released := admit.Release(<-wiring.Gate, c.began, proc.Clock(), forced)
		wiring.Gate <- gate
		if released {
			return
		}
	}
}

// mayRetry reports whether the budget allows a retry that failover does not need, and charges for it.
func mayRetry(wiring *wiring) bool {
	gate, allowed := admit.SpendRetry(<-wiring.Gate)
	wiring.Gate <- gate

	if !allowed {
		wiring.Metrics.RetriesDeferred.Inc()
	}

	return allowed
}
