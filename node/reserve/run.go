package reserve

import (
	"context"
	"errors"
	"slices"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/unique"
)

const (
	batchBytes = 512 << 10 // of the records that are read for one wave of jobs

	jobTimeout = 2 * time.Second       // a wave fails after working so long without finishing a job
	retryPause = 20 * time.Millisecond // before refused requests are repeated
)

// runWave runs the jobs of a walk or a sweep to their results. They take each round together, so that their requests
// to a shard share its frames and its syncs. If the node is busy, it rests after each round. began is when the caller
// began to read the jobs, which is work too.
func runWave(wiring *Wiring, jobs []unique.Job, began int64) ([]unique.Next, error) {
	state := wiring.State.Load()
	next := make([]unique.Next, len(jobs))
	for i := range jobs {
		jobs[i], next[i] = unique.Step(jobs[i], unique.Known{Constraints: &state.Constraints, Views: state.Views}, nil)
	}

	deadline := host.Clock() + int64(jobTimeout)
	for failure := "a unique value cannot be reserved in time"; ; {
		rest := bus.BulkPause(wiring.Pace, time.Duration(host.Clock()-began))
		time.Sleep(rest)
		deadline += int64(rest)

		// Gather the round. A finished job has no requests, and one that meets a shared value has several, so the last
		// jobs may have to wait for a later round.
		var pause int64
		requests := make([]*replica.Event, 0, len(jobs))
		taken := 0
		for ; taken < len(jobs) && len(requests) < len(jobs); taken++ {
			pause = max(pause, next[taken].Pause)
			for _, r := range next[taken].Requests {
				requests = append(requests, &replica.Event{Kind: replica.WriteAsked, Shard: r.Shard, Change: r.Change,
					Deadline: deadline + wiring.Ahead.Load()})
			}
		}
		if len(requests) == 0 {
			return next, nil
		}
		if host.Clock()+pause > deadline {
			return nil, errors.New(failure)
		}

		time.Sleep(time.Duration(pause))
		began = host.Clock()
		replies := ask(wiring, time.Duration(deadline-began), requests...)

		// Give each job its responses. If one is a refusal, the job repeats the same requests.
		state = wiring.State.Load()
		known := unique.Known{Constraints: &state.Constraints, Views: state.Views}
		for i := range taken {
			own := replies[:len(next[i].Requests)]
			replies = replies[len(own):]

			switch refused := slices.IndexFunc(own, func(r shard.Reply) bool { return r.Refusal != 0 }); {
			case len(own) == 0:
			case refused >= 0:
				failure = "a unique value cannot be reserved in time: " + own[refused].Reason
				next[i].Pause = int64(retryPause)
			default:
				jobs[i], next[i] = unique.Step(jobs[i], known, own)
				if next[i].Kind == 0 {
					deadline = max(deadline, began+int64(jobTimeout))
				}
			}
		}
	}
}

// ask sends each request to the leader of its shard, and returns the responses in order.
func ask(wiring *Wiring, wait time.Duration, requests ...*replica.Event) []shard.Reply {
	views := wiring.State.Load().Views
	replies := make([]shard.Reply, len(requests))
	pending := make([]chan shard.Reply, len(requests))
	local := map[*bus.ReplicaLoop][]*replica.Event{}

	for i, e := range requests {
		pending[i] = make(chan shard.Reply, 1)
		e.Caller = pending[i]

		leader, loop := views[e.Shard].Leader, wiring.ByShard[e.Shard]
		link := wiring.Links[leader].Load()
		if leader == wiring.Self || e.Kind == replica.BarrierAsked {
			local[loop] = append(local[loop], e)
		} else if link == nil || !bus.Offer(link.Relays, bus.Relay{Request: e}) {
			replies[i] = shard.Reply{Refusal: shard.Busy, Reason: "too many requests are being relayed to the leader"}
		}
	}
	for loop, events := range local {
		loop.Requests <- events
	}

	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()

	for i := range replies {
		if replies[i].Refusal != 0 {
			continue
		}
		select {
		case replies[i] = <-pending[i]:
		case <-ctx.Done():
			replies[i] = shard.Reply{Refusal: shard.Unavailable, Reason: "the leader of a shard is not responding"}
		}
	}

	return replies
}
