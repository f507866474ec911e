package reserve

import (
	"errors"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/unique"
)

const (
	batchRecords = 128       // how many jobs of a walk or a sweep run at once; well below bus.MaxRelayed
	batchBytes   = 256 << 10 // of users read for them

	jobTimeout = 2 * time.Second       // for a job of a walk or a sweep, with all its retries
	retryPause = 20 * time.Millisecond // before a refused request is repeated
)

// run runs a job of a walk or a sweep to its result. A refused round is repeated until the deadline, after which the
// result is Busy.
func run(wiring *Wiring, job unique.Job, deadline int64) unique.Next {
	state := wiring.State.Load()
	job, next := unique.Step(job, unique.Known{Constraints: &state.Constraints, Views: state.Views}, nil)

	for next.Kind != 0 {
		time.Sleep(time.Duration(next.Pause))

		events := make([]*replica.Event, len(next.Requests))
		for i, r := range next.Requests {
			events[i] = &replica.Event{Kind: replica.WriteAsked, Shard: r.Shard, Change: r.Change,
				Deadline: deadline + *wiring.Ahead.Load()}
		}

		began := host.Clock()
		replies := ask(wiring, time.Duration(deadline-began), events...)
		reply := replies[len(replies)-1]
		state = wiring.State.Load()
		known := unique.Known{Constraints: &state.Constraints, Views: state.Views, Took: host.Clock() - began}

		if reply.Refusal == 0 {
			job, next = unique.Step(job, known, replies)
		} else { // repeat the same requests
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

// ask sends each request to the leader of its shard, and returns the responses in order, up to the first refusal.
func ask(wiring *Wiring, wait time.Duration, requests ...*replica.Event) (replies []shard.Reply) {
	pending := make([]chan shard.Reply, len(requests))
	for i, e := range requests {
		pending[i] = make(chan shard.Reply, 1)
		e.Caller = pending[i]

		leader := wiring.State.Load().Views[e.Shard].Leader
		link := wiring.Links[leader].Load()
		if leader == wiring.Self || e.Kind == replica.BarrierAsked {
			wiring.ByShard[e.Shard].Requests <- []*replica.Event{e}
		} else if link == nil || !bus.Offer(link.Relays, bus.Relay{Request: e}) {
			pending[i] <- shard.Reply{Refusal: shard.Busy, Reason: "too many requests are being relayed to the leader"}
		}
	}

	timeout := time.NewTimer(wait)
	defer timeout.Stop()

	for _, response := range pending {
		reply := shard.Reply{Refusal: shard.Unavailable, Reason: "the leader of a shard is not responding"}
		select {
		case reply = <-response:
		case <-timeout.C:
		}

		replies = append(replies, reply)
		if reply.Refusal != 0 {
			break
		}
	}

	return replies
}

// runAll runs jobs concurrently, and returns their results, or the first refusal. It then pauses to leave capacity for
// requests: for as long as the jobs took, up to retryPause, and longer if the node is busy.
func runAll(wiring *Wiring, jobs []unique.Job) ([]unique.Next, error) {
	began := host.Clock()
	pending := make([]chan unique.Next, len(jobs))
	for i, job := range jobs {
		pending[i] = make(chan unique.Next, 1)
		go func() { pending[i] <- run(wiring, job, began+int64(jobTimeout)) }()
	}

	results := make([]unique.Next, len(jobs))
	for i := range results {
		results[i] = <-pending[i]
	}
	took := min(time.Duration(host.Clock()-began), retryPause)
	time.Sleep(max(took, bus.BulkPause(wiring.Pace, took)))

	for i := range results {
		if results[i].Reply.Refusal != 0 {
			return nil, errors.New(results[i].Reply.Reason)
		}
	}

	return results, nil
}
