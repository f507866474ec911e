package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
)

// This file has scripted sequences of faults involving a witness, which random faults hardly ever produce. A run with a
// script has no other faults, so it can also require that the cluster makes progress in time.

// script names a scripted sequence of faults.
type script string

const (
	abandonedWrite script = "the backup returns with an abandoned write when the leader is gone"
	sealedWitness  script = "the leader returns to a witness that has given out its suffix"
	witnessRestart script = "the witness restarts, and then the backup returns too late for the WAL"
	witnessGone    script = "the backup returns when the witness is gone"
	witnessLost    script = "the witness loses its suffix while the backup is away"
	witnessAhead   script = "the witness has a write that its restarted leader has lost"

	leaderRestarts script = "the leader restarts while the third node is down"
	majorityLost   script = "the backup fails while the third node restarts"
	neighboursGone script = "the backup and the witness are gone, but a majority is up"
)

var scripts = []script{abandonedWrite, sealedWitness, witnessRestart, witnessGone, witnessLost, witnessAhead}

// thirdNodeScripts are the scripts in which a leader has no third node to turn to.
var thirdNodeScripts = []script{leaderRestarts, majorityLost, neighboursGone}

// untilHealed is an outage that lasts until the load ends.
const untilHealed = 60_000 * ms

// planScript turns a plan into one with a script, on a calm network.
func planScript(p plan, name script) plan {
	p.script, p.faults, p.triggers = name, nil, nil
	p.lossy, p.late, p.lateStates, p.lateFrames, p.shortLog = 0, 2*ms, 0, 0, false
	p.slow = slices.Repeat([]int64{2 * ms}, maxSimNodes)
	p.aloneAfter, p.length, p.reads = never, 2500*ms, min(p.reads, 0.6)
	switch name {
	case witnessLost: // with the backup down too, Raft needs 5 nodes to replace the witness's store
		p.layout.Nodes = 5
	case neighboursGone:
		p.layout.Nodes, p.aloneAfter = 5, 200*ms // too soon for a successor
	case leaderRestarts, majorityLost:
		p.layout.Nodes, p.aloneAfter, p.length = 3, 1000*ms, 4000*ms
	}
	p.layout.Shards = p.layout.Nodes
	return p
}

// when calls the function then as soon as the function holds returns true, unless the load ends first.
func (w *simWorld) when(holds func() bool, then func()) {
	switch {
	case w.loadEnded:
	case holds():
		then()
	default:
		w.after(ms/2, func() { w.when(holds, then) })
	}
}

// expect fails the run unless a condition holds at some time within a limit, or the load ends first.
func (w *simWorld) expect(limit int64, what string, holds func() bool) {
	limit += w.slowTime()
	deadline := w.now + limit
	w.when(func() bool { return holds() || w.now > deadline }, func() {
		if !holds() {
			w.late("%s within %d ms", what, limit/ms)
		}
	})
}

// bootNow ends a node's outage.
func (w *simWorld) bootNow(n *simNode) {
	if !n.up {
		w.boot(n.number)
	}
}

// runScript plays the plan's script on shard 0, whose leader is p and whose backup is q.
func (w *simWorld) runScript() {
	view := func() shard.View { return w.newest().Views[0] }
	p, q := w.nodes[view().Leader], w.nodes[view().Backup]
	witnessed := func() bool { return w.serves(p, 0) && shard.Witnessed(p.replicas[0].View) }

	if w.plan.script == leaderRestarts || w.plan.script == majorityLost {
		third := w.nodes[3-p.number-q.number]
		w.kill(third, untilHealed)
		w.after(600*ms, func() { w.withoutThird(view(), third) })
		return
	}

	if w.plan.script == abandonedWrite {
		w.when(func() bool { return q.disk.shards[0].last > p.replicas[0].Log.Submitted }, func() {
			w.kill(p, w.delay(20*ms))
			w.kill(q, untilHealed)
			w.when(witnessed, func() {
				w.after(w.delay([]int64{ms, 200 * ms}[w.rng.IntN(2)]), func() {
					w.counters["witness script: "+string(abandonedWrite)]++
					w.kill(p, 700*ms)
					w.bootNow(q)
				})
			})
		})
		return
	}

	w.kill(q, untilHealed)
	w.when(witnessed, func() {
		w.after(w.plan.secondFaultAfter+w.delay(100*ms), func() {
			if v := view(); shard.Witnessed(v) && !w.loadEnded {
				w.counters["witness script: "+string(w.plan.script)]++
				w.continueScript(v, p, q, w.nodes[v.Witness.Node])
			}
		})
	})
}

