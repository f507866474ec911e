package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
)

// This file judges a recovery by the simulated disks and the clients' responses:
//
//  1. A shard never continues with less than its best intact copy had.
//  2. The cluster becomes healthy, and then serves requests.
//  3. No loss exceeds what its dry run announced. The checks of all runs find one that was not announced at all.

const (
	healthWithin  = 10_000 * ms // after the last fault
	serveWithin   = 2500 * ms   // for a shard that needs no operator
	noticedWithin = 50 * ms     // until then, a node may count on a copy that a fault has destroyed
)

// simStake is what the checks have recorded about a shard.
type simStake struct {
	acks      []shard.Position // the acknowledged writes that have not been given up
	best      simWorth         // of the intact copies since the last fault that destroyed data
	announced *simDryRun       // set from an operator's acceptance of a loss until the shard serves again
	struckAt  int64            // when a fault last destroyed one of its copies
	dueSince  int64            // since when it has all that it needs to serve, but does not; otherwise 0
}

// simWorth is what a node's copy has.
type simWorth struct{ node, acks, users int }

// simDryRun is the copy with which a shard was said to continue.
type simDryRun struct {
	shard.KnownCopy
	node int
	void bool // a later fault has destroyed that copy
}

func (s *simShard) end() shard.Position {
	return shard.Position{Epoch: shard.EpochAt(s.history, s.last), LSN: s.last}
}

// worthOf measures a node's copy of shard s, as continued by the suffix of a witness, which may be nil.
func (w *simWorld) worthOf(node, s int, witness *simShard) simWorth {
	d := w.nodes[node].disk.shards[s]
	continues := witness != nil && d.last >= witness.suffix.Base && holds(witness.suffix.History, witness.suffix.End, d.end())

	worth := simWorth{node: node, users: len(usersOf(d.records))}
	for _, at := range w.recovery.shards[s].acks {
		if holds(d.history, d.last, at) || continues && witness.inSuffix(at) {
			worth.acks++
		}
	}

	return worth
}

// bestCopy returns the worth of the best intact copy of shard s on any machine that still exists, except one.
func (w *simWorld) bestCopy(s, except int) (best simWorth) {
	v := w.newest().Views[s]
	for node := range w.nodes {
		if node == except || w.copyOn(node, s) == nil || w.nodes[node].up && w.nodes[node].replicas[s].Log.Wiping > 0 {
			continue
		}

		var witness *simShard
		if node == v.Backup && shard.Witnessed(v) && w.recovery.shards[s].announced != nil {
			witness = w.copyOn(v.Witness.Node, s)
		}
		if worth := w.worthOf(node, s, witness); worth.acks > best.acks {
			best = worth
		}
	}

	return best
}

// noteStrike records that a node's copies are about to be destroyed.
func (w *simWorld) noteStrike(n *simNode) {
	for s, d := range n.disk.shards {
		if d.last+d.suffix.End > 0 {
			w.recovery.shards[s].struckAt = w.now
		}
	}
}

// noteDestruction records what a fault has left.
func (w *simWorld) noteDestruction() {
	for s := range w.recovery.shards {
		k := &w.recovery.shards[s]
		k.best = w.bestCopy(s, shard.NoNode)
		if k.announced != nil && w.copyOn(k.announced.node, s) == nil {
			k.announced.void = true
		}
	}
}

// announce records the dry run of a loss that the operator accepts. The other checks forget the shard's past.
func (w *simWorld) announce(s, node int, c shard.KnownCopy) {
	k := &w.recovery.shards[s]
	k.announced = &simDryRun{KnownCopy: c, node: node}
	if now := w.bestCopy(s, shard.NoNode); now.acks > k.best.acks {
		k.best = now
	}

	w.exempt(acceptedLoss)
	w.hadLoss[s] = true
	w.acked[s], w.ledgers[s] = 0, simLedger{}
	w.forgetOps(func(op *simOp) bool {
		op.forgotten = op.shard == s
		return op.forgotten
	})
}

