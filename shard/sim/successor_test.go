package sim

import (
	"math/rand/v2"
	"slices"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
)

// This file has the runs with the option successor. In a cluster of three to seven nodes, the backup of shard 0 is
// killed, and then its witness fails. A third event follows, often at the worst moment for the witness's successor
// (rule R121).

// The scripts, named after their third event.
const (
	replacedWitness   script = "a successor serves"
	leaderLostLater   script = "the leader's disk is lost once a successor serves"
	witnessReturns    script = "the witness returns while its successor is filled"
	successorKilled   script = "the successor is killed while it is filled"
	successorRestarts script = "a filled successor restarts before it is named"
	successorWiped    script = "a filled successor loses its disk before it is named"
	fillerKilled      script = "the leader is killed as it proposes a successor, and the backup returns"
	suffixPruned      script = "the leader's WAL lacks the suffix, and an operator allows one disk"
	witnessCramped    script = "the witness only runs out of room"
)

var successorScripts = []script{replacedWitness, leaderLostLater, witnessReturns, successorKilled, successorRestarts,
	successorWiped, fillerKilled, suffixPruned, witnessCramped}

func planSuccessor(seed uint64, rng *rand.Rand) plan {
	p := drawPlan(rng, false)
	p.movable = true
	p.layout.Nodes = drawOne(rng, 4, 5, 5, 5, 7)
	p = planScript(p, successorScripts[seed%uint64(len(successorScripts))])
	if p.script == successorWiped { // Raft needs a majority without three nodes
		p.layout = shard.Layout{Nodes: 7, Shards: 7}
	}
	if p.layout.Nodes == 4 && p.script != witnessCramped && seed%2 == 0 { // with three nodes, no successor exists
		p.layout.Nodes = 3
	}
	p.slots, p.slow = p.layout.Nodes, slices.Repeat([]int64{2 * ms}, p.layout.Nodes)

	p.length = 3500 * ms
	if p.script == suffixPruned || rng.IntN(3) == 0 { // the first writes leave the leader's memory
		p.secondFaultAfter, p.think = shard.RememberFor+1000*ms, 60*ms
		p.length += p.secondFaultAfter
	}

	p.witnessAwayFor = 1500 * ms
	if p.layout.Nodes == 3 { // long enough to count as hung
		p.witnessAwayFor += 6000 * ms
		p.length += 6000 * ms
	}

	return p
}

// runSuccessorScript continues from the view v of shard 0, in which p serves with the witness k while q is down.
func (w *simWorld) runSuccessorScript(v shard.View, p, q, k *simNode) {
	view := func() shard.View { return w.newest().Views[0] }
	isReplaced := func() bool { return view().Witness.Named > v.Witness.Named && w.serves(p, 0) }
	filling := func() bool {
		return p.up && p.replicas[0].Witness != nil && p.replicas[0].Witness.Node != p.replicas[0].View.Witness.Node
	}
	successor := func() *simNode { return w.nodes[p.replicas[0].Witness.Node] }
	filled := func() bool { return filling() && p.replicas[0].Witness.Stored >= p.replicas[0].Leading.Sequenced }

	if w.plan.script == suffixPruned {
		p.disk.shards[0].purged = len(p.disk.shards[0].wal)
	}
	if w.plan.script == witnessCramped {
		w.reportRoom(k, true)
		w.expect(200*ms, "R50: the leader did not refuse writes", func() bool { return replica.SecondDiskError(p.replicas[0]) != "" })
		w.expect(1500*ms, "R121: no successor replaced a witness without room", isReplaced)
		w.after(1500*ms, func() { w.reportRoom(k, false) })
		return
	}

	if w.chance(50) {
		w.kill(k, untilHealed)
	} else {
		w.cutOff(k)
	}
	if len(w.nodes) <= 4 { // no majority is left, so the shard must wait for either node
		w.after(w.plan.witnessAwayFor, func() { w.bootNow(drawOne(w.rng, q, k)); w.endPartitions() })
		w.expect(w.plan.witnessAwayFor+1500*ms, "R50: the shard was not served once a node had returned", func() bool {
			return w.hasMajority(func(n *simNode) bool { return n.up && !w.cut[n.number][p.number] }) && w.serves(p, 0)
		})
		return
	}

	switch w.plan.script {
	case replacedWitness:
		w.expect(1500*ms, "R121: no successor replaced the witness", isReplaced)

	case leaderLostLater:
		w.when(isReplaced, func() {
			w.after(w.delay(200*ms), func() {
				w.bootNow(q)
				w.wipeWitnessed(p, untilHealed)
				w.expect(1500*ms, "R121: the backup did not take over through the successor", func() bool { return w.serves(q, 0) })
			})
		})

	case witnessReturns:
		w.when(filling, func() { w.bootNow(k); w.endPartitions() })

	case successorKilled:
		w.when(filling, func() {
			n := successor()
			w.after(w.delay(6*ms), func() { w.kill(n, w.delay(300*ms)) })
			w.expect(2500*ms, "R121: the fill was not repeated", isReplaced)
		})

	case successorRestarts, successorWiped:
		w.when(filled, func() {
			if n := successor(); w.plan.script == successorWiped {
				w.wipeWitnessed(n, ms)
			} else {
				w.kill(n, ms)
			}
			w.pause(p, 50*ms+w.delay(500*ms)) // so that the node is back when the proposal is decided
		})

	case fillerKilled:
		w.when(filled, func() {
			w.after(w.delay(15*ms), func() { w.kill(p, untilHealed); w.bootNow(q); w.bootNow(k); w.endPartitions() })
			w.expect(2000*ms, "R121: the backup took over through neither witness", func() bool { return w.serves(q, 0) })
		})

	case suffixPruned:
		w.when(func() bool { return p.up && replica.LacksSecondDisk(p.replicas[0], w.clock(p)) }, func() {
			w.allowOneDisk()
			w.expect(1000*ms, "R50: the shard was not served after an operator's consent", func() bool { return w.serves(p, 0) })
		})
	}
}

// allowOneDisk runs "tandem allow-one-disk".
func (w *simWorld) allowOneDisk() {
	for _, n := range w.nodes {
		waits := func(r *replica.State) bool { return replica.LacksSecondDisk(r, w.clock(n)) }
		if !n.up || n.paused || !slices.ContainsFunc(n.replicas, waits) {
			continue
		}

		n.allowedOneDisk = true
		for peer := range n.sessions {
			if n.sessions[peer] != nil {
				w.stepSession(n, peer, &lease.Event{Kind: lease.OneDiskAllowed})
			}
		}
	}
}
