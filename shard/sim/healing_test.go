package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/healing"
	"tandem/shard/views"
)

const (
	healAfter = 800 * ms
	healEvery = 50 * ms
)

// runHealing is a process's loop that watches the other nodes, and on the Raft leader heals the cluster.
func (w *simWorld) runHealing(n *simNode, watch healing.Watch) {
	heard := views.Responding(&n.service, w.clock(n))
	watch = healing.Observe(watch, heard, healEvery)
	w.on(n, healEvery, func() { w.runHealing(n, watch) })
	if heard == nil {
		return
	}

	timing := healing.TimingOf(healAfter)
	if w.options.has(sick) {
		timing = sickTiming
	}
	state := n.service.State
	if state.Topology.Revision == 0 {
		state.Topology = shard.FoundingTopology(w.plan.layout, w.founders())
	}
	var progress []healing.Progress
	surveys := n.service.Lead == n.member && healing.MayChange(&state, &watch, timing)
	if surveys {
		progress = w.surveyLeaders(state.Views, heard)
	}
	healing.ObserveReplicas(&watch, &state, progress, timing, healEvery)
	n.blocked = healing.Blocked(&watch, len(state.Views), timing)
	if !surveys {
		return
	}

	survey := healing.Survey{Shards: make([]shard.Transfer, len(state.Views)), Room: map[int]int64{}}
	for _, m := range w.nodes {
		if w.responds(m) {
			survey.Room[m.number] = 1 << 40
		}
		if m.cramped || m.disk.full {
			survey.Room[m.number] = -1
		}
	}

	wish := healing.Wanted(&state, &watch, timing, w.recovery.pressed)
	if next, _ := healing.Plan(&state, wish, survey); next != nil {
		w.counters["healing: the ring changes"]++
		w.tracef("node %d heals with the topology %+v", n.number, *next)
		w.stepService(n, &views.Event{Kind: views.ProposalAsked, Entry: views.TopologyEntry(next)})
	}
}

// surveyLeaders returns the progress of each shard whose leader is heard.
func (w *simWorld) surveyLeaders(all []shard.View, heard []bool) []healing.Progress {
	progress := make([]healing.Progress, len(all))
	for s, v := range all {
		if n := w.nodes[v.Leader]; heard[v.Leader] && n.up {
			last := n.disk.shards[s].last
			lag := last - min(last, w.nodes[v.Backup].disk.shards[s].last)
			progress[s] = healing.ProgressOf(n.replicas[s], uint64(n.users[s]), lag, w.clock(n))
		}
	}

	return progress
}

// isHealed reports whether every shard is in sync without node n, and no replica is left to move.
func (w *simWorld) isHealed(n *simNode) bool {
	state := w.newest()
	needsNode := func(v shard.View) bool { return !v.InSync || shard.HasRole(v, n.number) }

	return !slices.ContainsFunc(state.Views, needsNode) && len(shard.Moves(&state.Topology, state.Views)) == 0
}

// drawMember draws a node that runs.
func (w *simWorld) drawMember() *simNode {
	for {
		if n := drawOne(w.rng, w.nodes...); n.up {
			return n
		}
	}
}

// outlastOutage keeps a node down until the cluster has healed, and then injects a second fault.
func (w *simWorld) outlastOutage() {
	w.kill(w.drawMember(), w.delay(healAfter/2))
	w.until(w.now + healAfter)
	w.await("a brief outage did not end", w.healthy)
	if w.newest().Topology.Revision > 0 {
		w.stuck("R97: a brief outage has changed the topology")
	}

	first := w.drawMember()
	w.kill(first, untilHealed)
	w.await("R97: the cluster did not heal", func() bool { return w.isHealed(first) })
	w.requireTwoDisks()
	w.until(w.now + w.delay(300*ms))
	if !slices.Contains(w.newestService().Conf.Voters, first.member) {
		w.fail("R97: node %d has lost its vote in a healing", first.number)
	}

	second := w.drawMember()
	switch {
	case w.plan.layout.Nodes == 5 && w.chance(50):
		w.kill(second, untilHealed)
		w.await("R97: the cluster did not heal again", func() bool { return w.isHealed(second) })
		w.requireTwoDisks()
	case w.chance(50): // the first node has no replicas, but must stand in as the witness
		w.bootNow(first)
		w.until(w.now + 400*ms)
		w.kill(second, untilHealed)
		w.expect(300*ms, "R97: no witness was named", func() bool { return slices.ContainsFunc(w.newest().Views, shard.Witnessed) })
		w.await("R97: the node that has returned did not stand in", func() bool { return w.isHealed(second) })
		w.requireTwoDisks()
	default:
		w.noteStrike(second)
		w.wipe(second, w.delay(300*ms))
	}
	w.bootNow(first)
	w.bootNow(second)
}

// requireTwoDisks fails the run if any shard has ever been on one disk.
func (w *simWorld) requireTwoDisks() {
	for s, last := range w.newest().Views {
		for epoch := range last.Epoch + 1 {
			if v, seen := w.epochs[[2]uint64{uint64(s), epoch}]; seen && shard.Alone(v) {
				w.stuck("R96: shard %d was on one disk in the view %+v", s, v)
			}
		}
	}
}

// loseLeaderInMove destroys a leader's disk while a dead node's replica moves. That node then returns.
func (w *simWorld) loseLeaderInMove() {
	away := w.drawMember()
	w.kill(away, untilHealed)

	moves := func(node int) bool { return node != shard.NoNode }
	w.await("R97: no replica moved", func() bool { return slices.ContainsFunc(w.newest().Topology.Learners, moves) })
	leader := w.nodes[w.newest().Views[w.moving].Leader]
	w.until(w.now + w.delay(40*ms))
	w.requireTwoDisks()

	w.noteStrike(leader)
	w.wipe(leader, w.delay(300*ms))
	w.bootNow(away)
}
