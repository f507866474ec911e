package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/healing"
	"tandem/shard/replica"
)

// This file has the runs in which a fault lasts, and witnesses fill up. They check one rule with no operator present:
// while a majority with room is well, every shard that has an intact copy gets two within a bounded time.

const (
	sickDisk      activity = "a disk stays slow"
	crashLoop     activity = "a node dies soon after each start"
	brokenLink    activity = "two nodes cannot reach each other"
	noRoomToHeal  activity = "a node is dead, and another has no room"
	corruptSender activity = "a healing meets a corrupt replica"
	deadSender    activity = "a node dies while it sends a replica"
	earlyReturn   activity = "a node returns as its healing begins"
	harmless      activity = "all disks are slow, and then the nodes restart in turn"
)

var sicknesses = []activity{sickDisk, crashLoop, brokenLink, noRoomToHeal, corruptSender, deadSender, earlyReturn, harmless}

// sickTiming has the order of the default's durations.
var sickTiming = healing.Timing{After: 1500 * ms, Back: 1000 * ms, Alone: 700 * ms, Stall: 500 * ms, Pressed: 300 * ms,
	Brief: 300 * ms}

const (
	twoCopiesWithin = 10_000 * ms
	twoCopiesFor    = 700 * ms // a sick node's replica is not in sync for this long
)

func planSick(p plan, seed uint64) plan {
	p.activity, p.heals = sicknesses[seed%uint64(len(sicknesses))], true
	if p.activity == noRoomToHeal || p.activity == deadSender {
		p.layout.Nodes = 5
	}
	p.slots, p.layout.Shards = p.layout.Nodes, 2*p.layout.Nodes

	return p
}

func (w *simWorld) runSick() {
	w.startActivity()
	w.await("the cluster did not start", w.healthy)
	w.fillWitnesses(drawOne(w.rng, 10, 40, 1000))
	w.counters["sick: "+string(w.plan.activity)]++

	n, cured := w.drawMember(), false
	neighbour := w.nodes[(n.number+1)%len(w.nodes)]
	switch w.plan.activity {
	case sickDisk:
		n.slowed, n.disk.extra = true, 200*ms+w.delay(400*ms)
	case crashLoop:
		if w.chance(50) {
			w.noteStrike(n)
			w.wipe(n, 100*ms)
		}
		w.keepCrashing(n, &cured)
	case brokenLink:
		w.cut[n.number][neighbour.number], w.cut[neighbour.number][n.number] = true, true
	case noRoomToHeal:
		w.kill(n, untilHealed)
		w.drawMember().cramped = true
	case corruptSender, deadSender:
		w.kill(n, untilHealed)
		w.strikeSender()
	case earlyReturn:
		w.returnEarly(n)
	case harmless:
		w.provokeHealing()
	}
	w.awaitTwoCopies()

	cured = true
	w.endPartitions()
	for _, m := range w.nodes {
		m.disk.extra, m.cramped = 0, false
		w.bootNow(m)
	}
	switch w.plan.activity {
	case corruptSender:
		w.followAdvice()
	case noRoomToHeal:
		w.serveDuringReturn()
	}
	w.finishRecovery()
}

// awaitTwoCopies checks the rule of this file.
func (w *simWorld) awaitTwoCopies() {
	deadline := w.now + twoCopiesWithin
	for lackedAt := w.now; w.failure == "" && w.now < lackedAt+twoCopiesFor; w.until(w.now + 10*ms) {
		for s, v := range w.newest().Views {
			if leader := w.nodes[v.Leader]; v.InSync || !leader.up || leader.disk.shards[s].corrupt {
				continue
			}
			if lackedAt = w.now; w.now > deadline {
				w.stuck("R97: %s, and shard %d gets no second replica: %s", w.plan.activity, s, w.resized())
			}
		}
	}
}

// serveDuringReturn checks that no request fails while a healed node gets its share back.
func (w *simWorld) serveDuringReturn() {
	w.plan.budget, w.plan.reads = latencyBudget, 0.5
	first := len(w.ops)
	w.await("R97: the node did not get its share", func() bool { return !w.newest().Topology.Operation.Healing })
	during := w.ops[first:]
	w.until(w.now + latencyBudget)

	if slices.ContainsFunc(during, func(op *simOp) bool { return op.respondedAt == 0 }) {
		w.late("R97: a request failed while a node got its share back")
	}
}

// fillWitnesses makes each witness ask for healing at half of limit writes, and give up beyond it.
func (w *simWorld) fillWitnesses(limit int) {
	w.after(25*ms, func() { w.fillWitnesses(limit) })
	r := w.recovery
	for s, v := range w.newest().Views {
		if v.InSync {
			r.pressed = slices.DeleteFunc(r.pressed, func(other int) bool { return other == s })
		}
		n := w.nodes[v.Witness.Node]
		if !shard.Witnessed(v) || !n.up {
			continue
		}

		kept := len(n.disk.shards[s].kept)
		if 2*kept > limit && !slices.Contains(r.pressed, s) {
			r.pressed = append(r.pressed, s)
		}
		if kept > limit {
			w.counters["sick: a witness is full"]++
			w.step(n, &replica.Event{Kind: replica.SuffixFull, Shard: s, Epoch: v.Epoch})
		}
	}
}

// keepCrashing never leaves a node down for long enough to count as dead.
func (w *simWorld) keepCrashing(n *simNode, cured *bool) {
	if !*cured {
		w.kill(n, 200*ms)
		w.after(250*ms+w.delay(100*ms), func() { w.keepCrashing(n, cured) })
	}
}

// strikeSender blocks the first move of a healing.
func (w *simWorld) strikeSender() {
	s := -1
	w.await("R97: no replica moved", func() bool {
		s = slices.IndexFunc(w.newest().Topology.Learners, func(node int) bool { return node != shard.NoNode })
		return s >= 0
	})
	if s < 0 {
		return
	}

	leader := w.nodes[w.newest().Views[s].Leader]
	if w.plan.activity == deadSender {
		w.kill(leader, untilHealed)
		return
	}
	leader.disk.shards[s].corrupt = true
	w.recovery.shards[s].struckAt = w.now
	w.detectCorruption(leader, s)
	w.noteDestruction()
}

// returnEarly checks that a node keeps the replicas with which it catches up during its healing.
func (w *simWorld) returnEarly(n *simNode) {
	w.kill(n, untilHealed)
	w.await("R97: no healing began", func() bool { return w.newest().Topology.Operation.Healing })
	w.bootNow(n)
	w.await("the node did not catch up", w.healthy)

	before := w.newest().Views
	w.until(w.now + sickTiming.Back/2)
	for s, v := range w.newest().Views {
		if shard.HasRole(before[s], n.number) && !shard.HasRole(v, n.number) {
			w.late("R97: node %d has lost its replica of shard %d, which was in sync", n.number, s)
		}
	}
}

// provokeHealing does what must start none.
func (w *simWorld) provokeHealing() {
	for _, extra := range []int64{100*ms + w.delay(200*ms), 0} {
		for _, n := range w.nodes {
			n.slowed, n.disk.extra = true, extra
		}
		w.until(w.now + 10*extra)
	}
	for _, n := range w.nodes {
		w.await("a node did not catch up", w.healthy)
		w.stopGracefully(n, w.delay(150*ms))
	}
	w.await("the last node did not catch up", w.healthy)

	if w.newest().Topology.Revision > 0 {
		w.late("R97: a healing began, although no node was worse than the others")
	}
}
