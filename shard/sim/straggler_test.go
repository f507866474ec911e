package sim

import (
	"math/rand/v2"
	"slices"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
)

// This file has the runs with the option straggler. One node falls sick, or two of five that share no shard, and one
// fault may happen meanwhile. The seeds go through every sickness with every fault. A run requires that (rule R112):
//
//   - once the sickness has been noticed, each request that does not need a sick node keeps within latencyBudget;
//   - each other request completes within a gateway's deadline, and no shard continues on one disk;
//   - a sick node does not lead Raft, and is in sync soon after its cure;
//   - a node that is merely far away stays in sync.

// The sicknesses are slownesses of single nodes.
const (
	distant  slowness = "a distant node"
	creeping slowness = "a node whose delay creeps up"
	flapping slowness = "a flapping node"
	freezing slowness = "a freezing node"
	starved  slowness = "a starved node"
	badDisk  slowness = "a node with a slow disk"
	choked   slowness = "a node that often gets only pings through"
	farAway  slowness = "a node that is far away by design"
)

var stragglings = []slowness{distant, creeping, flapping, freezing, starved, badDisk, choked, farAway}

const (
	killWell    fault = "a well node is killed"
	freezeWell  fault = "a well node freezes"
	stopWell    fault = "a well node is stopped"
	fillWitness fault = "the witnesses fill up"
)

var stragglerFaults = []fault{noFault, killWell, freezeWell, stopWell, fillWitness}

const (
	settlesWithin = 2000 * ms
	strikesAfter  = 6000 * ms // from the beginning of the sickness
	strikeLasts   = 6000 * ms
	curedWithin   = 10_000 * ms
)

func planStraggler(seed uint64, rng *rand.Rand) plan {
	kinds := uint64(len(stragglings))

	p := planSlow(seed, rng)
	p.slowness = slowPlan{kind: stragglings[seed%kinds], by: (200 + rng.Int64N(100)) * ms}
	p.faults = []fault{stragglerFaults[seed/kinds%uint64(len(stragglerFaults))]}
	p.think = 100 * ms

	nodes := 3 + 2*int(seed/kinds/uint64(len(stragglerFaults))%2)
	p.layout, p.slots, p.slow = shard.Layout{Nodes: nodes, Shards: 2 * nodes}, nodes, slices.Repeat([]int64{2 * ms}, nodes)

	if p.slowness.kind == farAway {
		p.slowness.by = (40 + rng.Int64N(41)) * ms
	}

	// A far node has no witness. The others time out even while they are needed, so their leaders have to go on alone.
	if p.faults[0] == fillWitness && slices.Contains([]slowness{farAway, badDisk, choked, flapping}, p.slowness.kind) {
		p.faults[0] = noFault
	}

	return p
}

// sicken makes a node sick in the plan's way, until endSlowness.
func (w *simWorld) sicken(n *simNode) {
	by := w.plan.slowness.by
	w.sickNodes = append(w.sickNodes, n.number)

	switch w.plan.slowness.kind {
	case distant, farAway:
		n.distance = by / 2
	case creeping:
		w.whileSlow(0, func() int64 { n.distance = min(n.distance+2*ms, by/2); return 50 * ms })
	case flapping:
		w.whileSlow(0, func() int64 {
			w.cutOff(n)
			w.after(by, w.endPartitions)
			return 2 * by
		})
	case freezing:
		w.whileSlow(0, func() int64 { w.pause(n, by); return 2 * by })
	case starved:
		w.whileSlow(0, func() int64 { w.pause(n, by-20*ms); return by })
	case badDisk:
		n.disk.extra = by
	case choked:
		w.whileSlow(0, func() int64 { n.choked = !n.choked; return by })
	}
}

func (w *simWorld) runStraggler() {
	w.until(1500 * ms)
	for c := range w.plan.clients {
		w.client(c, 0)
	}
	w.until(w.now + w.delay(500*ms))

	w.beginSlowness()
	w.sickSince = w.now
	if len(w.nodes) == 5 && w.plan.faults[0] == noFault {
		w.sicken(w.nodes[(w.sickNodes[0]+2)%len(w.nodes)])
	}
	if w.plan.slowness.kind == creeping { // until then it is late only for those who write twice
		w.sickSince += 1500 * ms
	}

	w.until(w.sickSince + settlesWithin)
	for w.failure == "" && w.now < w.sickSince+strikesAfter {
		w.checkStanding()
		w.until(w.now + 100*ms)
	}

	w.strikeWell()
	w.until(w.now + strikeLasts)

	w.endSlowness()
	w.endPartitions()
	w.awaitCure()

	w.loadEnded = true
	w.heal()
	w.settle()
	if w.failure == "" {
		w.verify()
	}
}

