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

// work is the state of an operation that takes several steps because of a unique constraint.
type work struct {
	job      unique.Job
	touched  uint64 // one bit for each node that has taken part in a step
	bypassed uint64 // as for unique.FirstNode
	round    round  // the current step, if it has several requests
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

	return m != nil && (op.work != nil || (m.Result == wire.Unreserved && writesUser(op)))
}

// takeStep passes the responses to operation i's last step, if any, to its job. It then either schedules the job's next
// step, or leaves the job's result in the operation's Outcome.
func takeStep(router *Router, wave *Wave, i int, e *event) {
	op := &wave.Operations[i]
	if op.work == nil {
		op.work = &work{job: unique.Written(op.Message.Record.ID)}
	}
	w, response := op.work, op.Outcome.Message

	answered := w.round.ended
	w.round.ended = nil
	if answered == nil && response != nil {
		answered = wave.Operations[i : i+1]
	}

	replies := make([]shard.Reply, 0, 1)
	for j := range answered {
		replies = append(replies, peer.OutcomeOf(answered[j].Outcome.Message))
		noteNodes(w, &answered[j])
	}

	var next unique.Next
	known := unique.Known{Constraints: &e.set.Constraints, Views: e.set.Views, Took: timeTaken(answered, e.now)}
	w.job, next = unique.Step(w.job, known, replies)
	if next.Kind == 0 {
		if response == nil {
			response = &wire.Message{Kind: wire.Outcome}
		}
		peer.SetOutcome(response, &next.Reply)
		response.Touched = uint64(bits.OnesCount64(w.touched))
		op.Outcome.Message = response
		return
	}

	first := &next.Requests[0]
	switch {
	case len(next.Requests) > 1 && e.now < e.deadline: // otherwise Do gives up before it sends anything
		startRound(router, wave, i, next, e)
	case next.Kind == unique.WriteUser:
		op.step = new(op.Message)
		op.step.Revision, op.step.Tokens = first.Change.Revision, first.Change.Tokens
	default:
		op.step = peer.RequestFrame(first.Shard, &first.Change)
	}

	// The previous step is settled. Its attempts that are still pending count only against maxPendingAttempts.
	view := e.set.Views[first.Shard]
	op.retry = retryState{view: view, node: unique.FirstNode(view, w.bypassed), due: e.now + next.Pause}
	op.steps++
	op.stepSent, op.byNode = 0, [shard.MaxNodes]nodeTally{}
	op.open, op.uncertain = op.open[:0], false
	op.reported, op.rejected = none, false
	op.timing.LastError = errUnfinished
	op.Outcome = Outcome{}
}

// noteNodes records which nodes have served a request of some work.
func noteNodes(w *work, op *Operation) {
	node := op.Outcome.node
	w.touched |= 1 << node
	w.bypassed |= 1 << op.retry.view.Leader
	w.bypassed &^= 1 << node
	if other := shard.PeerIn(op.retry.view, node); op.Outcome.Message.Touched > 1 && other != shard.NoNode {
		w.touched |= 1 << other
	}
}

// timeTaken returns how long the requests of a step took, or 0 if one was retried: the time of a failover says nothing
// about the next step.
func timeTaken(answered []Operation, now int64) (took int64) {
	for i := range answered {
		if answered[i].stepSent > 1 {
			return 0
		}
		took = max(took, now-answered[i].Outcome.Message.At)
	}

	return took
}

// ReplyOf returns the response in an outcome. That of a rejected write names the field.
func ReplyOf(o *Outcome) shard.Reply { return peer.OutcomeOf(o.Message) }

// writesUser reports whether an operation's current request can change a user.
func writesUser(op *Operation) bool { return op.step.Kind == wire.Write && shard.WritesUser(op.step.Op) }

// constraintsOf returns the constraints in a wire.Views frame.
func constraintsOf(m *wire.Message) shard.Constraints {
	all := shard.Constraints{Revision: m.Revision}
	for _, c := range m.Constraints {
		all.List = append(all.List, shard.Constraint{Field: c.Field, State: c.State})
	}

	return all
}
