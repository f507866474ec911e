package sim

import (
	"fmt"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// This file plays an operator who does what the status advises. Beyond the status, the operator knows only which
// machines are gone for good.

// followAdvice looks at the status now and then. It attends to lost shards first, and to the nodes only if that needs
// nothing, so that the advice for a shard must be safe by itself.
func (w *simWorld) followAdvice() {
	w.after(30*ms+w.delay(150*ms), w.followAdvice)

	acted := false
	waiting := w.attendVolume()
	for s := range w.plan.layout.Shards {
		if !slices.Contains(waiting, s) {
			acted = w.attendShard(s) || acted
		}
	}
	for _, v := range w.newest().Views {
		isGivenUp := func(node int) bool { return w.nodes[node].dead || w.nodes[node].unwanted }
		if shard.Witnessed(v) && isGivenUp(v.Witness.Node) && isGivenUp(v.Backup) {
			w.allowOneDisk()
		}
	}
	recovering := slices.ContainsFunc(w.recovery.shards, func(k simStake) bool { return k.dueSince > 0 })
	if acted && w.chance(80) || recovering && w.recovery.patient {
		return
	}

	up := make([]bool, len(w.nodes))
	for i, n := range w.nodes {
		up[i] = w.responds(n)
	}
	for _, n := range w.nodes {
		if w.chance(60) {
			w.attendNode(n, up)
		}
	}
	if t := w.topology(); w.recovery.cancels > 0 && t.Operation.Kind != shard.NoOperation && w.chance(20) {
		w.recovery.cancels--
		w.cancel(t)
	}
}

// responds reports whether the other nodes reach a node.
func (w *simWorld) responds(n *simNode) bool {
	return n.up && !n.paused && slices.ContainsFunc(w.nodes, func(m *simNode) bool {
		return m != n && m.up && !w.cut[m.number][n.number]
	})
}

// knownCopies returns what each node reports of shard s.
func (w *simWorld) knownCopies(s int) []shard.KnownCopy {
	copies := make([]shard.KnownCopy, len(w.newest().Members))
	for node, member := range w.newest().Members {
		n, c := w.nodes[node], &copies[node]
		switch {
		case member == 0:
		case w.runsOnVolume(n):
			c.Health = shard.CopyLost
		case !w.responds(n):
			c.Health = shard.CopyUnreachable
			c.Moving = views.MayHaveFormerCopies(w.newest())
		case shard.StoreOf(n.member) != shard.StoreOf(member):
			c.Health = shard.CopyLost
		default:
			*c = replica.Describe(n.replicas[s], uint64(n.users[s]))
		}
		if d := n.disk.shards[s]; c.Health == shard.CopyCorrupt {
			c.At, c.Users = d.end(), uint64(len(usersOf(d.records)))
		}
	}

	return copies
}

// attendShard follows the advice for a shard that may have lost writes, and reports whether it did something.
func (w *simWorld) attendShard(s int) bool {
	state := w.newest()
	v, copies := state.Views[s], w.knownCopies(s)
	loss := shard.JudgeLoss(v, shard.LearnerOf(&state.Topology, s), copies)
	if loss.Remedy == shard.NoLoss {
		return false
	}
	w.tracef("ADVICE for shard %d in the view %v with the copies %v: %+v", s, v, copies, loss)

	if i := slices.IndexFunc(loss.Absent, func(node int) bool { return !w.nodes[node].dead }); i >= 0 {
		return w.start(w.nodes[loss.Absent[i]])
	}

	if loss.Remedy == shard.Await && !w.nodes[v.Backup].dead {
		return false
	}
	w.accept(s, loss)

	return true
}

// accept carries out the remedy for shard s.
func (w *simWorld) accept(s int, loss shard.Loss) {
	v := w.newest().Views[s]
	switch loss.Remedy {
	case shard.Promote:
		w.count(formerCopyLeads, !shard.HasRole(v, loss.Keep))
		w.announce(s, loss.Keep, w.knownCopies(s)[loss.Keep])
		w.recovery.accepted = append(w.recovery.accepted, shard.Proposal{Shard: s, Epoch: v.Epoch})
		w.proposeEntry(ms, views.LossEntry(s, v.Epoch, loss.Keep))
	case shard.Salvage:
		w.announce(s, loss.Keep, w.knownCopies(s)[loss.Keep])
		w.kill(w.nodes[loss.Keep], w.delay(100*ms))
		w.salvage(w.nodes[loss.Keep], s)
	case shard.Await: // no copy is left, so the shard needs an empty one
		w.startEmpty(w.nodes[v.Backup])
	}
	w.counters["operator: "+string(loss.Remedy)]++
}

// start starts a node if it is stopped, and reports whether it was.
func (w *simWorld) start(n *simNode) bool {
	was := n.stopped && !w.runsOnVolume(n)
	if n.stopped = false; was {
		w.bootNow(n)
	}

	return was
}

// attendNode starts a node, frees space on it, or removes it. up is indexed by node.
func (w *simWorld) attendNode(n *simNode, up []bool) {
	// Nothing can take the place of a full node that leads a shard, or that a takeover or a majority needs.
	needed := !w.hasMajority(w.works)
	for s, v := range w.newest().Views {
		involved := shard.HasRole(v, n.number) || shard.IsWitness(v, n.number)
		needed = needed || involved && (!w.works(w.nodes[v.Leader]) || w.marked(v.Leader, s))
	}

	switch {
	case n.dead:
		w.remove(n, up)
	case n.spare, w.start(n):
	case n.disk.full && (needed || !n.unwanted):
		w.tracef("OPERATOR frees space on node %d", n.number)
		w.fillDisk(n, 1)
	case n.cramped && !n.unwanted:
		n.cramped = false
	case n.cramped, n.disk.full:
		w.remove(n, up)
	}
}

// remove drains or replaces a node, unless it is leaving already.
func (w *simWorld) remove(n *simNode, up []bool) {
	t := w.topology()
	if slot := t.Slots[n.number]; slot.Name != n.name || slot.Status == shard.SlotLeaving {
		return
	}

	in := shard.Intent{Kind: shard.ReplaceNode, Leaving: n.name, Name: fmt.Sprint("new-", t.Revision)}
	hasMachine := len(shard.NamesOf(t.Slots)) < len(w.nodes)
	switch {
	case len(shard.Unhealed(t).Ring) > shard.MinNodes && (!hasMachine || w.chance(50)):
		in.Kind = shard.DrainNode
	case !hasMachine && n.dead:
		w.startEmpty(n)
		return
	case !hasMachine:
		n.unwanted = false
		return
	}

	if w.begin(t, in, up) && t.Operation.Kind != shard.NoOperation {
		w.counters["operator: extends an operation"]++
		w.countBlocker(n, shard.Unhealed(t), up)
	}
}
