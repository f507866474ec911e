package sim

import (
	"slices"

	"tandem/shard/lease"
)

// fault is a kind of fault that a seed may draw.
type fault string

const (
	crash          fault = "crash"
	shortCrash     fault = "crash with a quick restart"
	pause          fault = "pause"
	justTooLong    fault = "pause just longer than a lease"
	isolate        fault = "cut off from both peers"
	cutPair        fault = "cut between two nodes"
	cutOneWay      fault = "one-way cut"
	cutGate        fault = "cut between a gateway and a node"
	breakLink      fault = "broken connection"
	slowLink       fault = "slow in one direction"
	stall          fault = "disk stall"
	fullDisk       fault = "full disk"
	purge          fault = "purged WAL"
	term           fault = "planned stop"
	wipe           fault = "wiped folder"
	rot            fault = "damaged data"
	logRot         fault = "damaged log"
	killAll        fault = "all nodes killed"
	standstill     fault = "all nodes stand still for a moment"
	sharedStall    fault = "all disks stall for a moment"
	awayStalls     fault = "all disks stall once a second while one node is away"
	noisyDisks     fault = "a neighbour keeps the shared disk busy, then a node is killed"
	slowDisk       fault = "every write of one disk is slow"
	slowData       fault = "a connection for data is slow, and pings are not"
	saturated      fault = "all CPUs are saturated"
	twoPauses      fault = "a brief pause, then a long one"
	hungReads      fault = "reads of files hang"
	failedReads    fault = "reads of files fail"
	slowReads      fault = "reads of files are slow on all nodes"
	heldLoop       fault = "a loop of replicas hangs"
	deaf           fault = "a node hears nobody"
	undialled      fault = "a node is dialled by nobody"
	unanswering    fault = "a node's answers are lost"
	unanswered     fault = "a node is answered by nobody"
	unasking       fault = "a node's questions are lost"
	pairUnanswered fault = "a node is not answered by another"
	pairUnasking   fault = "a node's questions to another are lost"
	oldStore       fault = "old copy of a folder"
	oldAll         fault = "old copy of a folder, with all nodes killed"
	oldVote        fault = "old copy of a folder, beside a node that has missed something"
)

var allFaults = []fault{crash, shortCrash, pause, justTooLong, isolate, cutPair, cutOneWay, cutGate, breakLink,
	slowLink, stall, fullDisk, purge, term, wipe, rot, logRot, killAll, standstill, sharedStall, oldStore, oldAll,
	oldVote}

// singleFaults are the faults of which any one must not make a request miss its budget. Nodes that share a machine or a
// disk stall together.
var singleFaults = []fault{crash, shortCrash, pause, justTooLong, isolate, cutPair, cutOneWay, cutGate, breakLink,
	stall, fullDisk, term, rot, standstill, sharedStall}

// readFaults are disk reads that hang, fail or are slow, and replica loops that hang.
var readFaults = []fault{hungReads, failedReads, slowReads, heldLoop}

// halfFaults are network faults in which a node's connections work in one direction only.
var halfFaults = []fault{deaf, undialled, unanswering, unanswered, unasking, pairUnanswered, pairUnasking}

// aim is a protocol step at which faults are injected deliberately, because random timing rarely hits it.
type aim string

const (
	flipped   aim = "a leader requires acks again"
	wished    aim = "a backup is to be in sync"
	drained   aim = "a leadership is handed over"
	feeding   aim = "a backup is fed from the WAL"
	snapshots aim = "a backup is fed a snapshot"
	filling   aim = "a snapshot is being stored"
	proposing aim = "a view is proposed"
	restarted aim = "a node has started"
	leaving   aim = "a node says good-bye"
)

var allAims = []aim{flipped, wished, drained, feeding, snapshots, filling, proposing, restarted, leaving}

// chaos injects faults at random intervals until the load ends.
func (w *simWorld) chaos() {
	if w.calm {
		return
	}
	if w.chance(20) {
		w.backUp(w.nodes[w.rng.IntN(len(w.nodes))])
	}
	w.strikeAnywhere("")
	if w.chance(15) {
		w.strikeAnywhere(", right after another")
	}
	w.after(w.delay(w.plan.every), w.chaos)
}

func (w *simWorld) strikeAnywhere(when string) {
	n := w.rng.IntN(len(w.nodes))
	w.strike(w.plan.faults[w.rng.IntN(len(w.plan.faults))], n, (n+1+w.rng.IntN(len(w.nodes)-1))%len(w.nodes), when)
}

