package sim

import (
	"maps"
	"slices"
	"strings"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/unique"
	"tandem/shard/views"
)

// simJob runs a unique.Job at a gateway or on a node. Each of its requests is a simOp that is not in the history.
type simJob struct {
	state    unique.Job
	gate     *simGateway // nil on a node
	node     *simNode
	process  int    // of node
	write    *simOp // the client's request, if the job is a write
	began    int64
	step     *simOp   // the first request of the round without a response, or else the last to get one
	round    []*simOp // the current requests
	steps    []*simOp // all so far
	revision uint64   // of the constraints, when a write began
	bypassed uint64   // as for unique.FirstNode
	over     bool
	done     func(unique.Next) // gets the result, or a refusal if the job exceeds its budget
}

// ended reports whether a job sends no more requests. j may be nil.
func (j *simJob) ended() bool {
	return j != nil && (j.over || j.write != nil && j.write.respondedAt != 0 ||
		j.node != nil && (!j.node.up || j.node.process != j.process))
}

// sender returns the gateway through which a job sends its requests.
func (j *simJob) sender() *simGateway {
	if j.node != nil {
		return j.node.gate
	}

	return j.gate
}

// later schedules a part of a job, unless the job has ended by then.
func (w *simWorld) later(j *simJob, d int64, run func()) {
	unlessEnded := func() {
		if !j.ended() {
			run()
		}
	}

	if j.node != nil {
		w.on(j.node, d, unlessEnded)
		return
	}
	w.after(d, unlessEnded)
}

// startJob starts a job. If first is not nil, it is the first request.
func (w *simWorld) startJob(j *simJob, first *unique.Next) {
	w.later(j, max(0, j.began+w.plan.budget-w.now), func() {
		j.over = true
		j.done(unique.Next{Reply: shard.Reply{Refusal: shard.Unavailable}})
	})

	if first != nil {
		w.sendRound(j, *first)
		return
	}
	w.advance(j)
}

// advance passes the responses of a round to a job, and sends its next requests.
func (w *simWorld) advance(j *simJob) {
	var next unique.Next
	gate := j.sender()
	known := unique.Known{Constraints: &gate.constraints, Views: gate.views}
	retried := slices.ContainsFunc(j.round, func(s *simOp) bool { return s.attempts > 1 })
	if w.plan.single && len(j.round) > 0 && !retried { // the router's pauses count towards the budget
		known.Took = w.now - j.step.sentAt
	}
	var replies []shard.Reply
	for _, step := range j.round {
		replies = append(replies, step.reply)
	}
	j.state, next = unique.Step(j.state, known, replies)
	if next.Kind == 0 {
		j.over = true
		j.done(next)
		return
	}

	pause := next.Pause
	if !w.loadEnded && w.chance(w.plan.unique.stalls) {
		pause += w.delay(w.plan.unique.stall)
	}
	if w.plan.unique.handsOver && next.Kind == unique.WriteUser && len(next.Requests[0].Change.Tokens) > 0 &&
		w.healthy() && w.chance(20) {
		w.sendAfterHandover(j, next)
		return
	}
	w.later(j, pause, func() { w.sendRound(j, next) })
}

// sendAfterHandover gives other jobs time to fence a write's tokens, then stops the leader that has the floors, and
// sends the write to its successor.
func (w *simWorld) sendAfterHandover(j *simJob, next unique.Next) {
	view := j.gate.views[next.Requests[0].Shard]
	w.after(20*ms+w.delay(60*ms), func() {
		if !w.loadEnded && w.healthy() {
			w.inject(gracefulStop, view.Leader, view.Backup, ", while a write holds its tokens")
		}
	})

	var send func()
	until := w.now + 250*ms
	send = func() {
		if j.gate.views[next.Requests[0].Shard].Leader == view.Leader && w.now < until {
			w.later(j, ms, send)
			return
		}
		w.sendRound(j, next)
	}
	send()
}