// checkStanding checks the roles of the sick nodes, while they are the only fault.
func (w *simWorld) checkStanding() {
	kind := w.plan.slowness.kind
	outOfSync := slices.ContainsFunc(w.newest().Views, func(v shard.View) bool { return !v.InSync })
	leadsRaft := slices.Contains(w.sickNodes, shard.NodeOf(w.newestService().Lead))

	switch {
	case kind == farAway && outOfSync:
		w.late("R112: a node that is %d ms away is out of sync", w.plan.slowness.by/ms)
	case kind == distant && leadsRaft && w.now > w.sickSince+2*settlesWithin:
		w.late("R112: a straggler still leads Raft (%s)", kind)
	}
}

// strikeWell injects the fault, which ends by itself.
func (w *simWorld) strikeWell() {
	f := w.plan.faults[0]
	well := slices.DeleteFunc(slices.Clone(w.nodes), func(n *simNode) bool { return slices.Contains(w.sickNodes, n.number) })
	n := drawOne(w.rng, well...)
	if f == noFault {
		return
	}

	w.injectedAt = w.now
	w.tracef("FAULT %s: node %d", f, n.number)
	w.counters["fault: "+string(f)]++

	switch f {
	case killWell:
		w.kill(n, strikeLasts)
	case stopWell:
		w.stopGracefully(n, strikeLasts)
	case freezeWell:
		w.pause(n, strikeLasts)
	case fillWitness:
		w.whileSlow(0, func() int64 { w.refuseSuffixes(); return 25 * ms })
	}
}

// refuseSuffixes makes every witness of a sick node give up.
func (w *simWorld) refuseSuffixes() {
	for s, v := range w.newest().Views {
		if shard.Witnessed(v) && slices.Contains(w.sickNodes, v.Backup) {
			w.step(w.nodes[v.Witness.Node], &replica.Event{Kind: replica.SuffixFull, Shard: s, Epoch: v.Epoch})
		}
	}
}

// awaitCure requires that all shards are in sync again soon.
func (w *simWorld) awaitCure() {
	end := w.now + curedWithin
	for w.failure == "" && slices.ContainsFunc(w.newest().Views, func(v shard.View) bool { return !v.InSync }) {
		if w.until(w.now + 100*ms); w.now > end {
			w.stuck("R112: a backup is still out of sync long after its cure (%s)", w.plan.slowness.kind)
		}
	}
}

// stragglerBound returns how long a request may take beside a sick node.
func (w *simWorld) stragglerBound(op *simOp) int64 {
	const deadline = 5000 * ms

	first, second := w.pairOf(op.shard)
	hasSickReplica := slices.Contains(w.sickNodes, first) || slices.Contains(w.sickNodes, second)
	isUnnoticed := len(w.sickNodes) > 0 && op.invoked < w.sickSince+settlesWithin

	// With fewer than five nodes, a second fault leaves no majority without the sick node.
	isNeeded := w.injectedAt > 0 && (hasSickReplica || len(w.nodes) < 5)
	isFar := w.plan.slowness.kind == farAway

	switch {
	case isUnnoticed, isNeeded, isFar && w.injectedAt > 0:
		return deadline
	case isFar: // it stays in use, so a handover or a takeover has to wait for its messages
		return latencyBudget + 4*w.plan.slowness.by
	}

	return latencyBudget
}

// noteTimeout tells a node's lease session if it is a data connection that has timed out.
func (w *simWorld) noteTimeout(s *simStream) {
	if n := s.from; !s.control && !s.broken && s.to.up {
		w.stepSession(n, s.to.number, &lease.Event{Kind: lease.DataTimedOut, At: max(w.clock(n)-100*ms, s.openedAt)})
	}
}

// isChoked reports whether a connection loses all its frames.
func isChoked(s *simStream) bool {
	endIsChoked := s.from.choked || s.to.choked

	return !s.control && (s.gapped || endIsChoked)
}

// cutOff cuts a node off from all other nodes and the gateways, until endPartitions.
func (w *simWorld) cutOff(n *simNode) {
	for other := range w.cut {
		w.cut[n.number][other], w.cut[other][n.number] = other != n.number, other != n.number
	}
}