// moment is called at protocol step a. If the plan targets that step, it may inject a fault into one of the two nodes
// shortly afterwards.
func (w *simWorld) moment(a aim, n, peer int) {
	if w.calm || len(w.plan.faults) == 0 || !slices.Contains(w.plan.aims, a) || !w.chance(35) {
		return
	}
	if w.chance(50) {
		n, peer = peer, n
	}
	f, late := w.plan.faults[w.rng.IntN(len(w.plan.faults))], w.delay(2*ms)
	if w.chance(50) {
		late = w.delay(20 * ms)
	}
	w.after(late, func() {
		if !w.calm {
			w.strike(f, n, peer, ", just when "+string(a))
		}
	})
}

// strikeOnce injects the fault of a single-fault run as soon as the cluster is healthy.
func (w *simWorld) strikeOnce() {
	if !w.quiet() {
		w.after(10*ms, w.strikeOnce)
		return
	}
	w.struck = w.now
	w.strikeAnywhere("")
}

// stallWhileAway stops a node, and stalls all disks once a second until some time after it has restarted. No stall
// begins during the takeover, since the two together would delay requests for too long. In half of the runs the stop is
// preceded by stalls of all disks and then of other's disk alone. Requests that began before the stop may miss their
// budget.
func (w *simWorld) stallWhileAway(n, other *simNode) {
	goes, down := w.kill, 2000*ms+w.delay(1500*ms)
	if w.chance(50) {
		goes = w.term
	}
	var leave func()
	leave = func() {
		if !w.quiet() {
			w.after(5*ms, leave)
			return
		}
		w.stalled = w.now + w.plan.budget - tryFor
		goes(n, down)
		for i := range int64(4) {
			w.after((400+1000*i)*ms+w.delay(200*ms), func() { w.stallAll(60*ms + w.delay(140*ms)) })
		}
	}
	if w.chance(50) {
		leave()
		return
	}
	for i := range int64(3) {
		w.after(1+400*i*ms, func() { w.stallAll(90*ms + w.delay(20*ms)) })
	}
	lasts := 75*ms + w.delay(25*ms)
	w.after(1500*ms, func() { other.disk.hungUntil = w.now + lasts })
	w.after(1500*ms+lasts+w.delay(20*ms), leave)
}

func (w *simWorld) stallAll(lasts int64) {
	until := w.now + lasts
	for _, m := range w.nodes {
		m.disk.hungUntil = until
	}
	w.stalled = max(w.stalled, until)
	w.note("all disks stall until %.3f ms", float64(until)/float64(ms))
}

// quiet reports whether the cluster is healthy: every replica is in sync in the latest view, and every store is a
// member.
func (w *simWorld) quiet() bool {
	for _, n := range w.nodes {
		if !n.up || n.paused || n.leaving || n.disk.full {
			return false
		}
		for _, p := range n.sessions {
			if p != nil && slices.ContainsFunc(p.Shares, func(s lease.Share) bool { return s.Proposed.Epoch > 0 }) {
				return false
			}
		}
		for s, r := range n.replicas {
			if r != nil && (!r.Known || !r.View.InSync || r.Damage.Reason != "" || n.disk.shards[s].rotten ||
				r.View.Leader != n.number && !r.Backing.Compared || r.View != w.nodes[w.peerOf(n, s)].replicas[s].View ||
				n.service.State.Members[n.number] != n.member) {
				return false
			}
		}
	}
	return true
}

// halve makes connections work in one direction only: all those of n, or the ones that n dialled to a. A connection
// that loses one direction soon loses the other too, because a sender stops when its data is not acknowledged.
func (w *simWorld) halve(f fault, n, a *simNode, lasts int64) {
	for i := range w.cut {
		gate := i >= len(w.nodes)
		w.cut[i][n.number] = f == deaf || f == undialled && gate
		w.cut[n.number][i] = f == unanswering && gate
	}
	full, at := w.delay(150*ms), w.now
	for i := range w.nodes {
		dials, accepts := &w.drops[n.number][i], &w.drops[i][n.number]
		switch {
		case f == undialled:
			*accepts = [2]bool{true, true}
		case f == unanswering:
			accepts[1] = true
		case f == unanswered || f == pairUnanswered && i == a.number:
			dials[1] = true
		case f == unasking || f == pairUnasking && i == a.number:
			dials[0] = true
		}
	}
	if !w.plan.single || !slices.Contains([]fault{pairUnanswered, pairUnasking}, f) && w.chance(50) {
		lasts = max(lasts, 700*ms) // kill the node once its neighbours have had time to take over
		w.after(300*ms+w.delay(300*ms), func() {
			if w.halved == at {
				w.kill(n, lasts)
			}
		})
	}
	w.halved = at
	w.after(full, func() {
		for i := range w.drops {
			for j, lost := range w.drops[i] {
				if w.halved == at && lost != [2]bool{} {
					w.drops[i][j] = [2]bool{true, true}
				}
			}
		}
	})
	w.after(lasts, w.mend)
}