// sendRound sends the requests of a job's next round.
func (w *simWorld) sendRound(j *simJob, next unique.Next) {
	j.round = nil
	for _, r := range next.Requests {
		w.sendStep(j, next.Kind, r)
	}
	j.setStep(j.round[0])

	if j.write != nil && !w.loadEnded && w.chance(w.plan.unique.deaths) {
		w.later(j, w.delay(8*ms), func() { w.killGateway(j) })
	}
}

func (j *simJob) setStep(step *simOp) {
	j.step = step
	if j.write != nil {
		j.write.step = step
	}
}

// sendStep sends a job's request, with the retries of any other.
func (w *simWorld) sendStep(j *simJob, kind unique.Kind, r unique.Request) {
	step := &simOp{job: j, shard: r.Shard, change: r.Change, invoked: j.began, sentAt: w.now}
	switch {
	case kind == unique.WriteUser:
		step.change, step.overdue = j.write.change, j.write.overdue
		step.change.Revision, step.change.Tokens = r.Change.Revision, r.Change.Tokens
	case kind == unique.ReadUser, kind == unique.ReadReservation:
		step.kind = opGet
	case kind == unique.Reserve && shard.ReservationIn(&r.Change).Owners == nil:
		w.counters["unique: a stale reservation is swept"]++
	case kind == unique.Reserve && r.Change.Match.Kind != 0 && j.write != nil:
		w.counters["unique: a stale reservation is taken over"]++
	}

	gate := j.sender()
	if w.trace != nil {
		w.tracef("gateway %d: step %d of the job begun at %.3f, to shard %d: %+v", gate.number, kind,
			float64(j.began)/float64(ms), r.Shard, step.change)
	}

	node := unique.FirstNode(gate.views[step.shard], j.bypassed)
	if w.chance(w.plan.misrouted) {
		node = w.other(gate, step, node)
	}
	j.round, j.steps = append(j.round, step), append(j.steps, step)
	if kind == unique.Reserve && shard.ReservationIn(&r.Change).Owners != nil {
		w.unique.claims[r.Change.ID] = append(w.unique.claims[r.Change.ID], step)
	}
	w.attempt(step, gate, node)
}

// onStepReply handles the final response to a job's request.
func (w *simWorld) onStepReply(t *simAttempt, reply shard.Reply) {
	step, j := t.op, t.op.job
	j.bypassed = (j.bypassed | 1<<t.gate.views[step.shard].Leader) &^ (1 << t.node)
	step.respondedAt, step.reply = w.now, reply
	if w.trace != nil {
		w.tracef("the job begun at %.3f gets %+v", float64(j.began)/float64(ms), reply)
	}

	if reply.Result == shard.Unreserved && reply.Record.ID == "" {
		w.counters["unique: a request has an outdated revision"]++
	} else if reply.Result == shard.Unreserved && len(step.change.Tokens) > 0 {
		w.counters["unique: a write's tokens do not suffice"]++
	}
	if leader := w.nodes[t.gate.views[step.shard].Leader].gate; reply.Result == shard.Unreserved && leader != nil {
		step.uninformed = step.uninformed || leader.constraints.Revision < step.change.Revision // it accepts no token
	}
	if j.write != nil && step.change.Op == shard.Reserve && reply.Result == shard.Mismatch {
		isOwn := slices.Equal(shard.ReservationOf(&reply.Record).Owners, []string{j.write.change.ID})
		w.countRare(takeoverMeetsItself, isOwn && step.attempts > 1 && w.plan.single)
	}
	if j.write != nil && !j.write.lostRace && w.losesRace(step, reply) {
		w.counters["unique: a write loses a race"]++
		j.write.lostRace = true
	}
	if i := slices.IndexFunc(j.round, func(s *simOp) bool { return s.respondedAt == 0 }); i >= 0 {
		j.setStep(j.round[i])
		return
	}
	w.later(j, 0, func() { w.advance(j) })
}

