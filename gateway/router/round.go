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
	result chan []Operation // gets the requests, once all have their outcomes
	ended  []Operation      // as received from result
}

// endOfRound is the step of the reply that announces a round's result. It matches no attempt.
const endOfRound = -1

// startRound sends the requests of operation i's next step, after their pause.
func startRound(router *Router, w *Wave, i int, next unique.Next, e *event) {
	op := &w.Operations[i]
	op.work.round.result = make(chan []Operation, 1)
	op.pending++

	result, bypassed := op.work.round.result, op.work.bypassed
	began, deadline := op.timing.Start, e.deadline
	go func() {
		if next.Pause > 0 {
			host.Await(w.Cancel, time.Duration(min(next.Pause, deadline-host.Clock())))
		}

		requests := NextWave(nil, len(next.Requests))
		requests.Cancel, requests.Expires = w.Cancel, deadline
		requests.HasLeft = w.HasLeft
		requests.isRound, requests.bypassed = true, bypassed
		for j, r := range next.Requests {
			requests.Operations[j].Message = *peer.RequestFrame(r.Shard, &r.Change)
		}

		result <- Do(router, requests, began)
		w.replies <- reply{err: errUnfinished, to: replyTo{operation: i, step: endOfRound}}
	}()
}

func isInRound(op *Operation) bool { return op.work != nil && op.work.round.result != nil }

// collectRound gives operation i, if its round has ended, the outcome of the first request that failed, or else that of
// the last one.
func collectRound(op *Operation, i int, e *event) {
	hasEnded := e.got.to == replyTo{operation: i, step: endOfRound}
	if !hasEnded && e.now < e.deadline {
		return
	}

	ended := <-op.work.round.result // it has the same deadline, and knows why it has missed it
	op.work.round = round{ended: ended}
	for j := range ended {
		request := &ended[j]
		op.retries += request.retries
		if op.Outcome.Err == nil {
			op.Outcome, op.retry = request.Outcome, request.retry
			op.step, op.timing.LastError = request.step, request.timing.LastError
		}
	}
}
