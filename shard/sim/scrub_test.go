package sim

import (
	"maps"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
)

// planStorage reserves some seeds for scrubs, corrupted snapshots, diverged replicas and very long outages.
func planStorage(seed uint64, p plan) plan {
	switch seed % 64 {
	case 16, 34:
		p.scrubs = true
	case 52:
		p.scrubs, p.shortLog, p.altered = true, true, 30
		p.faults, p.triggers, p.unequal = []fault{crash, pause, wipe}, nil, false
		p.every, p.length, p.reads = 700*ms, 3000*ms, 0.2
	case 46:
		p.scrubs, p.shortLog, p.diverges = true, true, true
		p.faults, p.triggers, p.unequal = nil, nil, false
		p.reads, p.stuck = 0.2, ms
	case 60:
		p.outage = shard.RememberFor + 1000*ms
		p.faults, p.triggers, p.unequal = nil, nil, false
		p.reads, p.budget, p.lostResponses = 0.1, p.outage+2000*ms, 0
		p.duplicates = 0 // with duplicates, a client could wait its whole long budget for a final rejection
	}

	return p
}

// scrub starts a scrub round on every leader at random intervals.
func (w *simWorld) scrub() {
	for _, n := range w.nodes {
		for s, r := range n.replicas {
			if r == nil || !n.up || !replica.CanScrub(r) || replica.Scrubbing(r) {
				continue
			}

			phase := replica.ScrubStart
			if r.Scrub.Counted != r.View.Epoch {
				phase = replica.ScrubCount
			}
			w.on(n, w.delay(ms), func() { w.step(n, &replica.Event{Kind: replica.ScrubDue, Shard: s, Phase: phase}) })
		}
	}

	if !w.loadEnded {
		w.after(w.delay(40*ms), w.scrub)
	}
}

func (w *simWorld) sendScrub(n *simNode, s int, fx *replica.Effect) {
	e := replica.Event{Kind: replica.ScrubCame, Shard: s, Phase: fx.Phase, Epoch: fx.Epoch, LSN: fx.LSN, Digest: fx.Digest,
		Reason: fx.Reply.Reason}
	if stream, ok := fx.Caller.(*simStream); ok {
		w.toLeader(stream, e)
		return
	}

	w.toBackup(n, fx.To, fx.Stream, e)
}

// scanShard computes the digest of RocksDB's current contents plus the recent writes, and reports it after a delay.
func (w *simWorld) scanShard(n *simNode, s int, fx *replica.Effect) {
	replaced, recent := replica.Overlaid(fx.Entries)
	users := slices.DeleteFunc(slices.Collect(maps.Values(n.tables[s].records)),
		func(u shard.Record) bool { return replaced[u.ID] })

	e := &replica.Event{Kind: replica.ShardScanned, Shard: s, Phase: replica.ScrubResult, Epoch: fx.Epoch, LSN: fx.LSN,
		Digest: shard.DigestOf(append(users, recent...))}
	if n.disk.shards[s].corrupt {
		e.Phase = replica.ScrubFailed
	}
	w.counters["scrub: a replica is scanned"]++

	w.on(n, w.delay(20*ms), func() {
		w.detectCorruption(n, s)
		w.step(n, e)
	})
}

// alter sometimes drops or modifies a snapshot chunk after the leader has read it.
func (w *simWorld) alter(chunk []shard.Record) []shard.Record {
	if w.plan.altered == 0 || w.loadEnded || !w.chance(w.plan.altered) {
		return chunk
	}

	w.counters["repair: a snapshot chunk is dropped or modified"]++
	if w.chance(50) {
		return nil
	}
	changed := chunk[0]
	changed.Group++

	return []shard.Record{changed}
}

// plantUser adds a user that is in no log to one replica of shard 0, as if the other had been rebuilt without it.
func (w *simWorld) plantUser(n *simNode, id string) {
	n.disk.shards[0].records[id] = shard.Record{ID: id}
	n.tables[0].records[id] = shard.Record{ID: id}
	n.users[0]++
}

// plantedAlike reports whether a planted user is on both replicas of shard 0, or on neither.
func (w *simWorld) plantedAlike(id string) bool {
	_, first := w.nodes[0].disk.shards[0].records[id]
	_, second := w.nodes[1].disk.shards[0].records[id]

	return first == second
}

