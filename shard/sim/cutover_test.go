package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/lag"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// This file checks the rules for moving a replica directly, at every step of the move. Checking only the clients'
// responses would miss most bugs, because a broken rule loses data only if further faults coincide.

// simMove records one attempt to move a replica: a learner that was named in one epoch.
type simMove struct {
	shard    int
	view     shard.View // the view in which the learner was named
	learner  int
	member   uint64 // the learner's store
	compared bool   // the learner has told the leader where its log ends
	proposed bool   // the leader has proposed the cutover, which Raft may commit at any time from now on
}

// moveIn returns the move of shard s in an epoch, or nil.
func (w *simWorld) moveIn(s int, epoch uint64) *simMove {
	for _, m := range slices.Backward(w.moves) {
		if m.shard == s && m.view.Epoch == epoch {
			return m
		}
	}
	return nil
}

// recordMoves records the learners of a cluster state, and checks that each keeps its store throughout the epoch.
func (w *simWorld) recordMoves(state *views.State) {
	for s, learner := range state.Topology.Learners {
		if learner == shard.NoNode {
			continue
		}

		switch m := w.moveIn(s, state.Views[s].Epoch); {
		case m == nil:
			w.checkMoveBegins(s, state.Views[s])
			w.moves = append(w.moves, &simMove{shard: s, view: state.Views[s], learner: learner, member: state.Members[learner]})
		case m.member != state.Members[learner]:
			w.fail("R34: the learner of shard %d changed from store %x to %x within epoch %d", s, m.member,
				state.Members[learner], m.view.Epoch)
		}
	}
}

// serves reports whether a replica is ready, and has a lease if it needs one. That shows liveness, but not safety.
func (w *simWorld) serves(n *simNode, s int) bool {
	r := n.replicas[s]
	if !n.up || !replica.HasRole(r) {
		return false
	}

	measured := r.Lag
	r.Lag = lag.Lag{} // so that a lease which is only expected does not count
	accepts := replica.NotAccepting(r, w.clock(n)) == ""
	r.Lag = measured

	return accepts
}

// servedAt returns the latest virtual time of which a replica may reveal what it has read, or 0 for none (rule R4).
func (w *simWorld) servedAt(n *simNode, s int) int64 {
	r := n.replicas[s]

	switch {
	case !n.up || !replica.HasRole(r) || replica.NotServing(r, 0, w.clock(n)) != "":
		return 0
	case shard.Alone(r.View) && !r.Repair.AckRequired:
		return w.now
	}

	return n.clock.momentOf(r.Confirmed)
}

// intact reports whether a node certainly still has everything that it stored of shard s since it became a member.
func (w *simWorld) intact(n *simNode, s int) bool {
	return n.stores == n.storesAtStart && !n.rolledBack && !n.logDamaged && w.writtenOff[s] == ""
}

// checkSessionEffect checks a lease session's effect against the moves in progress.
func (w *simWorld) checkSessionEffect(n *simNode, fx *lease.Effect) {
	for _, p := range fx.Proposals {
		if m := w.moveIn(p.Shard, p.Epoch); m != nil && !m.proposed && p.View.Backup == m.learner {
			m.proposed = true
			w.checkCutover(m)
		}
	}

	for _, c := range fx.Claims {
		if m := w.moveIn(c.Shard, c.Epoch); m != nil && m.proposed && fx.Kind == lease.SendPong && n.number == m.view.Leader {
			w.fail("R33: node %d granted a lease of shard %d after it had proposed the cutover", n.number, c.Shard)
		}
	}
}

// checkCutover checks that a cutover may be proposed now.
func (w *simWorld) checkCutover(m *simMove) {
	leader, learner := w.nodes[m.view.Leader], w.nodes[m.learner]
	assigned, stored := leader.replicas[m.shard].Leading.Sequenced, learner.disk.shards[m.shard].last
	if shard.Witnessed(m.view) { // the pending writes wait for the next view
		assigned = leader.replicas[m.shard].Log.Submitted
	}

	switch {
	case w.newest().Views[m.shard] != m.view: // the view has changed, so the proposal cannot succeed
	case w.servedAt(w.nodes[m.view.Backup], m.shard) == w.now:
		w.fail("R33: the cutover of shard %d was proposed while its backup relied on a lease", m.shard)
	case w.serves(leader, m.shard):
		w.fail("R32: the cutover of shard %d was proposed while its leader was serving", m.shard)
	case w.intact(learner, m.shard) && stored < assigned:
		w.fail("R32: the cutover of shard %d was proposed with LSN %d on the learner and LSN %d on the leader", m.shard,
			stored, assigned)
	}
}

