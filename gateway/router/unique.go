package router

import (
	"math/bits"
	"time"

	"tandem/shard"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/host"
	"tandem/wire/peer"
)

// work is the state of an operation that takes several requests (steps) because of a unique constraint.
type work struct {
	job      unique.Job
	touched  uint64 // one bit for each node that has taken part in a step
	bypassed uint64 // as for unique.FirstNode
}

// AwaitConstraints returns the cluster's constraints. If no node has reported them yet, it waits for that until the
// deadline of a request that arrived at the time began.
func AwaitConstraints(router *Router, began int64) *shard.Constraints {
	for {
		set := router.Views.Load()
		left := time.Duration(began-host.Clock()) + router.Config.Deadline
		if set.Heard || left <= 0 {
			return &set.Constraints
		}

		host.Await(set.Changed, left)
	}
}

// workFor returns the work that an operation needs from its start, or nil. Other writes than creates need some only if
// their leader asks for a token.
func workFor(op *Operation, set *ViewSet) *work {
	lookup := op.lookup
	op.lookup = nil // the caller may reuse the operation by setting only Message

	if len(set.Constraints.List) > 0 && op.Message.Kind == wire.Write && op.Message.Op == wire.Create {
		return &work{job: unique.Write(shard.Create, (*shard.Record)(&op.Message.Record))}
	}

	return lookup
}

// needsStep reports whether an operation has a response that is not its result yet.
func needsStep(op *Operation) bool {
	m := op.Outcome.Message

	return m != nil && (op.work != nil || m.Result == wire.Unreserved)
}

// takeStep passes an operation's response, if it has one, to its job. It then either schedules the job's next request,
// or leaves the job's result in op.Outcome.
func takeStep(op *Operation, set *ViewSet, now int64) {
	if op.work == nil {
		op.work = &work{job: unique.Written(op.Message.Record.ID)}
	}
	w, response := op.work, op.Outcome.Message

	known := unique.Known{Constraints: &set.Constraints, Views: set.Views}
	if response != nil && op.stepSent == 1 { // the time of a failover says nothing about the next step
		known.Took = now - response.At
	}

	var reply *shard.Reply
	if response != nil {
		reply = new(peer.OutcomeOf(response))
		w.touched |= 1 << op.Outcome.node
		w.bypassed |= 1 << op.retry.view.Leader
		w.bypassed &^= 1 << op.Outcome.node
		if other := shard.PeerIn(op.retry.view, op.Outcome.node); response.Touched > 1 && other != shard.NoNode {
			w.touched |= 1 << other
		}
	}

	var next unique.Next
	w.job, next = unique.Step(w.job, known, reply)

	switch next.Kind {
	case 0:
		if response == nil {
			response = &wire.Message{Kind: wire.Outcome}
		}
		peer.SetOutcome(response, &next.Reply)
		response.Touched = uint64(bits.OnesCount64(w.touched))
		op.Outcome.Message = response
		return
	case unique.WriteUser:
		op.step = new(op.Message)
		op.step.Revision, op.step.Tokens = next.Change.Revision, next.Change.Tokens
	default:
		op.step = peer.RequestFrame(next.Shard, &next.Change)
	}

	// The previous step is settled. Its attempts that are still pending count only against maxPendingAttempts.
	view := set.Views[next.Shard]
	op.retry = retryState{view: view, node: unique.FirstNode(view, w.bypassed), due: now + next.Pause}
	op.steps++
	op.stepSent, op.byNode = 0, [shard.MaxNodes]nodeTally{}
	op.open, op.uncertain = op.open[:0], false
	op.reported = none
	op.timing.LastError = errUnfinished
	op.Outcome = Outcome{}
}

// writesUser reports whether an operation's current request can change a user.
func writesUser(op *Operation) bool { return op.step.Kind == wire.Write && op.step.Op < wire.Reserve }

// constraintsOf returns the constraints in a wire.Views frame.
func constraintsOf(m *wire.Message) shard.Constraints {
	all := shard.Constraints{Revision: m.Revision}
	for _, c := range m.Constraints {
		all.List = append(all.List, shard.Constraint{Field: c.Field, State: c.State})
	}

	return all
}