// holdsSnapshot reports whether a dispute, on either replica, holds up the snapshot that a leader's backup needs.
func holdsSnapshot(r *replica.State) bool {
	return r.Repair.Blocked && r.Scrub.Dispute != "" || r.Repair.Postponed == replica.Disputed
}

// diverge makes the replicas of shard 0 differ. It checks that the difference is detected, and that a user present on
// only one replica survives a fault that would otherwise overwrite that replica (rule R28).
func (w *simWorld) diverge() {
	const overwritten = "a replica of shard 0 was overwritten although it was known to differ from the other"

	w.until(w.now + 100*ms)
	for w.failure == "" && min(w.nodes[0].disk.shards[0].last, w.nodes[1].disk.shards[0].last) == 0 {
		w.until(w.now + 10*ms) // a replica without a log counts as empty and would be rebuilt
	}

	at := w.rng.IntN(2)
	fuller, other := w.nodes[at], w.nodes[1-at]
	w.plantUser(fuller, "only")
	if w.chance(50) { // make the user counts equal
		w.plantUser(other, "another")
	}

	disputed := func() bool {
		return fuller.replicas[0].Scrub.Dispute != "" && other.replicas[0].Scrub.Dispute != ""
	}
	isKept := func() bool {
		_, ok := fuller.disk.shards[0].records["only"]
		return ok
	}
	detected, held := false, false
	lostUndetected := false
	for end := w.now + 5000*ms; w.now < end && w.failure == "" && !disputed() && !held; {
		w.until(w.now + 10*ms)
		detected = detected || fuller.replicas[0].Scrub.Dispute != "" || other.replicas[0].Scrub.Dispute != ""
		lostUndetected = lostUndetected || (!detected && !isKept())
		held = detected && (holdsSnapshot(fuller.replicas[0]) || holdsSnapshot(other.replicas[0]))
	}

	switch alike := w.plantedAlike("only") && w.plantedAlike("another"); {
	case alike && detected:
		w.fail(overwritten)
	case alike, lostUndetected: // a backup that falls out of sync before any scrub is rightly rebuilt
		w.counters["scrub: a rebuild ends a difference before any scrub"]++
		return
	case held && !disputed(): // the shard stays out of sync, so no further scrub can tell the other replica
		w.counters["scrub: the only replica that knows of a difference prevents a rebuild"]++
		return
	case !disputed():
		w.late("the replicas of shard 0 differ, but no scrub reported it on both within 5 s")
	}
	w.counters["scrub: replicas differ"]++

	if w.chance(50) {
		w.pause(fuller, 700*ms)
		if w.chance(50) { // as if the pause had ended the scrub between its two results
			other.replicas[0].Scrub.Dispute = ""
		}
	} else {
		fuller.disk.shards[0].corrupt = true
		w.detectCorruption(fuller, 0)
	}
	w.until(w.now + 2500*ms)

	if !isKept() {
		w.fail(overwritten)
	}
}

// longOutage pauses all nodes but one for longer than request ids are kept, while clients repeat their writes.
func (w *simWorld) longOutage() {
	w.until(w.now + 100*ms + w.delay(50*ms))
	w.counters["fault: an outage longer than request ids are kept"]++

	stays := w.rng.IntN(len(w.nodes))
	for _, n := range w.nodes {
		if n.number != stays {
			w.pause(n, w.plan.outage)
		}
	}
	w.after(2000*ms, w.abandonCommitted)
	w.until(w.now + w.plan.outage)
}

// abandonCommitted stops the retries of writes that are committed, but whose response was lost. Their request ids
// legitimately expire during the outage, so a later retry would be executed as a new write.
func (w *simWorld) abandonCommitted() {
	for _, op := range w.ops {
		for _, n := range w.nodes {
			r := n.replicas[op.shard]
			if op.kind != opWrite || r == nil || r.View.Leader != n.number {
				continue
			}
			for _, e := range n.disk.shards[op.shard].wal {
				op.abandoned = op.abandoned || e.Request == op.change.Request
			}
		}
	}
}
