package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
)

// fault is a kind of fault that the simulator can inject. Its value is the name used in reports and by -sim.fault.
type fault string

const (
	crash             fault = "crash"
	shortCrash        fault = "crash with a quick restart"
	pause             fault = "pause"
	justTooLong       fault = "pause slightly longer than a lease"
	isolate           fault = "node partitioned from all other nodes"
	cutPair           fault = "partition between two nodes"
	cutOneWay         fault = "one-way partition between two nodes"
	cutGateway        fault = "partition between a gateway and a node"
	breakLink         fault = "broken connection"
	resetLinks        fault = "the connections to a node are reset"
	falseRefusal      fault = "a node that runs refuses connections"
	slowLink          fault = "slow network in one direction"
	stall             fault = "disk stall"
	fullDisk          fault = "full disk"
	purge             fault = "purged WAL"
	gracefulStop      fault = "graceful stop"
	wipe              fault = "wiped data directory"
	corruptData       fault = "corrupt data"
	corruptWAL        fault = "corrupt WAL"
	killAll           fault = "all nodes killed"
	pauseAll          fault = "all nodes pause briefly"
	sharedStall       fault = "all disks stall briefly"
	awayStalls        fault = "all disks stall once a second while one node is down"
	noisyDisks        fault = "another workload keeps the shared disk busy, then a node is killed"
	slowDisk          fault = "every write to one disk is slow"
	slowData          fault = "slow data connection with fast pings"
	saturated         fault = "all CPUs are saturated"
	noisyNeighbour    fault = "a noisy neighbour delays leases beyond their end, and a node stops and returns"
	twoPauses         fault = "a brief pause, then a long one"
	hungReads         fault = "file reads hang"
	failedReads       fault = "file reads fail"
	slowReads         fault = "file reads are slow on all nodes"
	hungLoop          fault = "a replica loop hangs"
	noInbound         fault = "a node receives nothing"
	noIncomingConns   fault = "a node's incoming connections fail"
	responsesFromLost fault = "responses from a node are lost"
	responsesToLost   fault = "responses to a node are lost"
	requestsLost      fault = "requests from a node are lost"
	pairResponsesLost fault = "responses to a node from one peer are lost"
	pairRequestsLost  fault = "requests from a node to one peer are lost"
	staleCopy         fault = "stale copy of a data directory"
	staleCopyKillAll  fault = "stale copy of a data directory, with all nodes killed"
	staleCopyVote     fault = "stale copy of a data directory, while another node has missed Raft entries"
)

var allFaults = []fault{crash, shortCrash, pause, justTooLong, isolate, cutPair, cutOneWay, cutGateway, breakLink,
	slowLink, stall, fullDisk, purge, gracefulStop, wipe, corruptData, corruptWAL, killAll, pauseAll, sharedStall,
	staleCopy, staleCopyKillAll, staleCopyVote}

// singleFaults are the faults that, on their own, must not make any request miss its latency budget. Pauses and stalls
// of the whole cluster are included, because nodes that share a machine or a disk stall together.
var singleFaults = []fault{crash, shortCrash, pause, justTooLong, isolate, cutPair, cutOneWay, cutGateway, breakLink,
	stall, fullDisk, gracefulStop, corruptData, pauseAll, sharedStall}

// readFaults are disk reads that hang, fail or are slow, and replica loops that hang.
var readFaults = []fault{hungReads, failedReads, slowReads, hungLoop}

// oneWayFaults are network faults in which a node's connections work in one direction only.
var oneWayFaults = []fault{noInbound, noIncomingConns, responsesFromLost, responsesToLost, requestsLost,
	pairResponsesLost, pairRequestsLost}

// trigger is a protocol step at which faults are injected deliberately, because random timing rarely hits it.
type trigger string

const (
	barrierSet      trigger = "a leader starts to require its backup's acks again"
	caughtUp        trigger = "a backup has caught up"
	drained         trigger = "a leader has drained its writes for a handover"
	catchingUp      trigger = "a backup is catching up from the WAL"
	snapshotQueued  trigger = "a backup is about to get a snapshot"
	storingSnapshot trigger = "a snapshot is being stored"
	proposing       trigger = "a view is proposed"
	restarted       trigger = "a node has started"
	leaving         trigger = "a node sends its goodbye"
)

var allTriggers = []trigger{barrierSet, caughtUp, drained, catchingUp, snapshotQueued, storingSnapshot,
	proposing, restarted, leaving}

// chaos injects faults at random intervals until the load ends.
func (w *simWorld) chaos() {
	if w.loadEnded {
		return
	}
	if w.chance(20) {
		w.backUp(w.nodes[w.rng.IntN(len(w.nodes))])
	}
	w.injectRandom("")
	if w.chance(15) {
		w.injectRandom(", right after another")
	}
	w.after(w.delay(w.plan.every), w.chaos)
}

