package sim

import (
	"slices"

	"tandem/shard"
)

// This file has the runs without an operator. Each plays one story, after which intact disks have every acknowledged
// write. So the cluster must become healthy by itself, and lose nothing.

const (
	longOutage    activity = "a node stays away"
	lossInMove    activity = "a leader's disk is lost during a healing"
	oldSnapshot   activity = "a volume is restored from an old snapshot"
	freshSnapshot activity = "a leader with a witness is restored from a fresh snapshot"
)

var stories = []activity{longOutage, oldSnapshot, lossInMove, freshSnapshot}

// staleAfter is the age from which a copy is always found out (rule R93).
const staleAfter = 10_000 * ms

func planUnattended(p plan, seed uint64) plan {
	p.activity = stories[seed%uint64(len(stories))]
	p.slots = p.layout.Nodes
	p.heals = p.activity == longOutage || p.activity == lossInMove
	p.aloneAfter = never

	return p
}

func (w *simWorld) runUnattended() {
	w.watchShards()
	w.startActivity()
	w.until(w.now + w.delay(300*ms))
	w.await("the cluster did not start", w.healthy)
	placed := w.topology().Targets

	switch w.plan.activity {
	case longOutage:
		w.outlastOutage()
	case lossInMove:
		w.loseLeaderInMove()
	case garbledWrite:
		w.garbleLastWrite()
	case cleanOutage:
		w.outlastPowerFailure()
	case oldSnapshot:
		w.restoreOldSnapshot()
	case freshSnapshot:
		w.restoreFreshSnapshot()
	}
	w.counters["unattended: "+string(w.plan.activity)]++

	w.finishRecovery()
	if got := w.topology().Targets; !slices.Equal(got, placed) {
		w.fail("R97: the shards end on the nodes %v, but began on %v", got, placed)
	}
}

// leaveWitnessed stops the backup of shard 0, and returns it once the leader serves with a witness.
func (w *simWorld) leaveWitnessed() *simNode {
	v := w.newest().Views[0]
	w.kill(w.nodes[v.Backup], untilHealed)
	w.await("no witness was named", func() bool {
		return w.serves(w.nodes[v.Leader], 0) && shard.Witnessed(w.nodes[v.Leader].replicas[0].View)
	})

	return w.nodes[v.Backup]
}

// restoreOldSnapshot restores a node in any role, often after a power failure, and starts the nodes in any order.
func (w *simWorld) restoreOldSnapshot() {
	var away *simNode
	if w.chance(40) {
		away = w.leaveWitnessed()
	}
	n := w.drawMember()
	snapshot := copyDisk(&n.disk)
	w.await("the node stored nothing", func() bool {
		return !slices.EqualFunc(n.disk.shards, snapshot.shards, func(a, b *simShard) bool {
			return a.last == b.last && a.suffix.End == b.suffix.End
		})
	})

	think := w.plan.think
	w.plan.think *= 20
	w.until(w.now + staleAfter)
	w.plan.think = think

	powerFails := w.chance(70)
	for _, m := range w.nodes {
		if m == n || powerFails {
			w.kill(m, untilHealed)
		}
	}
	w.tracef("FAULT node %d is restored from a snapshot", n.number)
	w.noteStrike(n)
	n.disk, n.rolledBack, n.outdated = snapshot, true, true

	// Nothing can reveal the copy to a majority that has seen none of the later writes.
	order := w.rng.Perm(len(w.nodes))
	if len(order) == 3 && away != nil && w.nodes[order[2]] != n && w.nodes[order[2]] != away {
		slices.Reverse(order)
	}
	for _, node := range order {
		w.until(w.now + w.delay(drawOne(w.rng, 50*ms, 1800*ms)))
		w.bootNow(w.nodes[node])
	}
}

// restoreFreshSnapshot restores a leader from a copy that is too recent for a checkpoint to reveal it (rule R94).
func (w *simWorld) restoreFreshSnapshot() {
	away := w.leaveWitnessed()
	w.until(w.now + w.delay(300*ms))
	n := w.nodes[w.newest().Views[0].Leader]
	snapshot := copyDisk(&n.disk)
	w.until(w.now + w.delay(800*ms))

	// Only this shard goes back, so that nothing else reveals the copy.
	w.kill(n, w.delay(300*ms))
	current := copyDisk(&n.disk)
	had := current.shards[0].last
	current.shards[0] = snapshot.shards[0]
	n.disk, n.outdated = current, true
	w.when(func() bool { return n.disk.shards[0].last >= had }, func() { n.outdated = false })

	w.until(w.now + w.delay(1000*ms))
	w.bootNow(away)
}
