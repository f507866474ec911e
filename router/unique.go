package router

import (
	"math/bits"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/api"
	"tandem/wire/peer"
)

// steps tracks the steps of an operation that involves a unique value.
type steps struct {
	unique *uniqueJob // chooses the steps
	step   int        // the number of the current step, from 1
}

// uniqueJob is the state of an operation that takes several steps because of a unique constraint. The state machine in
// job chooses the requests of each step from the responses to the previous one.
type uniqueJob struct {
	job     unique.Job
	nested  nestedWave // the current step, if it has several requests
	touched uint64     // one bit for each node that has taken part in a step

	// bypassed has a bit for each leader whose backup has answered an earlier request. Later requests go to that backup
	// first, which saves a timeout.
	bypassed uint64
}

// AwaitConstraints returns the cluster's constraints. If no node has reported them yet, it waits for that until the
// deadline.
func AwaitConstraints(router *Router, deadline int64) *shard.Constraints {
	for {
		set := router.Views.Load()
		left := time.Duration(deadline - host.Clock())
		if set.Heard || left <= 0 {
			return &set.Constraints
		}

		host.Await(set.Changed, left)
	}
}

// uniqueJobFor returns the job that an operation needs from its start, or nil. Other writes than creates need one only
// if their leader asks for a token.
func uniqueJobFor(op *Operation, set *ViewSet) *uniqueJob {
	lookup := op.lookup
	op.lookup = nil // the caller may reuse the operation by setting only Message

	if len(set.Constraints.List) > 0 && op.Message.Kind == wire.Write && op.Message.Op == shard.Create {
		return &uniqueJob{job: unique.Write(shard.Create, &op.Message.Record)}
	}

	return lookup
}

// hasStepResponse reports whether an operation has a response that is not its result yet: the response to a step, or a
// leader's demand that the write first reserve a value.
func hasStepResponse(op *Operation) bool {
	response := op.Outcome.Message
	if response == nil {
		return false
	}

	return op.unique != nil || (response.Result == shard.Unreserved && writesUser(op))
}

// takeStep passes the responses to operation i's last step, if any, to its job. It then either schedules the job's next
// step, or leaves the job's result in the operation's Outcome.
func takeStep(router *Router, w *Wave, i int, p *pass) {
	op := &w.Operations[i]
	if op.unique == nil { // the write began without steps, but its leader has demanded a reservation
		op.unique = &uniqueJob{job: unique.Written(op.Message.Record.ID)}
	}
	u := op.unique
	response := op.Outcome.Message

	// Collect the responses: those of a nested wave, or the operation's own, or none before the first step.
	answered := u.nested.ended
	u.nested.ended = nil
	if answered == nil && response != nil {
		answered = w.Operations[i : i+1]
	}
	replies := make([]shard.Reply, 0, 1)
	for j := range answered {
		replies = append(replies, peer.OutcomeOf(answered[j].Outcome.Message))
		noteNodes(u, &answered[j])
	}

	// Let the job decide what follows. If nothing does, its result takes the place of the last response.
	var next unique.Next
	known := unique.Known{Constraints: &p.views.Constraints, Views: p.views.Views, Took: timeTaken(answered, p.now)}
	u.job, next = unique.Step(u.job, known, replies)
	if isDone := next.Kind == 0; isDone {
		if response == nil {
			response = &wire.Message{Kind: wire.Outcome}
		}
		peer.SetOutcome(response, &next.Reply)
		response.Touched = uint64(bits.OnesCount64(u.touched))
		op.Outcome.Message = response
		return
	}

	// Begin the next step. Attempts of the previous one that are still pending count only against maxPendingAttempts.
	first := &next.Requests[0]
	view := p.views.Views[first.Shard]
	op.step++
	op.stepProgress = stepProgress{request: op.request, open: op.open[:0]}
	node := unique.FirstNode(view, u.bypassed|bypassedIn(p.views, view))
	op.retry = retryState{view: view, node: node, due: p.now + next.Pause}
	op.timing.LastError = errUnfinished
	op.Outcome = Outcome{}

	switch {
	case len(next.Requests) > 1 && p.now < p.deadline: // otherwise Do gives up before it sends anything
		startNestedWave(router, w, i, next, p)
	case next.Kind == unique.WriteUser: // a copy, because links may still read the original
		op.request = new(op.Message)
		op.request.Revision = first.Change.Revision
		op.request.Tokens = first.Change.Tokens
	default:
		op.request = peer.RequestFrame(first.Shard, &first.Change)
	}
}

// noteNodes records which nodes have served a request of a job.
func noteNodes(u *uniqueJob, op *Operation) {
	node := op.Outcome.node
	u.touched |= 1 << node
	if other := shard.PeerIn(op.retry.view, node); op.Outcome.Message.Touched > 1 && other != shard.NoNode {
		u.touched |= 1 << other
	}

	// The leader is bypassed from now on, unless it is the node that has responded.
	u.bypassed |= 1 << op.retry.view.Leader
	u.bypassed &^= 1 << node
}

// timeTaken returns how long the requests of a step took, or 0 if one was retried: the time of a failover says nothing
// about the next step.
func timeTaken(answered []Operation, now int64) (took int64) {
	for i := range answered {
		if answered[i].sent > 1 {
			return 0
		}
		took = max(took, now-answered[i].Outcome.Message.At)
	}

	return took
}

// ReplyOf returns the response in an outcome. That of a rejected write names the field.
func ReplyOf(o *Outcome) shard.Reply { return peer.OutcomeOf(o.Message) }

// ExplainMismatch sets the detail of a finished write whose user does not match its filter. The leader has returned the
// user as it has tested it, so it need not spend its loop on words.
func ExplainMismatch(router *Router, op *Operation) {
	m := op.Outcome.Message
	if m == nil || m.Result != shard.Mismatch || m.Record.ID == "" || len(op.Message.If) == 0 {
		return
	}

	uniques := search.AppendUniqueFields(nil, router.Views.Load().Constraints.List)
	matcher := search.NewMatcher(&search.Query{Terms: search.IgnoreCase(op.Message.If, uniques)})
	if !search.Matches(matcher, &m.Record) {
		m.Detail = api.ConditionParameter + ": " + search.Explain(matcher)
	}
}

// writesUser reports whether an operation's current request can change a user.
func writesUser(op *Operation) bool {
	return op.request.Kind == wire.Write && shard.WritesUser(op.request.Op)
}
