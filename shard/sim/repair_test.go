package sim

import (
	"sort"

	"tandem/shard"
	"tandem/shard/replica"
)

// simRepair is a leader's state for a queued repair: the effect that requested it and, for a snapshot, the data that
// remains to be sent.
type simRepair struct {
	shard   int
	effect  replica.Effect
	begun   bool
	last    uint64
	history []shard.Position
	window  []shard.Entry
	records []shard.Record
	events  []shard.Entry
	digest  shard.Digest // of the records
	ages    []uint64
}

// openSnapshot captures a shard's current state on disk, including its request ids, for a snapshot repair.
func (w *simWorld) openSnapshot(n *simNode, s int, fx *replica.Effect) simRepair {
	d := n.disk.shards[s]
	r := simRepair{shard: s, effect: *fx, last: d.last, history: append([]shard.Position(nil), d.history...),
		events: eventsAfter(d.events, d.trimmed), window: d.window()}
	ids := []string{}
	for id := range d.records {
		ids = append(ids, id)
	}
	sort.Strings(ids)
	for _, id := range ids {
		r.records = append(r.records, d.records[id])
	}
	r.digest = shard.DigestOf(r.records)
	return r
}

// addRepair queues a repair with those of the other shards that have the same backup.
func (w *simWorld) addRepair(n *simNode, peer int, r simRepair) {
	n.repairing[[2]int{peer, r.shard}] = r
	n.repairs[peer] = shard.AddRepair(n.repairs[peer], shard.Repair{Shard: r.shard, Stream: r.effect.Stream,
		Whole: r.effect.Kind == replica.SendSnapshot, AtOnce: r.effect.AtOnce, Urgent: r.effect.Urgent})
	w.runRepairs(n, peer)
}

// runRepairs runs the queued repairs that are due.
func (w *simWorld) runRepairs(n *simNode, peer int) {
	for {
		all, next, due := shard.NextRepair(n.repairs[peer], true)
		if n.repairs[peer] = all; !due {
			return
		}
		r := n.repairing[[2]int{peer, next.Shard}]
		w.on(n, w.delay(ms), func() {
			if r.effect.Kind == replica.SendRepair {
				w.sendCatchUp(n, r.shard, peer, &r.effect, r.ages)
				return
			}
			w.sendSnapshotChunk(n, peer, r)
		})
	}
}

// sendCatchUp sends the backup its missing entries from the WAL or the witness, up to 20 at a time.
func (w *simWorld) sendCatchUp(n *simNode, s, peer int, fx *replica.Effect, ages []uint64) {
	if n.disk.shards[s].corrupt {
		w.detectCorruption(n, s)
		return
	}
	entries := n.disk.shards[s].collect(fx.History, fx.LSN, min(fx.Applied, fx.LSN+19))
	if len(fx.Entries) > 0 {
		entries = fx.Entries[:min(len(fx.Entries), 20)]
	}
	if len(entries) == 0 {
		w.counters["repair: the WAL no longer has the missing entries"]++
		w.tracef("node %d: shard %d: the WAL no longer has LSN %d for a catch-up", n.number, s, fx.LSN)
		w.step(n, &replica.Event{Kind: replica.RepairFailed, Shard: s, Node: peer, Stream: fx.Stream, Epoch: fx.Epoch})
		return
	}
	if fx.AsSuffix {
		w.counters["witness: a successor is filled from the WAL"]++
		w.toBackup(n, peer, fx.Stream, replica.Event{Kind: replica.WitnessAsked, Shard: s, Epoch: fx.Epoch, LSN: fx.LSN - 1,
			LastEpoch: fx.LastEpoch, Entries: entries})
	} else {
		w.toBackup(n, peer, fx.Stream, replica.Event{Kind: replica.AgesCame, Shard: s, Epoch: fx.Epoch, Ages: ages},
			replica.Event{Kind: replica.EntriesCame, Shard: s, Epoch: fx.Epoch, Entries: entries})
	}
	w.step(n, &replica.Event{Kind: replica.RepairSent, Shard: s, Node: peer, Stream: fx.Stream, Epoch: fx.Epoch,
		LSN: entries[len(entries)-1].LSN})
}

