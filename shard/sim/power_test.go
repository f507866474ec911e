package sim

import (
	"slices"
	"testing"

	"tandem/shard"
	"tandem/shard/replica"
)

// This file has the power failures of all nodes, which runs play that are unattended and tear sectors (rule R102).

const (
	garbledWrite activity = "the power fails, and an acknowledged write is garbled"
	cleanOutage  activity = "the power fails without tearing a block, and a node stays down"
)

func planPowerFailure(p plan, seed uint64) plan {
	p.activity = []activity{garbledWrite, garbledWrite, cleanOutage}[seed%3]
	p.slots = p.layout.Nodes
	p.aloneAfter = never

	return p
}

// doubt makes all replicas of a stopped node doubtful.
func (w *simWorld) doubt(n *simNode) {
	w.counters["crash: the WAL ends doubtfully"]++
	w.tracef("the WAL of node %d ends doubtfully", n.number)
	n.disk.doubtful = w.heldBy(n)
}

// forgetDoubt saves that a replica is no longer doubtful.
func (d *simDisk) forgetDoubt(s int) {
	d.doubtful = slices.DeleteFunc(slices.Clone(d.doubtful), func(other int) bool { return other == s })
}

// awaitsComparison reports whether shard s must wait, because a doubtful replica cannot reach the second disk.
func (w *simWorld) awaitsComparison(s int, v shard.View) bool {
	waits := func(node, second int) bool {
		return slices.Contains(w.nodes[node].disk.doubtful, s) && !w.works(w.nodes[second])
	}
	if v.InSync {
		return waits(v.Leader, v.Backup) || waits(v.Backup, v.Leader)
	}

	return shard.Witnessed(v) && waits(v.Leader, v.Witness.Node)
}

// endsInAcknowledgedWrite reports whether a node's last batch has only acknowledged writes of replicas, and nothing
// proves that it was synced.
func (w *simWorld) endsInAcknowledgedWrite(n *simNode) bool {
	l := &n.disk.writeAhead
	if !n.up || n.disk.writing || len(l.log) == 0 || l.synced.Number == l.number {
		return false
	}

	return !slices.ContainsFunc(l.log[len(l.log)-1].parts, func(p simPart) bool {
		return p.effect.Kind != replica.Persist || p.effect.Entries[0].LSN > w.acked[p.shard]
	})
}

// garbleLastWrite also tears unfinished writes on other nodes. The nodes start far apart, and some of them twice.
func (w *simWorld) garbleLastWrite() {
	if w.chance(30) {
		w.leaveWitnessed()
		w.until(w.now + 300*ms)
	}

	var n *simNode
	w.await("no WAL ended in an acknowledged write", func() bool {
		n = w.nodes[w.rng.IntN(len(w.nodes))]
		return w.endsInAcknowledgedWrite(n)
	})
	for _, m := range w.nodes {
		w.kill(m, untilHealed)
		if m != n && w.chance(40) {
			w.doubt(m)
		}
	}
	w.tracef("FAULT the last batch of node %d is garbled", n.number)
	n.disk.writeAhead.unreadable = []int{len(n.disk.writeAhead.log) - 1}
	n.lost, n.outdated = n.process, true

	for _, node := range w.rng.Perm(len(w.nodes)) {
		w.until(w.now + w.delay(drawOne(w.rng, 50*ms, 3000*ms)))
		w.bootNow(w.nodes[node])
		if w.chance(30) {
			w.until(w.now + w.delay(200*ms))
			w.kill(w.nodes[node], w.delay(50*ms))
		}
	}
	w.when(w.healthy, func() { n.outdated = false })
}

// outlastPowerFailure requires that a doubt ends for good, and that no other power failure makes a shard wait.
func (w *simWorld) outlastPowerFailure() {
	w.garbleLastWrite()
	w.await("the cluster did not recover", w.healthy)
	w.until(w.now + 100*ms)

	absent := w.drawMember()
	for _, n := range w.nodes {
		doubtful := n.disk.doubtful
		w.kill(n, untilHealed)
		n.disk.doubtful = doubtful
	}
	for _, n := range w.nodes {
		if n != absent {
			w.bootNow(n)
		}
	}
	for s := range w.plan.layout.Shards {
		w.await("R102: a shard was not served", func() bool { return w.serves(w.nodes[w.newest().Views[s].Leader], s) })
	}
	w.bootNow(absent)
}

func TestSimPowerFailures(t *testing.T) {
	report := newReport().runSeeds(run{unattended | withTears, 0}, 8, 1).log(t)
	report.require(t, "unattended: ", string(garbledWrite), string(cleanOutage))
	runModes(t, map[options]uint64{withTears: 6}).require(t, "crash: ", "the WAL ends doubtfully")
}