func (op *simOp) isForgotten() bool {
	return op.forgotten || op.job != nil && op.job.write != nil && op.job.write.forgotten
}

func isForgottenCaller(caller shard.Caller) bool {
	if relay, ok := caller.(*simRelay); ok {
		caller = relay.attempt
	}
	attempt, ok := caller.(*simAttempt)

	return ok && attempt.op.isForgotten()
}

// isLost reports whether shard s has yet to serve again after an accepted loss.
func (w *simWorld) isLost(s int) bool {
	return w.recovery != nil && w.recovery.shards[s].announced != nil
}

// acceptedLosses returns the shards and epochs for which the operator has proposed a loss.
func (w *simWorld) acceptedLosses() []shard.Proposal {
	if w.recovery == nil {
		return nil
	}

	return w.recovery.accepted
}

// checkRecoveryStep checks a replica's step.
func (w *simWorld) checkRecoveryStep(n *simNode, e *replica.Event, before, r *replica.State, out []replica.Effect) {
	s, k := r.Shard, &w.recovery.shards[r.Shard]
	if k.announced != nil && r.View.Leader == n.number && w.serves(n, s) && !n.disk.shards[s].corrupt {
		w.checkLoss(n, s)
	}

	for i := range out {
		switch fx := &out[i]; {
		case fx.Kind == replica.Answer && shard.EpochAt(r.Log.History, fx.Reply.Record.LSN) == 0:
			// It shows no user, or a salvaged one, whose version is in no log of the shard.
		case fx.Kind == replica.Answer && fx.Reply.Record.Epoch > 0:
			k.acks = append(k.acks, shard.Position{Epoch: fx.Reply.Record.Epoch, LSN: fx.Reply.Record.LSN})
		case fx.Kind != replica.Drop && fx.Kind != replica.Wipe:
		case fx.Aside && n.disk.shards[s].corrupt: // its log says nothing of what it has, and its files stay
		case k.announced == nil && before.Log.Wiping == 0:
			own, other := w.worthOf(n.number, s, nil), w.bestCopy(s, n.number)
			if due := w.dueAt(n, e); own.acks > other.acks && due <= k.struckAt+noticedWithin {
				if k.struckAt < due { // a loss after the question breaks no promise
					w.exempt(unnoticedLoss)
				}
				v := w.newest().Views[s]
				bothCorrupt := w.nodes[v.Leader].disk.shards[s].corrupt && w.nodes[v.Backup].disk.shards[s].corrupt
				w.countRare(corruptAsFormerGoes, bothCorrupt && !shard.HasRole(v, n.number))
				k.best = other
			} else if own.acks > other.acks {
				w.fail("R74: node %d gives up its copy %+v of shard %d, but the best other one is %+v", n.number, own, s, other)
			}
		}
	}
}

// checkLoss checks the copy with which a shard continues after an accepted loss, and makes it the base of all checks.
func (w *simWorld) checkLoss(n *simNode, s int) {
	k, d := &w.recovery.shards[s], n.disk.shards[s]
	got, said := w.worthOf(n.number, s, nil), k.announced

	// A salvaged copy has no log, so only its users tell.
	worse, exceeds := got.acks < k.best.acks, !holds(d.history, d.last, said.At)
	if shard.IsSalvaged(d.history, d.last) {
		worse, exceeds = got.users < k.best.users, false
	}
	if shard.IsSalvaged(d.history, d.last) || d.end() == said.At {
		exceeds = got.users < int(said.Users)
	}

	switch {
	case worse:
		w.fail("R75: shard %d continues with the copy %+v, although %+v was intact", s, got, k.best)
	case exceeds && !said.void:
		w.fail("R75: shard %d continues with the copy %+v at %v, but the dry run announced %+v", s, got, d.end(), *said)
	}

	w.counters["recovery: a shard serves again after a loss"]++
	kept := slices.DeleteFunc(k.acks, func(at shard.Position) bool { return !holds(d.history, d.last, at) })
	*k = simStake{acks: kept, struckAt: k.struckAt}
	w.bases[s], w.ledgers[s] = simBase{lsn: d.last, salvaged: maps.Clone(d.records)}, simLedger{served: d.end()}
	w.unique.since = w.now
}