// startWrite runs a client's write at a gateway. As in the router, only a create begins with its reservations.
func (w *simWorld) startWrite(op *simOp, gate *simGateway) {
	c := &op.change
	j := &simJob{gate: gate, write: op, began: op.invoked, revision: gate.constraints.Revision}
	j.done = func(next unique.Next) {
		if next.Reply.Refusal == 0 {
			w.complete(op, next.Reply)
		}
	}

	if c.Op == shard.Create {
		j.state = unique.Write(c.Op, &shard.Record{ID: c.ID, Email: c.Email, Group: c.Group, Attributes: c.Attributes})
		w.startJob(j, nil)
		return
	}
	j.state = unique.Written(c.ID)
	w.startJob(j, &unique.Next{Kind: unique.WriteUser, Requests: []unique.Request{{Shard: op.shard}}})
}

// killGateway ends a write's job, whose requests may still arrive. The client gives up, or retries at any gateway with
// the same request id.
func (w *simWorld) killGateway(j *simJob) {
	op := j.write
	j.over, op.overdue = true, w.now+attemptTimeout

	if w.chance(30) {
		w.counters["unique: a gateway dies, and the client gives up"]++
		op.givenUp = true
		return
	}
	w.counters["unique: a gateway dies, and the client retries"]++
	w.after(w.delay(20*ms), func() { w.startWrite(op, w.gateways[w.rng.IntN(len(w.gateways))]) })
}

// lookUpValues starts lookups at random intervals, until the load ends.
func (w *simWorld) lookUpValues() {
	if w.loadEnded {
		return
	}
	w.after(w.delay(max(10*ms, w.plan.think)), w.lookUpValues)

	l := simLookup{field: shard.EmailField, value: simEmails[1+w.rng.IntN(w.plan.unique.emails-1)], invoked: w.now}
	if w.plan.unique.fields > 1 && w.chance(40) {
		l.field, l.value = handleField, []string{"ada", "Ada"}[w.rng.IntN(2)]
	}
	if w.options.has(withUniqueArrays) && w.chance(60) {
		l.field, l.value = loginsField, simLogins[w.rng.IntN(len(simLogins)-1)]
	}

	if w.plan.unique.options {
		if l.field == handleField && w.chance(30) {
			l.value = simAccented[w.rng.IntN(2)]
		}
		l.field += simOptions[w.rng.IntN(len(simOptions))]
		l.group = int64(w.rng.IntN(2))
	}

	find := unique.Find(l.field, unique.Canonical(l.field, l.value, l.group))
	j := &simJob{state: find, gate: w.gateways[w.rng.IntN(len(w.gateways))], began: w.now}
	j.done = func(next unique.Next) {
		if l.reply, l.respondedAt = next.Reply, w.now; l.reply.Refusal == 0 && l.reply.Result != shard.Unreserved {
			w.unique.lookups = append(w.unique.lookups, l)
		}
	}
	w.startJob(j, nil)
	if w.plan.single {
		budget := latencyBudget
		if w.plan.faults[0] == slowReads { // it reads twice, and all disks are slow
			w.later(j, budget, func() { w.exempt(lateSteps) })
			budget *= 2
		}
		w.later(j, budget, func() { w.checkUnanswered(j.step, j.step) })
	}
}

// startOnNode starts a job on a node.
func (w *simWorld) startOnNode(n *simNode, job unique.Job, done func(unique.Next)) {
	w.startJob(&simJob{state: job, node: n, process: n.process, began: w.now, done: done}, nil)
}

// walkKey identifies the walk of a shard for one check or drop.
type walkKey struct {
	field string
	since uint64
	shard int
}

// simWalk is a walk that is running or done. One that fails is forgotten, and so repeated.
type simWalk struct {
	done      bool
	conflicts []string // the users that share a value with an earlier one, or whose value is not a string
}

// runWalks starts the walks of the waiting shards that a node leads, and confirms those that have found no conflict,
// at random intervals (rules R71, R72).
func (w *simWorld) runWalks(n *simNode) {
	w.on(n, w.delay(20*ms), func() { w.runWalks(n) })
	if n.cluster == nil {
		return
	}

	for _, c := range n.cluster.Constraints.List {
		for _, s := range c.Waiting {
			key := walkKey{c.Field, c.Since, s}
			switch walk := n.walks[key]; {
			case n.cluster.Views[s].Leader != n.number:
			case walk == nil:
				w.passBarrier(n, key, c)
			case walk.done && len(walk.conflicts) == 0:
				w.stepService(n, &views.Event{Kind: views.ProposalAsked, Entry: views.ConfirmEntry(&c, s)})
			}
		}
	}
}