// checkReplicaStep checks a replica's step against the moves in progress.
func (w *simWorld) checkReplicaStep(n *simNode, before, r *replica.State, out []replica.Effect) {
	if before.Known && !before.Restarted && r.Restarted && !replica.IsDoubtful(r) { // a doubtful one has restarted
		w.fail("R8: node %d considers itself a restarted leader of shard %d, but has not restarted", n.number, r.Shard)
	}
	if r.Learner != nil && w.moveIn(r.Shard, r.View.Epoch) == nil {
		w.fail("R34: node %d fills a learner of shard %d in epoch %d, which has none", n.number, r.Shard, r.View.Epoch)
		return
	}
	if r.Learner != nil && w.moveIn(r.Shard, r.View.Epoch).proposed && w.serves(n, r.Shard) {
		w.fail("R35: node %d serves shard %d after it has proposed the cutover", n.number, r.Shard)
	}

	// For requests, a cutover lasts until the leader has its first lease from the new backup.
	isFirstLease := r.View.Leader == n.number && before.LeaseUntil == 0 && r.LeaseUntil > 0
	if m := w.moveIn(r.Shard, r.View.Epoch-1); isFirstLease && m != nil && r.View.Backup == m.learner {
		w.cutoverAt[r.Shard] = w.now
	}

	for k := range out {
		switch {
		case out[k].Kind == replica.SendPosition && r.Standing == replica.Learning && out[k].OfCopy == shard.Witnessed(r.View):
			w.moveIn(r.Shard, r.View.Epoch).compared = true
		case out[k].Kind == replica.Drop:
			if replica.HasCopy(before) { // most drops only create an empty column family
				w.atTrigger(copyDropped, n.number, r.View.Leader)
			}
			w.checkDrop(n, r)
		}
	}
}

// checkDrop checks that a replica without a role drops its copy only if two other replicas were in sync, and no leader
// is filling it as a learner (rule R38).
func (w *simWorld) checkDrop(n *simNode, r *replica.State) {
	m := w.moveIn(r.Shard, r.View.Epoch)

	switch {
	case replica.HasRole(r) || w.plan.aloneAfter > 0 && n.disk.shards[r.Shard].last == 0:
	case !r.View.InSync:
		w.fail("R38: node %d dropped its copy of shard %d in the view %+v", n.number, r.Shard, r.View)
	case m != nil && m.learner == n.number && m.compared:
		w.fail("R38: node %d dropped its copy of shard %d while it was the learner", n.number, r.Shard)
	}
}

// checkServers checks that each replica that has served since a request began has the writes acknowledged before.
func (w *simWorld) checkServers(op *simOp) {
	s := op.shard
	for _, n := range w.nodes {
		if !n.up || !w.intact(n, s) || n.replicas[s].Log.Submitted >= w.acked[s] {
			continue
		}

		at, stored := w.servedAt(n, s), n.replicas[s].Log.Submitted
		if at == w.now || at > op.invoked && stored < op.floor {
			w.fail("node %d may serve shard %d with LSN %d, but LSN %d was acknowledged", n.number, s, stored, w.acked[s])
		}
	}
}

// checkNewView checks a view that is seen for the first time against the disks: a replica that a cutover has brought
// in sync must have every acknowledged write, unless its disk has failed since it stored them.
func (w *simWorld) checkNewView(s int, v shard.View) {
	before, known := w.epochs[[2]uint64{uint64(s), v.Epoch - 1}]
	if known && !shard.HasRole(before, v.Leader) && !w.isLost(s) {
		w.fail("R31: node %d leads shard %d after the view %+v, in which it was neither leader nor backup", v.Leader, s, before)
	}
	if !known || shard.HasRole(before, v.Backup) {
		return
	}
	if !v.InSync {
		w.fail("R37: shard %d has forgotten its backup on node %d before node %d has a copy", s, before.Backup, v.Backup)
		return
	}

	w.counters["resize: a cutover"]++
	n := w.nodes[v.Backup]
	if d := n.disk.shards[s]; w.intact(n, s) && d.last < w.acked[s] {
		w.fail("R32: node %d became the backup of shard %d with LSN %d, but LSN %d was acknowledged", n.number, s, d.last, w.acked[s])
	}
}