// withoutThird continues a script from the view v of shard 0, in a cluster of three nodes of which third is down.
func (w *simWorld) withoutThird(v shard.View, third *simNode) {
	if !v.InSync {
		return
	}
	w.counters["witness script: "+string(w.plan.script)]++
	next := func() shard.View { return w.epochs[[2]uint64{0, v.Epoch + 1}] }

	if w.plan.script == leaderRestarts {
		w.kill(w.nodes[v.Leader], w.delay(300*ms))
		w.expect(900*ms, "R9: the backup of a restarted leader did not take over, and serve with it in sync", func() bool {
			return next().Leader == v.Backup && shard.Witnessed(next()) && w.newest().Views[0].InSync
		})
		return
	}

	w.kill(w.nodes[v.Backup], untilHealed)
	w.after(1500*ms, func() { w.bootNow(third) })
	w.expect(2500*ms, "R60: the node that restored the majority did not become the witness", func() bool {
		return shard.IsWitness(next(), third.number)
	})
}

// continueScript continues from the view v, in which p serves with the witness k while q is down.
func (w *simWorld) continueScript(v shard.View, p, q, k *simNode) {
	view := func() shard.View { return w.newest().Views[0] }
	part := func(a, b *simNode) { w.cut[a.number][b.number], w.cut[b.number][a.number] = true, true }

	if w.options.has(successor) {
		w.runSuccessorScript(v, p, q, k)
	}

	switch w.plan.script {
	case sealedWitness:
		part(p, k)
		part(p, q)
		w.bootNow(q)
		w.when(func() bool { return w.ledgers[0].givenOut[v.Epoch] > 0 }, func() {
			w.after(w.delay(6*ms), func() {
				w.pause(q, w.delay(500*ms))
				if w.chance(50) {
					w.kill(k, w.delay(10*ms))
				}
				w.endPartitions()
			})
		})

	case witnessRestart:
		w.kill(k, w.delay(300*ms))
		renewed := func() bool { return view().Epoch > v.Epoch && shard.Witnessed(view()) && w.serves(p, 0) }
		w.expect(1500*ms, "R46, R50: the leader did not serve with a witness again", renewed)
		w.when(renewed, func() {
			w.after(w.delay(200*ms), func() {
				p.disk.shards[0].purged = len(p.disk.shards[0].wal)
				w.bootNow(q)
				w.expectCatchUp(view())
			})
		})

	case neighboursGone:
		w.kill(k, untilHealed)
		w.expect(1500*ms, "R50: the leader did not continue on one disk", func() bool { return shard.Alone(view()) })

	case witnessGone:
		w.kill(k, untilHealed)
		w.bootNow(q)
		w.expect(1500*ms, "R48: the backup was not readmitted without the witness", func() bool { return view().InSync })

	case witnessLost:
		if w.chance(50) {
			w.wipeWitnessed(k, w.delay(50*ms))
		} else {
			k.disk.shards[0].corrupt, w.ledgers[0].corrupted = true, true
			w.on(k, 1, func() { w.detectCorruption(k, 0) })
		}
		w.expect(1500*ms, "R49: the naming of a witness without its suffix did not end", func() bool { return view().Witness != v.Witness })

	case witnessAhead:
		w.when(func() bool { return k.disk.shards[0].suffix.End > p.replicas[0].Log.Submitted }, func() {
			w.kill(p, w.delay(20*ms))
			if w.chance(30) { // let the restarted leader reach the witness, and adopt or delete the write
				return
			}
			w.when(func() bool { return view().Epoch > v.Epoch && k.replicas[0].View == view() }, func() {
				part(p, k)
				w.bootNow(q)

				// Make the backup start a fetch from the witness just as its leader proposes to readmit it.
				w.when(func() bool { return p.replicas[0].Repair.AskedAt > 0 }, func() {
					w.step(q, &replica.Event{Kind: replica.FetchDue, Epoch: q.replicas[0].View.Epoch})
				})
			})
		})
	}
}

// expectCatchUp requires that the backup of the view v catches up from the witness, in v's epoch. A backup that returns
// with an abandoned write is exempt, because it needs a snapshot.
func (w *simWorld) expectCatchUp(v shard.View) {
	leader, backup := w.nodes[v.Leader].disk.shards[0], w.nodes[v.Backup].disk.shards[0]
	end := shard.Position{Epoch: shard.EpochAt(backup.history, backup.last), LSN: backup.last}

	w.expect(1500*ms, "R58: the backup did not catch up from the witness", func() bool {
		return w.epochs[[2]uint64{0, v.Epoch + 1}].InSync || !holds(leader.history, leader.last, end)
	})
}