// sendSnapshotChunk sends the next chunk of a snapshot: one record, then some events, and finally the request ids and
// the metadata that complete it.
func (w *simWorld) sendSnapshotChunk(n *simNode, peer int, r simRepair) {
	fx, s := &r.effect, r.shard
	key := [2]int{peer, s}
	current := n.repairing[key].effect.Stream == fx.Stream && n.repairing[key].effect.Epoch == fx.Epoch
	if n.disk.shards[s].corrupt {
		w.detectCorruption(n, s)
		return
	}
	send := func(e replica.Event) {
		e.Shard, e.Epoch = s, fx.Epoch
		w.toBackup(n, peer, fx.Stream, e)
	}
	if leader := n.replicas[s]; !r.begun && (leader.View.Epoch != fx.Epoch || leader.Damage.Reason != "") {
		return
	}
	if !r.begun { // the snapshot is taken when the repair starts, not when it is queued
		r = w.openSnapshot(n, s, fx)
		w.tracef("node %d: shard %d sends a snapshot as of LSN %d", n.number, s, r.last)
		send(replica.Event{Kind: replica.SnapshotBegun, LSN: r.last, Snapshot: &replica.SnapshotPart{}})
		r.begun = true
	}
	if len(r.records)+len(r.events) > 0 {
		chunk := replica.Event{Kind: replica.SnapshotCame, Snapshot: &replica.SnapshotPart{}}
		if len(r.records) > 0 {
			chunk.Snapshot.Records, r.records = w.alter(r.records[:1]), r.records[1:]
		} else {
			w.counters["event log: a chunk is sent with a snapshot"]++
			some := min(len(r.events), chunkEvents)
			chunk.Entries, r.events = r.events[:some], r.events[some:]
		}
		if current {
			n.repairing[key] = r
		}
		send(chunk)
		return
	}
	if r.last == 0 {
		r.window = nil
	}
	end := func(e replica.Event, history []shard.Position) {
		ages := replica.AgesOf(n.replicas[s].Log.Window.Chunks, r.last, w.clock(n))
		e.Kind, e.Shard, e.Epoch = replica.SnapshotEnded, s, fx.Epoch
		e.Snapshot = &replica.SnapshotPart{History: history}
		w.toBackup(n, peer, fx.Stream, replica.Event{Kind: replica.AgesCame, Shard: s, Epoch: fx.Epoch, Ages: ages},
			replica.Event{Kind: replica.SnapshotSummed, Shard: s, Epoch: fx.Epoch, Digest: r.digest}, e)
	}
	if some := len(r.window) / 2; some > 0 {
		chunk := r.window[:some]
		if r.window = r.window[some:]; current {
			n.repairing[key] = r
		}
		end(replica.Event{Entries: chunk}, nil)
		return
	}
	end(replica.Event{LSN: r.last, Entries: r.window}, r.history)
	w.step(n, &replica.Event{Kind: replica.RepairSent, Shard: s, Node: peer, Stream: fx.Stream, Epoch: fx.Epoch, LSN: r.last})
}

// checkSnapshotWindow checks that a replica that has just accepted a snapshot or a suffix knows the request ids of the
// acknowledged writes in it that have not expired by its clock (rule R18).
// The clients' history alone rarely reveals a lost id: the replica would
// have to become leader and receive a retry before the write's deadline.
func (w *simWorld) checkSnapshotWindow(n *simNode, s int) {
	log := &n.replicas[s].Log

	for _, op := range w.ops {
		acked := op.kind == opWrite && op.shard == s && op.respondedAt > 0 && !shard.IsRejection(op.reply.Result)
		recent := w.reading(n) <= op.expiry
		if w.writtenOff[s] != "" || !acked || !recent || op.former != nil || op.reply.Record.LSN > log.Submitted {
			continue
		}

		// A backup with an outdated view may have fetched an abandoned write with the same LSN.
		if shard.EpochAt(log.History, op.reply.Record.LSN) != op.reply.Record.Epoch {
			continue
		}

		if !replica.Remembers(&log.Window, op.change.Request) {
			w.fail("node %d shard %d: the replica at LSN %d is missing the request id of LSN %d",
				n.number, s, log.Submitted, op.reply.Record.LSN)
		}
	}
}
