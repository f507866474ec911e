package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// This file checks rules directly whose violation the clients would hardly see: it only costs time, or another rule
// prevents the harm.

// checkSessionRules checks an effect of the lease session p, which the event e has caused.
func (w *simWorld) checkSessionRules(n *simNode, p *lease.Session, e *lease.Event, fx *lease.Effect) {
	switch s := shareIn(p, fx.Shard); {
	case fx.Kind == lease.TellView:
		if !fx.Learning && shard.LearnerOf(&e.Topology, fx.Shard) == n.number {
			w.fail("R38: node %d learns shard %d, but tells its replica that it has no role", n.number, fx.Shard)
		}
	case fx.Kind == lease.DropsPeer && fx.Cause == lease.LateAck && s.LateAt-s.LateSince < p.Timing.Grace*2/3:
		w.fail("R29: node %d drops the backup of shard %d, whose ack was known to be late for only %d ms", n.number,
			fx.Shard, (s.LateAt-s.LateSince)/ms)
	case fx.Kind == lease.TellDrain && fx.Until > 0 && s.Damaged && s.View.InSync:
		w.fail("damage: node %d drains its corrupt replica of shard %d, which delays the takeover", n.number, fx.Shard)
	}
}

// shareIn returns a session's state of shard s, or nil.
func shareIn(p *lease.Session, s int) *lease.Share {
	for i := range p.Shares {
		if p.Shares[i].Shard == s {
			return &p.Shares[i]
		}
	}

	return nil
}

// checkWitnessAsked checks that a healthy node which learns that it has won a view asks that view's witness for a lease
// at once, even if its session p with the witness is the first to learn it.
func (w *simWorld) checkWitnessAsked(n *simNode, p *lease.Session, e *lease.Event) {
	for s, v := range e.Views {
		if v.Leader != n.number || !shard.IsWitness(v, p.Peer) {
			continue
		}

		holder := n.sessions[v.Backup]
		share := shareIn(holder, s)
		healthy := !holder.Suspended && !holder.Isolated && !share.Damaged
		if healthy && share.Proposed == v && !slices.Contains(p.Witnessed, lease.Claim{Shard: s, Epoch: v.Epoch}) {
			w.fail("R43: node %d has won the view %+v of shard %d, but asks for no witness lease", n.number, v, s)
		}
	}
}

// checkReplicaRules checks a replica's step.
func (w *simWorld) checkReplicaRules(n *simNode, e *replica.Event, before, r *replica.State, out []replica.Effect) {
	if r.Confirmed > max(before.Confirmed, e.PingedAt) {
		w.fail("R4: node %d takes shard %d for confirmed after its ping was sent", n.number, r.Shard)
	}

	responds := func(fx replica.Effect) bool {
		return fx.Kind == replica.Answer && fx.Caller == e.Caller && fx.Reply.Refusal == 0
	}
	if e.Kind == replica.CountAsked && e.Survey.Revision == 0 && !shard.Alone(r.View) && slices.ContainsFunc(out, responds) {
		w.fail("R4: node %d reveals its count of shard %d at once, without a survey", n.number, r.Shard)
	}

	keepsRole := replica.HasRole(before) && (r.View == before.View || r.View.Backup == n.number)
	givenUp := before.Damage.Reason != "" && r.Damage.Reason == "" && keepsRole
	if givenUp && r.PositionRequests.Newest.Epoch < r.View.Epoch {
		w.fail("R74: node %d gives up its corrupt copy of shard %d before a repair has begun", n.number, r.Shard)
	}

	asks := r.Backing.ServingAskedAt > before.Backing.ServingAskedAt && e.Kind != replica.SuffixDropDue
	for i, node := range [...]int{r.View.Leader, r.View.Backup} {
		connected := node < len(r.Links) && r.Links[node].Stream != 0 &&
			shard.StoreOf(r.Links[node].Store) == shard.StoreOf(r.Stores[i])
		if asks && !connected {
			w.fail("R74: node %d offers to give up its copy of shard %d, but is not connected to the replica on node %d",
				n.number, r.Shard, node)
		}
	}

	current, _ := before.Backing.Upstream.(*simStream)
	next, _ := e.Caller.(*simStream)
	replaced := e.Kind == replica.PositionAsked && current != nil && r.Backing.Upstream != before.Backing.Upstream
	if replaced && e.Epoch == before.Backing.UpstreamEpoch && next.number < current.number {
		w.fail("R15: node %d leaves the stream of shard %d for the older stream %d", n.number, r.Shard, next.number)
	}
}

// noteCalm records the epochs in which the planner may begin an ordinary move: no other is running and all shards are
// in sync, apart from any that are blocked.
func (w *simWorld) noteCalm(state *views.State, blocked []int) {
	t := &state.Topology
	if t.Operation.Kind == shard.NoOperation {
		return
	}

	for s, v := range state.Views {
		if (!v.InSync || shard.LearnerOf(t, s) != shard.NoNode) && !slices.Contains(blocked, s) {
			return
		}
	}
	for s, v := range state.Views {
		w.calm[[2]uint64{uint64(s), v.Epoch}] = true
	}
}

// checkMoveBegins checks that the move of shard s in the view v has not overtaken a repair.
func (w *simWorld) checkMoveBegins(s int, v shard.View) {
	if v.InSync && !w.calm[[2]uint64{uint64(s), v.Epoch}] {
		w.fail("R39: shard %d gets a learner in epoch %d, although another has been out of sync", s, v.Epoch)
	}
}

// checkVotersLeft checks that the removal of a node, which the Raft leader c proposes, leaves enough voters.
func (w *simWorld) checkVotersLeft(c *views.Service, node int) {
	votes := slices.Contains(c.Conf.Voters, c.State.Members[node])
	if votes && len(c.Conf.Voters) <= shard.MinNodes {
		w.fail("R76: node %d is removed, although it is one of only %d voters", node, len(c.Conf.Voters))
	}
}
