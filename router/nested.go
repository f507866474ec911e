package router

import (
	"time"

	"tandem/internal/host"
	"tandem/shard/unique"
	"tandem/wire/peer"
)

// nestedWave runs a step that has several requests. Each needs its own retries, so they are the operations of a wave of
// their own, on another goroutine.
type nestedWave struct {
	result chan []Operation // gets the requests, once all have their outcomes; nil unless the wave is running
	ended  []Operation      // as received from result
}

// nesting is what a nested wave knows about the operation that it serves.
type nesting struct {
	nested bool

	// bypassed has a bit for each leader whose backup has answered an earlier request of that operation. The nested
	// wave tries that backup first, which saves a timeout.
	bypassed uint64
}

// startNestedWave sends the requests of operation i's current step, after their pause. The step has no attempts of its
// own, so its only reply is the one that announces the result.
func startNestedWave(router *Router, w *Wave, i int, next unique.Next, p *pass) {
	op := &w.Operations[i]
	result := make(chan []Operation, 1)
	op.unique.nested.result = result
	op.pending++

	// The goroutine must not read op or p, which Do goes on changing.
	to := replyTo{operation: i, step: op.step}
	bypassed := op.unique.bypassed
	began, deadline := op.timing.Start, p.deadline
	go func() {
		if next.Pause > 0 {
			host.Await(w.Cancel, time.Duration(min(next.Pause, deadline-host.Clock())))
		}

		inner := NextWave(nil, len(next.Requests))
		inner.Cancel = w.Cancel
		inner.Expires = deadline
		inner.HasLeft = w.HasLeft
		inner.nesting = nesting{nested: true, bypassed: bypassed}
		for j, r := range next.Requests {
			inner.Operations[j].Message = *peer.RequestFrame(r.Shard, &r.Change)
		}

		result <- Do(router, inner, began)
		w.replies <- reply{err: errUnfinished, to: to} // only wakes Do, which ignores the error
	}()
}

func awaitsNestedWave(op *Operation) bool { return op.unique != nil && op.unique.nested.result != nil }

// collectNestedWave waits for the end of an operation's nested wave. The operation gets the outcome of the first
// request that failed, or else that of the last one.
func collectNestedWave(op *Operation) {
	ended := <-op.unique.nested.result
	op.unique.nested = nestedWave{ended: ended}

	for j := range ended {
		inner := &ended[j]
		op.retries += inner.retries
		if op.Outcome.Err == nil {
			op.Outcome = inner.Outcome
			op.request = inner.request
			op.retry = inner.retry
			op.timing.LastError = inner.timing.LastError
		}
	}
}