// strike injects a fault into a node, or between it and another node. The fault ends by itself.
func (w *simWorld) strike(f fault, number, other int, when string) {
	n, a := w.nodes[number], w.nodes[other]
	lasts := w.delay(80 * ms)
	switch chance := w.rng.IntN(100); {
	case chance < 30 || w.plan.single:
		lasts = w.delay(700 * ms)
	case chance < 35:
		lasts = w.delay(2000 * ms)
	}
	if f == wipe && !w.quiet() || w.frail() {
		return // the only complete copy could be lost
	}
	w.seen["fault: "+string(f)+when]++
	w.note("FAULT %s: node %d (and %d), for %.1f ms", f, n.number, a.number, float64(lasts)/float64(ms))
	switch f {
	case crash, shortCrash:
		if f == shortCrash {
			lasts = w.delay(20 * ms)
		}
		w.kill(n, lasts)
	case killAll:
		for _, m := range w.nodes {
			w.kill(m, w.delay(lasts))
		}
	case pause:
		w.pause(n, lasts)
	case standstill:
		for _, m := range w.nodes {
			w.pause(m, 40*ms+w.delay(60*ms))
		}
	case sharedStall:
		until := w.now + 60*ms + w.delay(60*ms)
		for _, m := range w.nodes {
			m.disk.hungUntil = until
		}
	case awayStalls:
		w.stallWhileAway(n, a)
	case justTooLong:
		w.pause(n, 95*ms+w.delay(60*ms))
	case isolate:
		for _, m := range w.nodes {
			w.cut[n.number][m.number], w.cut[m.number][n.number] = true, true
		}
		w.after(lasts, w.mend)
	case cutPair:
		w.cut[n.number][a.number], w.cut[a.number][n.number] = true, true
		w.after(lasts, w.mend)
	case cutOneWay:
		w.cut[n.number][a.number] = true
		w.after(lasts, w.mend)
	case deaf, undialled, unanswering, unanswered, unasking, pairUnanswered, pairUnasking:
		w.halve(f, n, a, lasts)
	case cutGate:
		g := len(w.nodes) + w.rng.IntN(len(w.gates))
		w.cut[g][n.number], w.cut[n.number][g] = true, true
		w.after(lasts, w.mend)
	case breakLink:
		for _, s := range [...]*simStream{n.links[a.number], n.controls[a.number]} {
			if s != nil && w.chance(70) { // breaks one, both or neither
				w.sever(s)
			}
		}
	case slowLink:
		w.slow[number][other] = 20*ms + w.delay(100*ms)
		w.after(lasts, func() { w.slow[number][other] = 0 })
	case stall:
		n.disk.slow = 300 * ms
		if w.plan.single {
			n.disk.hungUntil = w.now + lasts
		}
		w.after(lasts, func() { n.disk.slow = w.plan.slow[number] })
	case noisyDisks:
		w.makeNoise(n)
	case saturated:
		w.saturate()
	case twoPauses:
		w.pauseTwice(n, lasts)
	case slowDisk:
		w.slowDown(n)
	case slowData:
		w.delayData(n)
	case fullDisk:
		w.fill(n, lasts)
	case heldLoop:
		if w.now >= n.held[1] {
			n.held[0] = w.now
		}
		n.held[1] = max(n.held[1], w.now+lasts)
	case hungReads, failedReads, slowReads:
		w.spoilReads(f, n, lasts)
	case purge:
		for _, s := range n.disk.shards {
			s.purged = len(s.wal)
		}
	case term:
		w.term(n, lasts)
	case wipe:
		w.wipe(n, lasts)
	case rot:
		w.rot(n)
	case logRot:
		w.damageLog(n, lasts)
	case oldStore, oldAll, oldVote:
		w.restore(f, n, a, lasts)
	}
}
