package sim

import (
	"slices"
	"testing"

	slowtest "tandem/internal/slow"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// This file has scripted sequences of faults that leave a shard's best copy outside its view, or block the way back to
// health. Random faults produce each about once in 10,000 runs. After the script, an operator follows the advice, and
// the checks of recovery_check_test.go and former_test.go judge the result.

const (
	resumesBesideCorrupt activity = "a paused node resumes after a healing, and both new replicas are corrupt"
	resumesAfterSalvage  activity = "a paused node resumes after a corrupt copy was salvaged"
	resumesAfterPromote  activity = "a paused node resumes after an empty copy was promoted"
	cancelledThenCorrupt activity = "a replacement is cancelled, and the joining node has the only intact copy"
	pausedWhileAsking    activity = "a leaving node is paused while the leader's response is on its way"
	witnessWhileAsking   activity = "a former witness is paused while the leader's response is on its way"
	restartedCorrupt     activity = "a leader stops at a cutover, and both new replicas are corrupt when it is started"
	revivedBehindEmpty   activity = "a vanished store becomes the lone leader before its node's former store returns"
	crampedReceiver      activity = "a node with replicas in sync has no room for those of a drain"
	oppositeNodesFail    activity = "two nodes fail that are both neighbours of the other two in a healed ring"
	stoppedAtLastMove    activity = "a node stops with its former copy, and the operation finishes without it"
)

var lastCopyScripts = []activity{resumesBesideCorrupt, resumesAfterSalvage, resumesAfterPromote, cancelledThenCorrupt,
	pausedWhileAsking, witnessWhileAsking, restartedCorrupt, revivedBehindEmpty, crampedReceiver, oppositeNodesFail, stoppedAtLastMove}

// unattendedFor is how long a script leaves the cluster to itself. That suffices for any erasure and any removal.
const unattendedFor = 1500 * ms

func planLastCopy(p plan, seed uint64) plan {
	p.activity = lastCopyScripts[seed%uint64(len(lastCopyScripts))]
	p.heals = slices.Contains([]activity{resumesBesideCorrupt, resumesAfterSalvage, resumesAfterPromote, oppositeNodesFail}, p.activity)
	p.layout, p.slots = shard.Layout{Nodes: 5, Shards: 5}, 8
	p.slow, p.aloneAfter = slices.Repeat([]int64{2 * ms}, p.slots), never

	return p
}

// runLastCopy plays the plan's script, mostly on shard 0.
func (w *simWorld) runLastCopy() {
	w.watchShards()
	w.startActivity()
	w.await("shard 0 got no writes", func() bool { return w.healthy() && w.acked[0] > 3 })

	switch v := w.newest().Views[0]; w.plan.activity {
	case resumesBesideCorrupt:
		w.outsleepHealing(w.nodes[drawOne(w.rng, v.Leader, v.Backup)])
	case resumesAfterSalvage, resumesAfterPromote: // a leader would still acknowledge a write that was given up
		w.outsleepHealing(w.nodes[v.Backup])
	case cancelledThenCorrupt:
		w.cancelThenCorrupt()
	case pausedWhileAsking: // a node asks nothing about an empty shard
		w.await("a shard got no writes", func() bool { return !slices.Contains(w.acked, 0) })
		n, s := w.awaitLastMove(w.nodes[v.Backup])
		w.pauseWhileAsking(n, s)
	case witnessWhileAsking:
		w.pauseWhileAsking(w.useWitness(w.nodes[v.Backup]), 0)
	case restartedCorrupt:
		_, s := w.awaitLastMove(w.nodes[v.Backup])
		leader := w.nodes[w.newest().Views[s].Leader]
		w.kill(leader, 300*ms)
		w.corruptPair(s)
	case revivedBehindEmpty:
		w.loseInterimStore(w.nodes[v.Leader], w.nodes[v.Backup])
	case crampedReceiver:
		w.replaceReceiver(w.nodes[v.Backup])
	case stoppedAtLastMove:
		w.stopAtLastMove()
	case oppositeNodesFail:
		w.stopOppositeNodes(w.nodes[v.Backup])
	}
	w.until(w.now + unattendedFor)

	w.counters["last copy: "+string(w.plan.activity)]++
	w.followAdvice()
	w.finishRecovery()
}

// corruptPair makes both replicas of shard s unreadable.
func (w *simWorld) corruptPair(s int) {
	v := w.newest().Views[s]
	w.corruptCopy(w.nodes[v.Leader], s, 100)
	w.corruptCopy(w.nodes[v.Backup], s, 100)
	w.noteDestruction()
}

// outsleepHealing pauses n until the cluster has healed, and both new replicas of shard 0 are corrupt. In some scripts
// the operator declares n gone meanwhile, and accepts the loss.
func (w *simWorld) outsleepHealing(n *simNode) {
	w.pause(n, untilHealed)
	w.await("the cluster did not heal", func() bool { return w.isHealed(n) })
	n.outdated = w.plan.activity != resumesBesideCorrupt // so the checks do not count on its copy
	w.corruptPair(0)
	w.until(w.now + 300*ms)
	if !n.outdated {
		w.resume(n)
		return
	}

	v := w.newest().Views[0]
	if w.plan.activity == resumesAfterSalvage {
		w.accept(0, shard.Loss{Remedy: shard.Salvage, Keep: v.Leader})
	}
	isFree := func(m *simNode) bool { return m != n && !m.spare && !shard.HasRole(v, m.number) }
	for w.plan.activity == resumesAfterPromote && w.newest().Views[0] == v && w.failure == "" {
		w.accept(0, shard.Loss{Remedy: shard.Promote, Keep: slices.IndexFunc(w.nodes, isFree)})
		w.until(w.now + 100*ms) // the proposal may have gone to the paused node
	}
	w.await("the shard did not recover", func() bool { return !w.isLost(0) && w.isHealed(n) })

	w.resume(n)
	w.await("the former copy did not go", func() bool { return !replica.HasCopy(n.replicas[0]) })
	n.outdated = false
	if n.replicas[0].AsideKind == replica.Leftover {
		w.fail("R74: the status does not show the copy of node %d, which has users that shard 0 has lost", n.number)
	}
}

// cancelThenCorrupt replaces a node, which is lost just as the new one has its first shard. The operator cancels, and
// that shard's leader turns out to be corrupt.
func (w *simWorld) cancelThenCorrupt() {
	old := w.nodes[w.newest().Views[0].Backup]
	w.ask(shard.Intent{Kind: shard.ReplaceNode, Leaving: old.name, Name: "new"})
	joiner := w.nodes[w.plan.layout.Nodes]
	w.await("the new node got no copy", func() bool { return joiner.up && replica.HasCopy(joiner.replicas[w.moving]) })

	s := w.moving
	w.strike(lostNode, old)
	w.await("the operation was not cancelled", func() bool {
		if w.topology().Operation.Cancelled {
			return true
		}
		w.tendMachines(w.topology())

		return !w.cancel(w.topology())
	})
	w.await("the move did not end", func() bool { return shard.LearnerOf(&w.newest().Topology, s) == shard.NoNode })
	w.corruptCopy(w.nodes[w.newest().Views[s].Leader], s, 100)
	w.noteDestruction()
}

// ask begins an operation, and repeats that until the cluster has agreed on it.
func (w *simWorld) ask(in shard.Intent) {
	leaves := func(t shard.Topology) bool {
		return t.Slots[shard.SlotOf(t.Slots, in.Leaving)].Status == shard.SlotLeaving
	}

	var revision uint64 // a proposal is void once another change has come first
	for retryAt := w.now; w.failure == "" && !leaves(w.topology()); w.until(w.now + ms/2) {
		if w.now < retryAt && w.topology().Revision == revision {
			continue
		}
		revision = w.topology().Revision
		if retryAt = w.now + 50*ms; !w.begin(w.topology(), in, w.tendMachines(w.topology())) {
			w.fail("R76: the operation %+v is refused", in)
		}
	}
}

// awaitLastMove replaces n, and returns at the cutover that takes its last replica, with that replica's shard.
func (w *simWorld) awaitLastMove(n *simNode) (*simNode, int) {
	w.ask(shard.Intent{Kind: shard.ReplaceNode, Leaving: n.name, Name: "new"})
	w.await("the node was not drained", func() bool { return len(views.Drained(w.newest())) > 0 })

	return n, w.moving
}

// useWitness stops the backup of shard 0 until the witness has a write that the backup lacks, and returns the witness.
func (w *simWorld) useWitness(backup *simNode) *simNode {
	witness := func() *simNode { return w.nodes[w.newest().Views[0].Witness.Node] }
	w.kill(backup, untilHealed)
	w.await("no witness got a write", func() bool { return len(witness().disk.shards[0].kept) > 0 })
	w.bootNow(backup)

	return witness()
}

// pauseWhileAsking pauses n when the leader has told it that shard s is served. Both replicas become corrupt before n
// reads that.
func (w *simWorld) pauseWhileAsking(n *simNode, s int) {
	lasts := unattendedFor - 200*ms
	if w.seed%1100 == 499 { // the response is still current, so the copy goes
		lasts = 5 * ms
	}

	w.observer = func(_ *simNode, _ string, event, effects any) {
		out, _ := effects.([]replica.Effect)
		responds := slices.ContainsFunc(out, func(fx replica.Effect) bool {
			return fx.Kind == replica.SendServing && fx.Caller.(*simStream).from == n
		})
		if responds && event.(*replica.Event).Shard == s {
			w.pause(n, lasts)
		}
	}
	w.await("the leader did not respond", func() bool { return n.paused })
	w.observer = nil
	w.corruptPair(s)
}

// loseInterimStore starts n once without its volume. When its empty store is in sync, n gets the volume back, and its
// leader loses its disk. The leader's new store joins first, which makes the vanished store the lone leader.
func (w *simWorld) loseInterimStore(leader, n *simNode) {
	w.kill(n, w.delay(50*ms))
	volume := &simVolume{simCopy: simCopy{member: n.member, disk: copyDisk(&n.disk)}, node: n, mounted: true}
	w.wipe(n, 0)
	w.await("the empty store did not get in sync", w.healthy)

	w.recovery.volume = volume
	w.noteStrike(n)
	w.wipe(n, untilHealed)
	w.noteStrike(leader)
	w.wipe(leader, 10*ms)
	w.noteDestruction()
	w.await("the leader's store did not join", func() bool { return memberOf(w.newest(), leader.number) == leader.member })
}

// replaceReceiver drains n, and then replaces a node that is to receive one of its replicas.
func (w *simWorld) replaceReceiver(n *simNode) {
	w.ask(shard.Intent{Kind: shard.DrainNode, Leaving: n.name})
	t := w.topology()
	receiver := w.nodes[shard.Moves(&t, w.newest().Views)[0].To]
	receiver.cramped, receiver.unwanted = true, true
	w.ask(shard.Intent{Kind: shard.ReplaceNode, Leaving: receiver.name, Name: "new"})
}

// stopOppositeNodes lets the ring heal without n, and then stops two nodes that are no neighbours. n returns at that
// moment, so a majority runs, and watchShards requires that all shards are served.
func (w *simWorld) stopOppositeNodes(n *simNode) {
	w.kill(n, untilHealed)
	w.await("the cluster did not heal", func() bool { return w.isHealed(n) })

	ring := w.topology().Ring
	w.strike(stopped, w.nodes[ring[0]])
	w.strike(stopped, w.nodes[ring[2]])
	w.bootNow(n)
	w.until(w.now + serveWithin)
}

// stopAtLastMove adds a node, and stops the one that loses its replica in the last move. Both new replicas become
// corrupt after the operation has finished.
func (w *simWorld) stopAtLastMove() {
	for w.failure == "" && w.newest().Topology.Revision == 0 {
		w.propose(shard.Plan(w.topology(), shard.Intent{Kind: shard.AddNode, Name: "new"}))
		w.until(w.now + 50*ms)
	}
	w.await("the moves did not end", func() bool { return len(shard.Moves(&w.newest().Topology, w.newest().Views)) == 0 })

	s := w.moving
	w.strike(stopped, w.nodes[w.moveIn(s, w.newest().Views[s].Epoch-1).view.Backup])
	w.await("the operation did not finish", func() bool { return w.topology().Operation.Kind == shard.NoOperation })
	w.corruptPair(s)
}

// A script that a change of the protocol has led astray would pass without testing anything.
func TestLastCopyScriptsReachTheirSituations(t *testing.T) {
	slowtest.Test(t, "it runs many scripts")
	for script, counter := range map[activity]string{
		resumesBesideCorrupt: formerCopyLeads,
		resumesAfterSalvage:  formerSetAside,
		resumesAfterPromote:  formerSetAside,
		cancelledThenCorrupt: formerCopyLeads,
		pausedWhileAsking:    answerExpires,
		witnessWhileAsking:   answerExpires,
		restartedCorrupt:     formerCopyLeads,
		stoppedAtLastMove:    formerCopyLeads,
		revivedBehindEmpty:   storeDisplaces,
	} {
		first := run{lastCopy, uint64(slices.Index(lastCopyScripts, script))}
		report := newReport().runSeeds(first, 4, uint64(len(lastCopyScripts)))
		if len(report.failures) > 0 || report.counters[counter] == 0 {
			t.Errorf("%s: got the failures %q, and %d times %q", script, report.failures, report.counters[counter], counter)
		}
	}
}
