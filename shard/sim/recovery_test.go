package sim

import (
	"math/rand/v2"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// This file has the runs whose faults may exceed what the protocol tolerates, and do not all end by themselves.
// operator_test.go has the operator who deals with them, and recovery_check_test.go judges the result.

const (
	stopped    fault = "a node stops until an operator starts it"
	nearlyFull fault = "a disk has no room for optional data"
	wrongClock fault = "a wall clock is wrong by up to a day"
)

// recoveryFaults repeats the faults that are to be more frequent.
var recoveryFaults = []fault{crash, crash, stopped, stopped, pause, isolate, cutPair, fullDisk, nearlyFull, nearlyFull,
	lostNode, lostNode, lostNode, lostNode, lostNode, wipe, wipe, corruptData, corruptData, corruptData}

// activity is what a cluster is doing when its faults begin.
type activity string

const (
	serving    activity = "serving"
	founding   activity = "founding"
	moving     activity = "moving replicas"
	rebuilding activity = "rebuilding a node"
	checking   activity = "checking a constraint"
	remounting activity = "running a node without its volume"

	healingItself activity = "healing"
)

// simRecovery is the state of a run with lasting faults.
type simRecovery struct {
	latest   views.Service // the one that has applied the most; its node may have lost it since
	shards   []simStake
	accepted []shard.Proposal // the shards and epochs for which a loss was proposed
	pressed  []int            // the shards whose witness is half full, or was

	volume *simVolume // a store that is no member, until the operator revives it or moves it away

	triggered bool // the protocol has just reached a trigger
	cancels   int  // how many more operations the operator may cancel
	patient   bool // the operator leaves the nodes alone while a shard should recover by itself
}

// ailment is what lasting faults have done to a node.
type ailment struct {
	stopped  bool
	cramped  bool  // see nearlyFull
	unwanted bool  // the operator would rather remove the node than free space on it
	wall     int64 // the error of its wall clock, in ms
}

func drawOne[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// planRecovery returns the plan of a run with lasting faults. Its load is light, to keep the run short.
func planRecovery(o options, seed uint64, rng *rand.Rand) plan {
	nodes := drawOne(rng, 3, 3, 4, 5, 5)
	remounts := seed%remountEvery == remountEvery-1 && !o.has(withZones)
	if remounts {
		nodes = 5 // a majority outlasts two lost stores
	}
	p := plan{layout: shard.Layout{Nodes: nodes, Shards: nodes}, slots: nodes + 3, movable: true,
		gateways: 1, clients: 2, keys: 6, reads: 0.15, think: 24 * ms, budget: 60 * ms,
		late: 10 * ms, stuck: ms, read: ms / 5, tables: 60 * ms, drift: 0.03,
		slow:       slices.Repeat([]int64{2 * ms}, nodes+3),
		near:       drawOne[uint64](rng, 1, replica.NearEnd),
		shortLog:   rng.IntN(2) == 0,
		aloneAfter: drawOne(rng, 1000*ms, never, never),
		activity:   drawOne(rng, serving, serving, founding, moving, moving, moving, rebuilding, rebuilding, checking),
	}
	if o.has(noWitness) {
		p.aloneAfter = 0
	}
	if o.has(withZones) {
		return planZones(p, rng)
	}
	if o.has(unattended) && o.has(withTears) {
		return planPowerFailure(p, seed)
	}
	if o.has(lastCopy) {
		return planLastCopy(p, seed)
	}
	if o.has(sick) {
		return planSick(p, seed)
	}
	if o.has(unattended) {
		return planUnattended(p, seed)
	}
	if p.heals = o.has(withHealing); p.heals {
		p.activity = healingItself
	}
	if remounts {
		p.activity = remounting
		p.faults = []fault{drawOne(rng, crash, stopped, pause, isolate, nearlyFull)}
		return p
	}
	for range drawOne(rng, 2, 3, 3) {
		p.faults = append(p.faults, drawOne(rng, recoveryFaults...))
	}
	if rng.IntN(8) == 0 {
		p.faults = slices.Insert(p.faults, rng.IntN(2), wrongClock)
	}
	if p.activity == checking {
		p = planUnique(withUnique, seed, p)
		p.clients, p.unique.drops, p.unique.handsOver, p.unique.sweep = 2, 0, false, 2000*ms
	}

	return p
}

// runRecovery starts the activity, injects the faults, and lets the operator work until the cluster is healthy.
func (w *simWorld) runRecovery() {
	r := w.recovery
	r.cancels, r.patient = drawOne(w.rng, 0, 0, 1, 2), w.chance(50)
	w.watchShards()
	w.startActivity()
	w.beginSlowness()

	alert := w.chance(50)
	if alert {
		w.followAdvice()
	}
	for i, f := range w.plan.faults {
		longest := drawOne(w.rng, 30*ms, 300*ms, 300*ms, 800*ms)
		if i == 0 {
			longest = min(longest, 300*ms)
		}
		end, aimed := w.now+w.delay(longest), w.chance(30)
		for r.triggered = false; w.now < end && !(aimed && r.triggered); {
			w.until(w.now + 2*ms)
		}
		w.strike(f, w.drawVictim())
	}
	if !alert {
		w.after(w.delay(500*ms), w.followAdvice)
	}
	if w.isSlow {
		w.until(w.now + 4000*ms)
		w.endSlowness()
	}

	w.finishRecovery()
}

// finishRecovery runs until the cluster is healthy, and checks its data.
func (w *simWorld) finishRecovery() {
	w.healClocks()
	w.plan.think *= 4
	w.awaitHealth()
	w.loadEnded = true
	w.settle()
	w.probeValues()
	if w.failure == "" {
		w.verify()
		w.checkNoCopyIsStuck()
	}
}

// startActivity starts the clients, and what the cluster is to be doing.
func (w *simWorld) startActivity() {
	w.after(150*ms, func() {
		for c := range w.plan.clients {
			w.client(c, 0)
		}
	})
	if w.plan.activity == founding {
		return
	}
	w.until(350 * ms)

	switch w.plan.activity {
	case moving:
		t := w.topology()
		planned := shard.Plan(t, w.drawIntent(&t, -1))
		w.proposeEntry(1, views.TopologyEntry(&planned))
		w.until(w.now + w.delay(300*ms))
	case rebuilding:
		away := 150*ms + w.delay(200*ms)
		drawOne(w.rng, w.kill, w.kill, w.wipe)(w.nodes[w.rng.IntN(2)], away)
		w.until(w.now + away - 50*ms)
	case healingItself:
		w.strike(drawOne(w.rng, stopped, stopped, lostNode), w.drawMember())
		w.until(w.now + healAfter - 100*ms + w.delay(400*ms))
	case remounting:
		w.remount()
	case checking:
		w.startUnique()
	}
}

// drawVictim draws a node, usually one that has a part in the busiest shard.
func (w *simWorld) drawVictim() *simNode {
	state := w.newest()
	v := state.Views[w.moving]
	for {
		n := drawOne(w.rng, w.nodes...)
		involved := shard.HasRole(v, n.number) || shard.IsWitness(v, n.number) ||
			shard.LearnerOf(&state.Topology, w.moving) == n.number
		if !n.spare && (involved && n.up || w.chance(15)) {
			return n
		}
	}
}

// strike injects a fault into a node. It spares Raft's majority, without which only "node recover" helps.
func (w *simWorld) strike(f fault, n *simNode) {
	survives := func(m *simNode) bool { return m != n && !m.dead && m.member == memberOf(w.newest(), m.number) }
	destroys := f == lostNode || f == wipe
	if destroys && !w.hasMajority(survives) {
		f = stopped
	}

	lasts := 100*ms + w.delay(700*ms)
	w.counters["recovery: "+string(f)]++
	w.tracef("FAULT %s: node %d", f, n.number)

	switch f {
	case crash:
		w.kill(n, lasts)
	case stopped:
		w.kill(n, untilHealed)
		n.stopped = true
	case pause:
		w.pause(n, lasts)
	case isolate, cutPair:
		other := w.drawVictim()
		for _, m := range w.nodes {
			if m != n && (f == isolate || m == other) {
				w.cut[n.number][m.number], w.cut[m.number][n.number] = true, true
			}
		}
		w.after(lasts, w.endPartitions)
	case wrongClock:
		n.wall = w.rng.Int64N(48*3600_000) - 24*3600_000
		w.after(lasts, func() { n.wall = 0 })
	case fullDisk:
		w.fillDisk(n, untilHealed)
		n.unwanted = w.chance(50)
	case nearlyFull:
		n.cramped, n.unwanted = true, w.chance(75)
	case lostNode:
		w.noteStrike(n)
		w.kill(n, 0)
		n.spare, n.dead = true, true
		w.noteDestruction()
	case wipe:
		w.noteStrike(n)
		w.wipe(n, drawOne(w.rng, lasts, untilHealed))
		n.ailment = ailment{stopped: true}
		w.noteDestruction()
	case corruptData:
		w.corruptFiles(n)
		w.noteDestruction()
	}
}

// hasMajority reports whether the selected nodes are a majority of the voters, and of those that are to vote.
func (w *simWorld) hasMajority(selected func(*simNode) bool) bool {
	c := w.newestService()
	groups := [][]int{shard.Unhealed(c.State.Topology).Ring, c.State.Topology.Operation.FormerRing}
	for _, voters := range [][]uint64{c.Conf.Voters, c.Conf.VotersOutgoing} {
		var group []int
		for _, id := range voters {
			if node := shard.NodeOf(id); w.nodes[node].member == id {
				group = append(group, node)
			} else {
				group = append(group, shard.NoNode)
			}
		}
		groups = append(groups, group)
	}

	return !slices.ContainsFunc(groups, func(group []int) bool {
		count := 0
		for _, node := range group {
			if node != shard.NoNode && selected(w.nodes[node]) {
				count++
			}
		}
		return len(group) > 0 && 2*count <= len(group)
	})
}

// corruptFiles corrupts some of a node's copies and suffixes. Each keeps the records that can still be read.
func (w *simWorld) corruptFiles(n *simNode) {
	unreadable := drawOne(w.rng, 10, 50, 100)
	for s, d := range n.disk.shards {
		if d.last+d.suffix.End > 0 && (s == w.moving || !w.chance(50)) {
			w.corruptCopy(n, s, unreadable)
		}
	}
}

// corruptCopy corrupts what a node has of shard s, and makes a percentage of its records unreadable.
func (w *simWorld) corruptCopy(n *simNode, s, unreadable int) {
	w.tracef("shard %d of node %d is now corrupt", s, n.number)
	d := n.disk.shards[s]
	d.corrupt = true
	w.recovery.shards[s].struckAt = w.now
	for _, id := range sortedKeys(d.records) {
		if w.chance(unreadable) {
			delete(d.records, id)
		}
	}
	w.on(n, w.delay(20*ms), func() { w.detectCorruption(n, s) })
}

// yieldRoom makes a nearly full node give up its WAL. In half of the runs its suffixes reach their limit too, and in
// the others it asks for no new writes.
func (w *simWorld) yieldRoom(n *simNode) {
	for s, d := range n.disk.shards {
		d.purged = len(d.wal)
		if v := n.replicas[s].View; shard.IsWitness(v, n.number) && len(d.kept) > 0 && w.seed%2 == 0 {
			w.step(n, &replica.Event{Kind: replica.SuffixFull, Shard: s, Epoch: v.Epoch})
		}
	}
}

// reportRoom tells the witnesses on a node whether its disk is nearly full.
func (w *simWorld) reportRoom(n *simNode, nearlyFull bool) {
	reason := ""
	if nearlyFull {
		reason = shard.WitnessHasNoRoom
	}

	for s, r := range n.replicas {
		if n.up && !n.paused && r.Keeping != nil && r.Keeping.NoRoom != reason && shard.IsWitness(r.View, n.number) {
			w.step(n, &replica.Event{Kind: replica.RoomChanged, Shard: s, Epoch: r.View.Epoch, Reason: reason})
		}
	}
}
