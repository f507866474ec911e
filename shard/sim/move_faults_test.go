package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// This file injects faults during the move of a replica, in situations that random faults hardly ever produce.

const (
	unheardBackup fault = "a leaving node is cut off from Raft's leader, then dropped as a backup"
	leftoverCopy  fault = "a learner has a copy with a write that its leader never stored"
	lostJoiner    fault = "a node is lost for good, and then the node that replaces it"
	unheardNode   fault = "a node restarts, and its Raft leader never gets its messages"
)

// aimedFaults are the faults for runs that inject only one kind of fault, mostly timed to hit a step of a move.
var aimedFaults = []fault{shortCrash, killAll, wipe, isolate, cutPair, breakLink, fullDisk, corruptData, corruptWAL,
	unheardBackup, unheardBackup, leftoverCopy, lostJoiner, lostJoiner, unheardNode}

// goneAfter is views.Timing.Gone and Stalled in runs that change their nodes.
const goneAfter = 300 * ms

// dropUnheardBackup makes the planner replace a leaving backup that still has a lease (rule R37). The backup does
// not learn of its replacement, because it is cut off from the Raft leader. observer is any node that knows that
// leader.
func (w *simWorld) dropUnheardBackup(observer *simNode) {
	node := shard.SlotWith(w.newest().Topology.Slots, shard.SlotLeaving)
	lead := shard.NodeOf(observer.service.Lead)
	if node < 0 || lead < 0 || node == lead {
		return
	}

	w.cut[node][lead], w.cut[lead][node] = true, true
	w.noFaultsUntil = w.now + 2*goneAfter
	w.after(2*goneAfter, w.endPartitions)

	w.after(goneAfter+20*ms, func() {
		for s, v := range w.newest().Views {
			if n := w.nodes[v.Leader]; v.Backup == node && v.InSync && v.Leader != lead {
				w.moving = s
				w.on(n, 1, func() {
					w.stepSession(n, lease.Holder(n.sessions, s), &lease.Event{Kind: lease.NoticeGiven, Shard: s,
						Epoch: v.Epoch, Notice: shard.BackupTimedOut})
				})
			}
		}
	})
}

// loseJoiner kills the node that is replacing a lost one, once every running node knows that it votes. The other nodes
// must then still be a majority (rule R63). It waits until the joining node leads no shard without a backup.
func (w *simWorld) loseJoiner() {
	state := w.newest()
	joining := shard.SlotWith(state.Topology.Slots, shard.SlotJoining)
	leaverIsDead := func(n *simNode) bool {
		return n.dead && shard.SlotAt(state.Topology.Slots, n.number).Status == shard.SlotLeaving
	}
	unsettled := func(n *simNode) bool {
		return n.dead && !leaverIsDead(n) || !n.spare && (!n.up || memberOf(state, n.number) != n.member ||
			n.service.State.Index != state.Index || len(n.service.Conf.VotersOutgoing) > 0)
	}

	switch {
	case w.loadEnded:
	case joining < 0 || w.nodes[joining].spare || !slices.ContainsFunc(w.nodes, leaverIsDead) ||
		slices.ContainsFunc(w.nodes, unsettled) || shard.UnderReplicated(state.Views, joining) > 0:
		w.after(w.delay(150*ms), w.loseJoiner)
	default:
		w.tracef("the joining node %d is lost", joining)
		w.counters["resize: a joining node is lost while another is dead"]++
		n := w.nodes[joining]
		w.kill(n, 0)
		n.spare, n.dead = true, true
	}
}

// isUnheard reports whether the fault unheardNode swallows a Raft message. Only an election ends it (rule R62).
func isUnheard(from, to *simNode) bool {
	return to.service.Lead == to.member && to.service.Term == from.unheardIn
}

// leaveCopy restarts a node that was just named the learner of shard s, with a log that is not a prefix of the
// leader's. In a real cluster, a former backup can have such a log if it was down ever since it was replaced.
func (w *simWorld) leaveCopy(n *simNode, s int, epoch uint64) {
	if !slices.Contains(w.plan.faults, leftoverCopy) || w.loadEnded || !w.chance(50) {
		return
	}

	w.on(n, 0, func() {
		if w.moveIn(s, epoch).compared || w.newest().Views[s].Epoch != epoch || n.disk.writing {
			return
		}
		w.counters["resize: a learner has a leftover copy"]++

		stray := shard.Entry{LSN: 1, ID: "stray", Result: shard.Created, Request: shard.RequestID{3: 2}}
		empty := replica.Drop
		if n.disk.shards[s].suffix.Named > 0 { // this fault must not also erase what the learner stores as the witness
			empty = replica.Wipe
			w.countRare(leftoverOnWitness, shard.IsWitness(w.newest().Views[s], n.number))
		}
		parts := []simPart{{shard: s, effect: replica.Effect{Kind: empty}},
			{shard: s, effect: replica.Effect{Kind: replica.Persist, Entries: []shard.Entry{stray}}}}
		for i := range parts {
			n.disk.apply(w, n, &parts[i])
			w.appendBatch(n, parts[i:i+1])
		}
		w.kill(n, w.delay(20*ms))
	})
}

// repeatCutovers delivers very late copies of a shard's earlier cutover proposals, just when it has a learner again.
func (w *simWorld) repeatCutovers(n *simNode, s int, epoch uint64) {
	for _, m := range w.moves {
		if w.plan.lateStates == 0 || m.shard != s || !m.proposed || m.view.Epoch >= epoch {
			continue
		}

		cutover := shard.View{Epoch: m.view.Epoch + 1, Leader: m.view.Leader, Backup: m.learner, InSync: true}
		w.on(n, 1, func() {
			w.stepService(n, &views.Event{Kind: views.ProposalAsked,
				Proposals: []shard.Proposal{{Shard: s, Epoch: m.view.Epoch, View: cutover}}})
		})
	}
}

// holdsNotice reports whether a LearnerDrained notice is delayed until the node's next drain, and saves it if so. It
// picks one drain in eight, and delays all its notices. That drain is then cancelled, and the next drain gets an
// outdated notice.
func (w *simWorld) holdsNotice(n *simNode, e *lease.Event) bool {
	if e.Notice != shard.LearnerDrained || w.plan.lateStates == 0 || e.About%8 != 0 {
		return false
	}

	n.heldNotice = e
	return true
}

// releaseNotice delivers the notice that holdsNotice kept, if there is one.
func (w *simWorld) releaseNotice(n *simNode) {
	if e := n.heldNotice; e != nil {
		w.counters["resize: the notice of an earlier drain arrives"]++
		w.on(n, 0, func() { w.stepSession(n, lease.Holder(n.sessions, e.Shard), e) })
	}
	n.heldNotice = nil
}
