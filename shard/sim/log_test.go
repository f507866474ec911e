package sim

import (
	"maps"
	"reflect"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
)

// simBatch is a WAL batch that was synced since the process started.
type simBatch struct {
	head  shard.BatchHead
	parts []simPart
}

// simLog is a node's WAL as the next start will find it: the base state, the batches on top of it, and any corruption.
type simLog struct {
	shards     []*simShard       // base state: as at the start, plus the batches checkpointed since
	entries    map[string][]byte // base state of the view service
	log        []simBatch
	number     uint64
	totals     []uint64
	synced     shard.BatchHead // the last batch that the node has recorded as synced
	unreadable []int           // unreadable batches, by index in log
	skipped    []int           // readable batches that recovery skips because they follow an unreadable one
	cut        int             // number of batches missing from the end
}

// maxLogBatches limits the length of a simulated log. Above it, the older batches are checkpointed into the base state.
const maxLogBatches = 60

func copyShards(list []*simShard) []*simShard {
	all := make([]*simShard, len(list))
	for i, s := range list {
		c := *s
		c.records, c.history, c.filled = maps.Clone(s.records), slices.Clone(s.history), slices.Clone(s.filled)
		c.events, c.indexes = slices.Clip(s.events), s.indexes.clone()
		if s.staged != nil {
			c.staged = copyShards([]*simShard{s.staged})[0]
		}
		all[i] = &c
	}
	return all
}

// begin checkpoints the entire log, as a starting node does once its store is open.
func (d *simDisk) begin() {
	d.writeAhead = simLog{shards: copyShards(d.shards), entries: maps.Clone(d.entries), totals: make([]uint64,
		shard.RaftShard+1)}
}

// appendBatch appends parts that were synced together to the log, as one batch.
func (w *simWorld) appendBatch(n *simNode, parts []simPart) {
	l := &n.disk.writeAhead
	if len(parts) == 0 {
		return
	}
	shards, held := []int{}, w.heldBy(n)
	for i := range parts {
		s := parts[i].shard
		if s < 0 {
			s = shard.RaftShard
		}
		shards = append(shards, s)
	}
	l.number++
	head := shard.CountParts(n.start.Number, l.number, shards, held, l.totals)
	l.log = append(l.log, simBatch{head, slices.Clone(parts)})
	if w.chance(30) {
		l.synced = shard.BatchHead{Start: head.Start, Number: head.Number}
	}
	if len(l.log) > maxLogBatches {
		for _, b := range l.log[:maxLogBatches/2] {
			takeParts(l.shards, l.entries, b.parts)
		}
		l.log = append([]simBatch(nil), l.log[maxLogBatches/2:]...)
	}
}

// heldBy returns the shards of which a node stores a replica.
func (w *simWorld) heldBy(n *simNode) []int {
	held := []int{}
	for s := range w.plan.layout.Shards {
		if w.plan.movable && n.disk.shards[s].family ||
			!w.plan.movable && shard.HasRole(shard.InitialView(w.plan.layout, s), n.number) {
			held = append(held, s)
		}
	}
	return held
}

// takeParts applies parts to a state without checking them.
func takeParts(shards []*simShard, entries map[string][]byte, parts []simPart) {
	for i := range parts {
		p := &parts[i]
		if p.shard >= 0 {
			shards[p.shard].take(p)
			continue
		}
		for _, f := range p.entries {
			if f.Delete {
				delete(entries, f.Key)
			} else {
				entries[f.Key] = f.Value
			}
		}
	}
}

// take applies a part to a shard.
func (s *simShard) take(p *simPart) {
	if concernsStaged(&p.effect) {
		s.takeStaged(p)
		return
	}
	s.events = append(s.events, p.events...)

	fx := &p.effect
	switch fx.Kind {
	case replica.Wipe:
		s.wipe()
	case replica.Drop:
		s.wipe()
		s.suffix, s.kept = shard.Suffix{}, nil
	case replica.PersistSuffix:
		s.takeSuffix(fx)
	case replica.PersistRecords:
		for _, r := range fx.Records {
			s.records[r.ID] = r
		}
	case replica.PersistWindow:
		s.filled = append(s.filled[:len(s.filled):len(s.filled)], fx.Entries...)
	case replica.PersistHistory:
		s.last, s.history = fx.LSN, append([]shard.Position(nil), fx.History...)
		s.filled = append(s.filled[:len(s.filled):len(s.filled)], fx.Entries...)
	case replica.Persist:
		for i := range fx.Entries {
			e := &fx.Entries[i]
			if h := len(s.history); h == 0 || s.history[h-1].Epoch < e.Epoch {
				s.history = append(s.history, shard.Position{Epoch: e.Epoch, LSN: e.LSN})
			}
			s.last = e.LSN
			delete(s.records, e.ID)
			if e.Result != shard.Deleted {
				s.records[e.ID] = shard.RecordOf(e)
			}
		}
	}
	s.indexes.take(p.index)
}