// passBarrier begins a walk.
func (w *simWorld) passBarrier(n *simNode, key walkKey, c shard.Constraint) {
	walk := &simWalk{}
	n.walks[key] = walk

	passed := func(reply shard.Reply) {
		switch {
		case reply.Result != shard.Found:
			delete(n.walks, key)
		case c.State == shard.Dropping:
			walk.done = true
		default:
			w.whenScannable(n, key.shard, reply.Record.LSN, func() { w.walkUsers(n, key, c, reply.Record.LSN) })
		}
	}
	caller := &simCallback{func(reply shard.Reply) { w.on(n, w.delay(ms), func() { passed(reply) }) }}
	w.step(n, &replica.Event{Kind: replica.BarrierAsked, Shard: key.shard, Caller: caller,
		Change: shard.Change{Revision: n.cluster.Constraints.Revision}})
}

// scanLed returns the records in RocksDB of a shard that a node leads, if they include the writes up to an LSN.
func (w *simWorld) scanLed(n *simNode, s int, lsn uint64) (records []shard.Record, ok bool) {
	r := n.replicas[s]
	if r == nil || !r.Known || r.View.Leader != n.number || r.Damage.Reason != "" || n.tables[s].last < lsn {
		return nil, false
	}
	if n.disk.shards[s].corrupt {
		w.detectCorruption(n, s)
		return nil, false
	}

	return slices.SortedFunc(maps.Values(n.tables[s].records),
		func(a, b shard.Record) int { return strings.Compare(a.ID, b.ID) }), true
}

// walkUsers reserves the values of a shard's users, one after the other.
func (w *simWorld) walkUsers(n *simNode, key walkKey, c shard.Constraint, barrier uint64) {
	walk := n.walks[key]
	records, ok := w.scanLed(n, key.shard, barrier)

	var user shard.Record
	var values []unique.Value // those of user that remain
	var proceed func()
	proceed = func() {
		switch {
		case !ok:
			delete(n.walks, key)
		case len(values) == 0 && len(records) == 0:
			walk.done = true
			w.noteWalk(key)
		case len(values) == 0:
			user, records = records[0], records[1:]
			values = unique.Gained([]shard.Constraint{c}, &shard.Record{}, &user)
			proceed()
		case values[0].Reservation == "":
			walk.conflicts, values = append(walk.conflicts, user.ID), nil
			proceed()
		default:
			w.startOnNode(n, unique.Walk(user.ID, values[0]), func(next unique.Next) {
				if ok = next.Reply.Refusal == 0; unique.IsDuplicate(user.ID, next.Holders) {
					w.counters["unique: a walk finds a shared value"]++
					walk.conflicts = append(walk.conflicts, user.ID)
				}
				values = values[1:]
				proceed()
			})
		}
	}
	proceed()
}

// conflictsOf returns the users that the finished walks of a check report.
func (w *simWorld) conflictsOf(c shard.Constraint) (ids []string) {
	for _, s := range c.Waiting {
		n := w.nodes[w.newest().Views[s].Leader]
		if walk := n.walks[walkKey{c.Field, c.Since, s}]; walk != nil && walk.done {
			ids = append(ids, walk.conflicts...)
		}
	}
	slices.Sort(ids)

	return slices.Compact(ids)
}

// runSweeper sweeps a shard that a node leads at random intervals, until the load ends (rule R73).
func (w *simWorld) runSweeper(n *simNode) {
	if w.loadEnded {
		return
	}
	w.on(n, w.delay(w.plan.unique.sweep), func() { w.runSweeper(n) })

	records, _ := w.scanLed(n, w.rng.IntN(w.plan.layout.Shards), 0)
	for _, r := range records {
		if shard.IsReservation(r.ID) {
			w.startOnNode(n, unique.Sweep(r), func(unique.Next) {})
		}
	}
}