func (w *simWorld) injectRandom(when string) {
	n := w.rng.IntN(len(w.nodes))
	for w.nodes[n].spare {
		n = w.rng.IntN(len(w.nodes))
	}
	w.inject(w.plan.faults[w.rng.IntN(len(w.plan.faults))], n, (n+1+w.rng.IntN(len(w.nodes)-1))%len(w.nodes), when)
}

// atTrigger is called when the protocol reaches step a between nodes n and peer. If the plan targets that step, a fault
// may be injected into one of the two nodes shortly afterwards.
func (w *simWorld) atTrigger(a trigger, n, peer int) {
	if w.recovery != nil && w.chance(35) {
		w.recovery.triggered = true
	}
	if w.loadEnded || len(w.plan.faults) == 0 || !slices.Contains(w.plan.triggers, a) || !w.chance(35) {
		return
	}
	if w.plan.single {
		if w.injectedAt > 0 {
			return
		}
		w.triggeredAt = w.now
		if w.injectedAt = w.now; w.chance(30) { // aim at the Raft leader, which may be a third node
			peer = shard.NodeOf(w.nodes[n].service.Lead)
		}
	}
	if n == peer || peer < 0 {
		peer = (n + 1) % len(w.nodes)
	}
	if w.chance(50) {
		n, peer = peer, n
	}
	f, late := w.plan.faults[w.rng.IntN(len(w.plan.faults))], w.delay(2*ms)
	if w.chance(50) {
		late = w.delay(20 * ms)
	}
	w.after(late, func() {
		if w.plan.single {
			w.injectedAt = w.now
		}
		if !w.loadEnded {
			w.inject(f, n, peer, ", just when "+string(a))
		}
	})
}

// injectOnce injects the fault of a single-fault run as soon as the cluster is healthy.
func (w *simWorld) injectOnce() {
	if w.injectedAt > 0 {
		return
	}
	if !w.healthy() {
		w.after(10*ms, w.injectOnce)
		return
	}
	w.injectedAt = w.now
	w.injectRandom("")
}

