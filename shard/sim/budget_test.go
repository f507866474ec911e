package sim

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/shard"
)

const (
	latencyBudget = 240 * ms  // of every request in a single-fault run on a quiet machine
	raceBudget    = 500 * ms  // of a write that has an excuse
	busyBudget    = 5000 * ms // of every request beside a noisy neighbour; it is a real gateway's deadline
)

// budgetOf returns how long a client waits for a request.
func (w *simWorld) budgetOf(op *simOp) int64 {
	if w.plan.single && !w.plan.noisy && w.excuseOf(op) == "" {
		return latencyBudget
	}

	return w.plan.budget
}

// checkUnanswered fails a single-fault run for a request that is unanswered at the end of its budget, unless one of the
// exceptions to the latency bound applies. Of a job, last is the unanswered step; otherwise it is op.
func (w *simWorld) checkUnanswered(op, last *simOp) {
	var steps []*simOp
	if last.job != nil {
		steps = last.job.steps
	}

	switch {
	case !w.plan.single:
	case w.now <= w.stalled+attemptTimeout+10*ms:
		w.exempt(lateInStall)
	case w.awaitedFirstViews(op):
		w.exempt(lateAtStart)
	case last.rejected && last.job == nil && w.hasSlowDisk(last.shard):
		// A real gateway accepts a rejection once all attempts have a response (rule R20). The simulated one waits
		// until their deadlines have passed, and on a disk that stays slow it has to do so repeatedly.
		w.exempt(lateRejection)
	case last.drained && op.invoked < cmp.Or(w.triggeredAt, w.injectedAt):
		// It had waited for a cutover when the fault began (rule R32).
		w.exempt(lateInCutover)
	case last.invoked < w.cutoverAt[last.shard], waitedForCutoverToo(steps):
		w.exempt(lateInCutover)
	case slices.ContainsFunc(steps, func(s *simOp) bool { return s.uninformed }):
		// The constraints have changed while its leader was cut off (rule R70).
		w.exempt(lateConstraint)
	case w.excuseOf(op) != "" && w.now < last.sentAt+latencyBudget: // it may take any number of steps, but no late one
		w.exempt(w.excuseOf(op))
	default:
		w.fail("request %+v of client %d got no response within its latency budget (%s)%s", op.change, op.client,
			w.plan.faults[0], stepsOf(last.job))
	}
}

// awaitedFirstViews reports whether a request began while a node of a new cluster ran, but had yet to learn any view.
// Its backups wait up to Timing.FreshFor for it to report where its logs end (rule R24).
func (w *simWorld) awaitedFirstViews(op *simOp) bool {
	return slices.ContainsFunc(w.nodes[:w.plan.layout.Nodes], func(n *simNode) bool {
		wasStarting := n.up && n.process == 1 && op.invoked <= n.catchingUpAt
		return wasStarting && w.now <= n.timing.FreshFor+latencyBudget
	})
}

// waitedForCutoverToo reports whether one step of a job has waited for a cutover, and another for a fault (rule R32).
func waitedForCutoverToo(steps []*simOp) bool {
	return slices.ContainsFunc(steps, func(s *simOp) bool { return s.drained }) &&
		slices.ContainsFunc(steps, func(s *simOp) bool { return !s.drained && s.attempts > 1 })
}

// stepsOf describes where a job has spent its time. j may be nil.
func stepsOf(j *simJob) (text string) {
	if j == nil {
		return ""
	}

	for _, s := range j.steps {
		text += fmt.Sprintf("\n\tfrom %d to %d ms: operation %d on %.5s in shard %d, revision %d, %d attempts, result %d",
			(s.sentAt-j.began)/ms, max(0, s.respondedAt-j.began)/ms, s.change.Op, s.change.ID, s.shard, s.change.Revision,
			s.attempts, s.reply.Result)
	}

	return text
}

// hasSlowDisk reports whether the fault slowDisk has struck a replica of shard s.
func (w *simWorld) hasSlowDisk(s int) bool {
	first, second := w.pairOf(s)
	return w.nodes[first].slowed || w.nodes[second].slowed
}

// hasStalledDisk reports whether the fault stall has struck a replica of shard s. Its takeover waits for --slow-disk,
// which leaves enough of the latency budget for one step, but not for several.
func (w *simWorld) hasStalledDisk(s int) bool {
	first, second := w.pairOf(s)
	return w.nodes[first].stalled || w.nodes[second].stalled
}

// excuseOf returns why a write of several steps is outside the latency bound, or "" if it is not.
func (w *simWorld) excuseOf(op *simOp) exemption {
	if op.step == nil || len(op.step.job.steps) == 1 {
		return ""
	}
	j := op.step.job
	delayed := slices.ContainsFunc(j.steps, func(s *simOp) bool { return s.attempts > 1 })
	onSlowDisk := slices.ContainsFunc(j.steps, func(s *simOp) bool { return w.hasSlowDisk(s.shard) })
	metStall := slices.ContainsFunc(j.steps, func(s *simOp) bool { return s.attempts > 1 && w.hasStalledDisk(s.shard) })

	switch {
	case op.lostRace:
		return lateAfterRace
	case w.plan.faults[0] == slowReads, delayed && onSlowDisk, metStall:
		return lateSteps
	case delayed && w.newest().Constraints.Revision != j.revision: // it has had to start again (rule R70)
		return lateConstraint
	}

	return ""
}

// losesRace reports whether a reply makes a write repeat a step because of a rival.
func (w *simWorld) losesRace(step *simOp, reply shard.Reply) bool {
	isContested := func(t shard.Token) bool { return w.hasRival(step.job, t.Reservation) }
	isNamed := func(t shard.Token) bool { return t.Reservation == reply.Record.ID }

	switch tokens := step.change.Tokens; {
	case reply.Result == shard.Unreserved:
		// A rival's fence for one value voids the write's other tokens from the same shard too.
		return slices.ContainsFunc(tokens, isNamed) && slices.ContainsFunc(tokens, isContested)
	case reply.Result == shard.Mismatch && step.change.Op == shard.Reserve:
		return w.hasRival(step.job, reply.Record.ID)
	}

	return false
}

// hasRival reports whether another job has reserved a value for another user since the job j began.
func (w *simWorld) hasRival(j *simJob, reservation string) bool {
	return slices.ContainsFunc(w.unique.claims[reservation], func(rival *simOp) bool {
		concurrent := !rival.job.ended() || rival.job.step.respondedAt > j.began
		return concurrent && !slices.Equal(shard.ReservationIn(&rival.change).Owners, []string{j.write.change.ID})
	})
}
