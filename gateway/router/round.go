package router

import (
	"time"

	"tandem/shard/unique"
	"tandem/wire/host"
	"tandem/wire/peer"
)

// round is a step of several requests. Each needs its own retries, so they are a wave of their own, beside the wave of
// their operation.
type round struct {
	wave *Wave
	done chan struct{} // closed once the wave has its outcomes
	end  replyTo       // of the reply that then wakes the operation
}

// startRound sends the requests of operation i's next step, after their pause.
func startRound(router *Router, w *Wave, i int, next unique.Next) {
	op := &w.Operations[i]
	r := round{NextWave(nil, len(next.Requests)), make(chan struct{}), replyTo{operation: i, step: noAttempt}}
	r.wave.Cancel, r.wave.Expires = w.Cancel, w.Expires
	r.wave.isRound, r.wave.bypassed = true, op.work.bypassed
	for j := range next.Requests {
		r.wave.Operations[j].Message = *peer.RequestFrame(next.Requests[j].Shard, &next.Requests[j].Change)
	}

	op.work.round = r
	op.pending++
	began := op.timing.Start
	pause := min(next.Pause, deadlineOf(router, w, began)-host.Clock())

	go func() {
		if pause > 0 {
			host.Await(r.wave.Cancel, time.Duration(pause))
		}
		Do(router, r.wave, began)
		close(r.done)
		w.replies <- reply{err: errUnfinished, to: r.end}
	}()
}

// noAttempt is the step of the reply that ends a round. It matches no attempt, so it only wakes the operation.
const noAttempt = -1

func isInRound(op *Operation) bool { return op.work != nil && op.work.round.wave != nil }

// collectRound gives an operation whose round has ended the outcome of the first request that failed, or else that of
// the last one.
func collectRound(op *Operation, e *event) {
	r := op.work.round
	isWoken := e.got.to == r.end
	if !isWoken && e.now < e.deadline {
		return
	}
	<-r.done // it has the same deadline, and knows why it has missed it

	for i := range r.wave.Operations {
		part := &r.wave.Operations[i]
		op.retries += part.retries
		if op.Outcome.Err == nil {
			op.Outcome, op.retry = part.Outcome, part.retry
			op.step, op.timing.LastError = part.step, part.timing.LastError
		}
	}
}