// corruptLog kills a node and makes one batch of its log unreadable, or truncates the log. If the node may have the
// only copy of some data, only detectable corruption is injected.
func (w *simWorld) corruptLog(n *simNode, down int64) {
	l, spare := &n.disk.writeAhead, w.healthy()
	if len(l.log) == 0 {
		return
	}
	at := w.rng.IntN(len(l.log))
	known := at+1 < len(l.log) || l.log[at].head.Number <= l.synced.Number
	ofRaft := slices.ContainsFunc(l.log[at].parts, func(p simPart) bool { return p.shard < 0 })
	w.silentTruncation = w.silentTruncation && !spare
	if !known && (ofRaft || !spare) || n.up && n.disk.writing || w.silentTruncation || !w.allMembers() {
		return
	}
	w.silentTruncation, n.logDamaged = !known, true
	w.kill(n, down)
	w.tracef("batch %d in the WAL of node %d is now corrupt", l.log[at].head.Number, n.number)
	if l.log[at].head.Number <= l.synced.Number && w.chance(30) {
		w.counters["corruption: the WAL is truncated"]++
		l.cut = len(l.log) - at
		return
	}
	w.counters["corruption: a WAL batch"]++
	l.unreadable = append(l.unreadable, at)
	for next := at + 1; next < len(l.log) && w.chance(40); next++ {
		l.skipped = append(l.skipped, next)
	}
}

// allMembers reports whether every store has its copy of the Raft state. The protocol does not tolerate a second store
// losing it before the first has been removed from the configuration.
func (w *simWorld) allMembers() bool {
	newest := w.newest()
	return !slices.ContainsFunc(w.nodes, func(n *simNode) bool {
		if n.spare {
			return n.dead
		}
		return len(n.disk.writeAhead.unreadable)+n.disk.writeAhead.cut > 0 ||
			memberOf(newest, n.number) != n.member || n.rollbackPending ||
			n.rolledBack && (!n.up || newest.Starts[n.number] != n.start) || len(n.service.Conf.VotersOutgoing) > 0
	})
}

// recover opens a node's store as a real node does: it verifies the log before replaying it, and marks corrupt shards.
func (w *simWorld) recover(n *simNode) {
	d := &n.disk
	l := &d.writeAhead
	w.checkReplay(n)
	if len(l.unreadable)+l.cut > 0 {
		pieces, shards, entries := []shard.LogPiece{}, copyShards(l.shards), maps.Clone(l.entries)
		for i, b := range l.log[:len(l.log)-l.cut] {
			piece := shard.LogPiece{Kind: shard.WholeBatch, Head: b.head}
			switch {
			case slices.Contains(l.unreadable, i):
				if w.chance(30) {
					pieces = append(pieces, shard.LogPiece{Kind: shard.BegunBatch})
				}
				piece = shard.LogPiece{Kind: shard.BadPlace}
			case slices.Contains(l.skipped, i):
				piece.Kind = shard.PassedBatch
			default:
				takeParts(shards, entries, b.parts)
			}
			pieces = append(pieces, piece)
		}
		verdict := shard.JudgeLog(pieces, w.heldBy(n), shard.LogKnown{Synced: l.synced, SameBoot: n.lost < n.process-1})
		w.tracef("node %d: WAL check result: %+v", n.number, verdict)
		for s, found := range shards {
			before := d.shards[s]
			if before.corrupt { // unrelated corruption, which persists
				continue
			}
			same := found.last == before.last && reflect.DeepEqual(found.records, before.records) &&
				reflect.DeepEqual(found.history, before.history) && reflect.DeepEqual(found.suffix, before.suffix) &&
				found.indexes.equal(before.indexes)
			if !same && !slices.Contains(verdict.Missing, s) && verdict.End == shard.DamagedEnd {
				w.fail("node %d: shard %d lost writes to WAL corruption, but recovery did not report it: got LSN %d, want %d", n.number,
					s, found.last, before.last)
			}
			before.records, before.last, before.history, before.filled = found.records, found.last, found.history, found.filled
			before.suffix, before.kept, before.events, before.indexes = found.suffix, found.kept, found.events, found.indexes
		}
		d.entries = entries
		if verdict.Doubtful {
			w.doubt(n)
		}
		for _, s := range verdict.Missing {
			d.marks[s] = shard.Mark{Store: n.member, Copy: d.copyOf(s), Reason: "the WAL is corrupt"}
		}
	}
	if shard.MarkHolds(d.marks[shard.RaftShard], n.member, 0) {
		w.counters["corruption: the Raft state"]++
		delete(d.marks, shard.RaftShard)
		generation := shard.GenerationOf(n.member)
		next, _ := shard.NextGeneration(generation, 0) // only a new store displaces another
		n.member, d.entries = shard.MemberOf(n.member-shard.MemberOf(0, generation), next), map[string][]byte{}
	}
	for _, s := range d.shards {
		s.staged = nil
	}
	d.begin()
}

// copyOf returns the number of a shard's current copy, or 0 for the Raft state, whose copies are not numbered.
func (d *simDisk) copyOf(s int) uint32 {
	if s == shard.RaftShard {
		return 0
	}
	return d.shards[s].copied
}
