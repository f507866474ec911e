package reserve

import (
	"errors"
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/unique"
	"tandem/wire/host"
)

const (
	batchRecords = 128       // how many jobs of a walk or a sweep run at once; well below bus.MaxRelayed
	batchBytes   = 256 << 10 // of users read for them

	jobTimeout = 2 * time.Second       // for a job of a walk or a sweep, with all its retries
	retryPause = 20 * time.Millisecond // before a refused request is repeated
)

// Run runs a job to its result. change is the caller's write, for a job that has one. A refusal of that write is the
// result, and Unavailable leaves open whether it is applied. Other requests are repeated until the deadline, after
// which the result is Busy.
func Run(wiring *bus.Wiring, job unique.Job, change *shard.Change, deadline int64) unique.Next {
	state := wiring.State.Load()
	job, next := unique.Step(job, unique.Known{Constraints: &state.Constraints, Views: state.Views}, nil)

	for next.Kind != 0 {
		time.Sleep(time.Duration(next.Pause))

		e := &replica.Event{Kind: replica.WriteAsked, Shard: next.Shard, Change: next.Change, Deadline: deadline}
		wait := time.Duration(deadline - host.Clock())
		if next.Kind == unique.WriteUser {
			e.Change = *change
			e.Change.Revision, e.Change.Tokens = next.Change.Revision, next.Change.Tokens
			wait = replica.WaitFor
		}

		began := host.Clock()
		reply := ask(wiring, e, wait)
		state = wiring.State.Load()
		known := unique.Known{Constraints: &state.Constraints, Views: state.Views, Took: host.Clock() - began}

		switch {
		case reply.Refusal != 0 && next.Kind == unique.WriteUser:
			return unique.Next{Reply: reply}
		case reply.Refusal == 0:
			job, next = unique.Step(job, known, &reply)
		default:
			next.Pause = int64(retryPause)
		}

		if next.Kind != 0 && host.Clock()+next.Pause > deadline {
			reason := "a unique value cannot be reserved in time"
			if reply.Refusal != 0 {
				reason += ": " + reply.Reason
			}
			return unique.Next{Reply: shard.Reply{Refusal: shard.Busy, Reason: reason}}
		}
	}

	return next
}

// ask sends a request to the leader of its shard, and waits for the response.
func ask(wiring *bus.Wiring, e *replica.Event, wait time.Duration) shard.Reply {
	reply := make(chan shard.Reply, 1)
	e.Caller = reply

	leader := wiring.State.Load().Views[e.Shard].Leader
	link := wiring.Links[leader].Load()
	if leader == wiring.Self || e.Kind == replica.BarrierAsked {
		wiring.ByShard[e.Shard].Requests <- []*replica.Event{e}
	} else if link == nil || !bus.Offer(link.Relays, bus.Relay{Request: e}) {
		return shard.Reply{Refusal: shard.Busy, Reason: "too many requests are being relayed to the leader"}
	}

	timeout := time.NewTimer(wait)
	defer timeout.Stop()

	select {
	case r := <-reply:
		return r
	case <-timeout.C:
		return shard.Reply{Refusal: shard.Unavailable, Reason: "the leader of a shard is not responding"}
	}
}

// runAll runs jobs concurrently, and returns their results, or the first refusal. It then pauses for at least as long
// as they took, to leave capacity for requests.
func runAll(wiring *bus.Wiring, jobs []unique.Job) ([]unique.Next, error) {
	began := host.Clock()
	pending := make([]chan unique.Next, len(jobs))
	for i, job := range jobs {
		pending[i] = make(chan unique.Next, 1)
		go func() { pending[i] <- Run(wiring, job, nil, began+int64(jobTimeout)) }()
	}

	results := make([]unique.Next, len(jobs))
	for i := range results {
		results[i] = <-pending[i]
	}
	took := min(time.Duration(host.Clock()-began), retryPause)
	time.Sleep(max(took, bus.BulkPause(&wiring.Node, took)))

	for i := range results {
		if results[i].Reply.Refusal != 0 {
			return nil, errors.New(results[i].Reply.Reason)
		}
	}

	return results, nil
}