// stallWhileAway stops node n, and stalls all disks once a second until some time after n has restarted. No stall
// begins during the takeover, since the two together would delay requests for too long.
//
// In half of the runs there are stalls before the stop too: first of all disks, then only of the disk of the node
// other. Requests that began before the stop are allowed to miss their latency budget.
func (w *simWorld) stallWhileAway(n, other *simNode) {
	stop, down := w.kill, 2000*ms+w.delay(1500*ms)
	if w.chance(50) {
		stop = w.stopGracefully
	}
	var leave func()
	leave = func() {
		if !w.healthy() {
			w.after(5*ms, leave)
			return
		}
		w.stalled = w.now + latencyBudget - attemptTimeout
		stop(n, down)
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
	w.tracef("all disks stall until %.3f ms", float64(until)/float64(ms))
}

// healthy reports whether the cluster is healthy: every node is running, every replica is in sync in the latest view,
// and every node's store is a member of the cluster.
func (w *simWorld) healthy() bool {
	for _, n := range w.nodes {
		if n.spare && !n.dead {
			continue
		}
		if !n.up || n.paused || n.leaving || n.disk.full {
			return false
		}
		for _, p := range n.sessions {
			if p != nil && slices.ContainsFunc(p.Shares, func(s lease.Share) bool { return s.Proposed.Epoch > 0 }) {
				return false
			}
		}
		for s, r := range n.replicas {
			if r == nil {
				continue
			}
			if !r.Known || r.Damage.Reason != "" || n.disk.shards[s].corrupt || memberOf(&n.service.State, n.number) != n.member {
				return false
			}

			other := w.nodes[w.peerOf(n, s)].replicas[s]
			unverified := r.Standing == replica.Unverified || r.Standing == replica.Doubtful
			if replica.HasRole(r) && r.Standing != replica.Learning && (!r.View.InSync || r.View.Leader != n.number && unverified ||
				other == nil || r.View != other.View || w.plan.movable && r.View != w.newest().Views[s]) {
				return false
			}
		}
	}
	return true
}

// injectOneWay makes connections work in one direction only: all those of n, or the ones that n dialled to a. A
// connection that loses one direction soon loses the other too, because a sender stops when its data is not
// acknowledged.
func (w *simWorld) injectOneWay(f fault, n, a *simNode, lasts int64) {
	for i := range w.cut {
		gate := i >= len(w.nodes)
		w.cut[i][n.number] = f == noInbound || f == noIncomingConns && gate
		w.cut[n.number][i] = f == responsesFromLost && gate
	}
	full, at := w.delay(150*ms), w.now
	for i := range w.nodes {
		dials, accepts := &w.drops[n.number][i], &w.drops[i][n.number]
		switch {
		case f == noIncomingConns:
			*accepts = [2]bool{true, true}
		case f == responsesFromLost:
			accepts[1] = true
		case f == responsesToLost || f == pairResponsesLost && i == a.number:
			dials[1] = true
		case f == requestsLost || f == pairRequestsLost && i == a.number:
			dials[0] = true
		}
	}
	if !w.plan.single || !slices.Contains([]fault{pairResponsesLost, pairRequestsLost}, f) && w.chance(50) {
		lasts = max(lasts, 700*ms) // kill the node once its neighbours have had time to take over
		w.after(300*ms+w.delay(300*ms), func() {
			if w.oneWaySince == at {
				w.kill(n, lasts)
			}
		})
	}
	w.oneWaySince = at
	w.after(full, func() {
		for i := range w.drops {
			for j, lost := range w.drops[i] {
				if w.oneWaySince == at && lost != [2]bool{} {
					w.drops[i][j] = [2]bool{true, true}
				}
			}
		}
	})
	w.after(lasts, w.endPartitions)
}

// inject injects a fault into a node, or between it and another node. The fault ends by itself.
func (w *simWorld) inject(f fault, number, other int, when string) {
	n, a := w.nodes[number], w.nodes[other]
	lasts := w.delay(80 * ms)
	switch chance := w.rng.IntN(100); {
	case chance < 30 || w.plan.single:
		lasts = w.delay(700 * ms)
	case chance < 35:
		lasts = w.delay(2000 * ms)
	}
	if f == wipe && !w.healthy() || w.atFaultLimit() || !w.tolerates(f, n) {
		return // another fault now could destroy the only complete copy of a shard
	}
	w.counters["fault: "+string(f)+when]++
	w.tracef("FAULT %s: node %d (and %d), for %.1f ms", f, n.number, a.number, float64(lasts)/float64(ms))
	switch f {
	case crash, shortCrash:
		if f == shortCrash {
			lasts = w.delay(20 * ms)
		}
		w.kill(n, lasts)
	case lostNode:
		w.lose(n)
	case lostJoiner:
		w.lose(n)
		w.loseJoiner()
	case unheardNode:
		n.unheardIn = n.service.Term
		w.kill(n, lasts)
	case unheardBackup:
		w.dropUnheardBackup(n)
	case stallThenDeath, lostLeaderDisk, witnessCrash, witnessedCrash, witnessFull, witnessWiped:
		w.injectWitnessFault(f, n, lasts)
	case killAll:
		for _, m := range w.nodes {
			w.kill(m, w.delay(lasts))
		}
	case pause:
		drawOne(w.clocks, w.pause, w.pauseMachine)(n, lasts)
	case pauseAll:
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
		drawOne(w.clocks, w.pause, w.pauseMachine)(n, 95*ms+w.delay(60*ms))
	case isolate:
		for _, m := range w.nodes {
			w.cut[n.number][m.number], w.cut[m.number][n.number] = true, true
		}
		w.after(lasts, w.endPartitions)
	case cutPair:
		w.cut[n.number][a.number], w.cut[a.number][n.number] = true, true
		w.after(lasts, w.endPartitions)
	case cutOneWay:
		w.cut[n.number][a.number] = true
		w.after(lasts, w.endPartitions)
	case noInbound, noIncomingConns, responsesFromLost, responsesToLost, requestsLost,
		pairResponsesLost, pairRequestsLost:
		w.injectOneWay(f, n, a, lasts)
	case cutGateway:
		g := len(w.nodes) + w.rng.IntN(len(w.gateways))
		w.cut[g][n.number], w.cut[n.number][g] = true, true
		w.after(lasts, w.endPartitions)
	case breakLink:
		for _, s := range [...]*simStream{n.links[a.number], n.controls[a.number]} {
			if s != nil && w.chance(70) { // so that one connection breaks, or both, or neither
				w.disconnect(s)
			}
		}
	case resetLinks:
		w.keepResetting(n)
	case falseRefusal:
		w.resetAll(n, true)
	case slowLink:
		w.slow[number][other] = 20*ms + w.delay(100*ms)
		w.after(lasts, func() { w.slow[number][other] = 0 })
	case stall:
		n.disk.slow, n.stalled = 300*ms, true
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
		w.fillDisk(n, lasts)
	case hungLoop:
		if w.now >= n.held[1] {
			n.held[0] = w.now
		}
		n.held[1] = max(n.held[1], w.now+lasts)
	case hungReads, failedReads, slowReads:
		w.injectReadFault(f, n, lasts)
	case purge:
		for _, s := range n.disk.shards {
			s.purged = len(s.wal)
		}
	case gracefulStop:
		w.stopGracefully(n, lasts)
	case wipe:
		w.wipe(n, lasts)
	case corruptData:
		w.corruptReplica(n)
	case corruptWAL:
		w.corruptLog(n, lasts)
	case staleCopy, staleCopyKillAll, staleCopyVote:
		w.restore(f, n, a, lasts)
	}
}