// works reports whether a node runs as a member, can write, and is in no partition.
func (w *simWorld) works(n *simNode) bool {
	return n.up && !n.paused && !n.disk.full && n.member == memberOf(w.newest(), n.number) &&
		!slices.Contains(w.cut[n.number], true)
}

// watchShards does the periodic work of the machines, and checks that no shard waits for an operator without cause.
func (w *simWorld) watchShards() {
	w.after(25*ms, w.watchShards)
	w.tendMachines(w.topology())
	for _, n := range w.nodes {
		if n.cramped && w.works(n) {
			w.yieldRoom(n)
		}
		w.reportRoom(n, n.cramped && w.seed%2 == 1)
	}

	majority := w.hasMajority(w.works)
	for s, v := range w.newest().Views {
		has := func(node int) bool { return w.works(w.nodes[node]) && w.copyOn(node, s) != nil }
		able := has(v.Leader) || v.InSync && has(v.Backup)
		if v.InSync && w.plan.aloneAfter > serveWithin && has(v.Leader) != has(v.Backup) { // it needs a witness (rule R50)
			able = slices.ContainsFunc(w.topology().Ring, func(node int) bool { return !shard.HasRole(v, node) && has(node) })
		}
		if shard.Witnessed(v) {
			able = able && (has(v.Witness.Node) || has(v.Backup) && !w.nodes[v.Backup].cramped)
		}
		able = able && !w.awaitsComparison(s, v)

		k := &w.recovery.shards[s]
		k.dueSince = shard.Since(k.dueSince, majority && able && !w.disturbed && !w.serves(w.nodes[v.Leader], s), w.now)
		if k.dueSince > 0 && w.now > k.dueSince+serveWithin+w.slowTime() {
			w.fail("shard %d is not served in the view %+v, although a majority and the nodes that it needs work", s, v)
		}
	}
}

// unhealthy returns what the operator is still waiting for, or "".
func (w *simWorld) unhealthy() string {
	for _, n := range w.nodes {
		if n.dead || !n.spare && (!w.works(n) || n.cramped) {
			return fmt.Sprintf("node %d does not work (lost %v, full %v, nearly full %v)", n.number, n.dead, n.disk.full,
				n.cramped)
		}
	}
	if w.newest().Topology.Operation.Kind != shard.NoOperation || !w.healthy() {
		return "an operation or a repair is running"
	}

	return ""
}

// awaitHealth runs until the cluster is healthy, and then requires that every shard accepts a write.
func (w *simWorld) awaitHealth() {
	end := w.now + healthWithin
	for w.until(w.now + 25*ms); w.failure == "" && w.unhealthy() != ""; w.until(w.now + 25*ms) {
		if w.now > end {
			w.fail("the advice does not lead to health: %s; %s", w.unhealthy(), cmp.Or(w.resized(), w.settled()))
		}
	}
	if w.failure != "" || w.hasUnique() { // probeValues writes then
		return
	}

	if w.plan.clocks.every > 0 { // a gateway that has just resumed must first learn the cluster's clock
		w.until(w.now + 500*ms)
	}

	w.plan.budget = 2 * latencyBudget // a takeover may just be ending
	var probes []*simOp
	for s := range w.plan.layout.Shards {
		op := &simOp{client: operatorClient, shard: s, invoked: w.now, floor: w.acked[s],
			change: shard.Change{Op: shard.Create, ID: "probe", Request: shard.RequestID{operatorClient, byte(s), 0, 1}}}
		w.ops, probes = append(w.ops, op), append(probes, op)
		w.attempt(op, w.gateways[0], w.gateways[0].views[s].Leader)
	}
	w.loadEnded = true
	for _, op := range probes {
		w.await("a healthy cluster accepted no write", func() bool { return op.respondedAt > 0 })
	}
}
