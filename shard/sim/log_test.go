package sim

import (
	"maps"
	"reflect"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/walcheck"
)

// simBatch is a WAL batch that was synced since the process started.
type simBatch struct {
	head  walcheck.BatchHead
	parts []simPart
}

// simLog is a node's WAL as the next start will find it: the base state, the batches on top of it, and any corruption.
type simLog struct {
	shards     []*simShard       // base state: as at the start, plus the batches checkpointed since
	entries    map[string][]byte // base state of the view service
	log        []simBatch
	number     uint64
	totals     []uint64
	synced     walcheck.BatchHead // the last batch that the node has recorded as synced
	unreadable []int              // unreadable batches, by index in log
	skipped    []int              // readable batches that recovery skips because they follow an unreadable one
	cut        int                // number of batches missing from the end
}

// maxLogBatches limits the length of a simulated log. Above it, the older batches are checkpointed into the base state.
const maxLogBatches = 60

func copyShards(list []*simShard) []*simShard {
	all := make([]*simShard, len(list))
	for i, s := range list {
		c := *s
		c.records = maps.Clone(s.records)
		c.history = slices.Clone(s.history)
		c.filled = slices.Clone(s.filled)
		c.events = slices.Clip(s.events)
		c.indexes = s.indexes.clone()
		if s.staged != nil {
			c.staged = copyShards([]*simShard{s.staged})[0]
		}
		all[i] = &c
	}

	return all
}

// begin checkpoints the entire log, as a starting node does once its store is open.
func (d *simDisk) begin() {
	d.writeAhead = simLog{
		shards:  copyShards(d.shards),
		entries: maps.Clone(d.entries),
		totals:  make([]uint64, walcheck.RaftShard+1),
	}
}

// isDamaged reports whether the next start will miss a batch.
func (l *simLog) isDamaged() bool { return len(l.unreadable) > 0 || l.cut > 0 }

// appendBatch appends parts that were synced together to the log, as one batch.
func (w *simWorld) appendBatch(n *simNode, parts []simPart) {
	if len(parts) == 0 {
		return
	}

	shards := make([]int, len(parts))
	for i := range parts {
		shards[i] = parts[i].shard
		if isRaftPart(parts[i]) {
			shards[i] = walcheck.RaftShard
		}
	}

	l := &n.disk.writeAhead
	l.number++
	head := walcheck.CountParts(n.start.Number, l.number, shards, w.heldBy(n), l.totals)
	l.log = append(l.log, simBatch{head: head, parts: slices.Clone(parts)})
	if w.chance(30) { // a real node records this only now and then
		l.synced = walcheck.BatchHead{Start: head.Start, Number: head.Number}
	}

	if len(l.log) > maxLogBatches {
		for _, b := range l.log[:maxLogBatches/2] {
			takeParts(l.shards, l.entries, b.parts)
		}
		l.log = slices.Clone(l.log[maxLogBatches/2:])
	}
}

func isRaftPart(p simPart) bool { return p.shard < 0 }

// heldBy returns the shards of which a node stores a replica.
func (w *simWorld) heldBy(n *simNode) []int {
	held := []int{}
	for s := range w.plan.layout.Shards {
		holds := n.disk.shards[s].family
		if !w.plan.movable {
			holds = shard.HasRole(shard.InitialView(w.plan.layout, s), n.number)
		}
		if holds {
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
		s.suffix = shard.Suffix{}
		s.kept = nil
	case replica.PersistSuffix:
		s.takeSuffix(fx)
	case replica.PersistRecords:
		for _, r := range fx.Records {
			s.records[r.ID] = r
		}
	case replica.PersistWindow:
		s.filled = append(slices.Clip(s.filled), fx.Entries...)
	case replica.PersistHistory:
		s.last = fx.LSN
		s.history = append([]shard.Position(nil), fx.History...)
		s.filled = append(slices.Clip(s.filled), fx.Entries...)
	case replica.Persist:
		for i := range fx.Entries {
			s.takeEntry(&fx.Entries[i])
		}
	}

	s.indexes.take(p.index)
}

func (s *simShard) takeEntry(e *shard.Entry) {
	beginsEpoch := len(s.history) == 0 || s.history[len(s.history)-1].Epoch < e.Epoch
	if beginsEpoch {
		s.history = append(s.history, shard.Position{Epoch: e.Epoch, LSN: e.LSN})
	}

	s.last = e.LSN
	delete(s.records, e.ID)
	if e.Result != shard.Deleted {
		s.records[e.ID] = shard.RecordOf(e)
	}
}

// corruptLog kills a node and makes one batch of its log unreadable, or truncates the log. It does nothing if the
// protocol is not meant to survive that.
func (w *simWorld) corruptLog(n *simNode, down int64) {
	l := &n.disk.writeAhead
	hasOtherCopy := w.healthy()
	if len(l.log) == 0 {
		return
	}

	// Damage to the last batch looks like an unfinished write, unless the node has recorded that it was synced.
	at := w.rng.IntN(len(l.log))
	batch := l.log[at]
	isRecorded := batch.head.Number <= l.synced.Number
	isDetectable := at < len(l.log)-1 || isRecorded

	// Only a peer can make up for an undetected loss, and not for one of Raft's votes.
	isTolerable := isDetectable || (hasOtherCopy && !slices.ContainsFunc(batch.parts, isRaftPart))
	isWriting := n.up && n.disk.writing
	if hasOtherCopy {
		w.silentTruncation = false
	}
	if !isTolerable || isWriting {
		return
	}
	if w.silentTruncation || !w.allMembers() { // the cluster has yet to recover from the last loss
		return
	}

	w.silentTruncation = !isDetectable
	n.logDamaged = true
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

		isMember := memberOf(newest, n.number) == n.member
		if !isMember || n.disk.writeAhead.isDamaged() {
			return true
		}

		mayBeStale := n.rollbackPending || (n.rolledBack && (!n.up || newest.Starts[n.number] != n.start))
		isJoint := len(n.service.Conf.VotersOutgoing) > 0

		return mayBeStale || isJoint
	})
}

// recover opens a node's store as a real node does: it verifies the log before replaying it, and marks corrupt shards.
func (w *simWorld) recover(n *simNode) {
	d := &n.disk
	w.checkReplay(n)
	if d.writeAhead.isDamaged() {
		w.recoverDamagedLog(n)
	}

	// A store that has lost its Raft state rejoins under the next generation of its member id.
	if shard.MarkHolds(d.marks[walcheck.RaftShard], n.member, 0) {
		w.counters["corruption: the Raft state"]++
		delete(d.marks, walcheck.RaftShard)
		generation := shard.GenerationOf(n.member)
		w.countRare(displacerLosesRaft, generation == shard.Displaces)
		next, _ := shard.NextGeneration(generation, 0) // only a new store displaces another
		n.member = shard.MemberOf(n.member-shard.MemberOf(0, generation), next)
		d.entries = map[string][]byte{}
	}

	for _, s := range d.shards {
		s.staged = nil
	}
	d.begin()
}

// recoverDamagedLog sets a node's disk to what is left of its log. If walcheck.Judge sees the damage, it must name
// every shard that has lost something.
func (w *simWorld) recoverDamagedLog(n *simNode) {
	d := &n.disk
	pieces, shards, entries := w.readDamagedLog(&d.writeAhead)
	known := walcheck.Known{Synced: d.writeAhead.synced, SameBoot: n.lost < n.process-1}
	verdict := walcheck.Judge(pieces, w.heldBy(n), known)
	w.tracef("node %d: WAL check result: %+v", n.number, verdict)

	for s, found := range shards {
		before := d.shards[s]
		if before.corrupt { // unrelated corruption, which persists
			continue
		}

		isOverlooked := !found.hasDataOf(before) && !slices.Contains(verdict.Missing, s)
		if isOverlooked && verdict.End == walcheck.DamagedEnd {
			w.fail("node %d: shard %d lost writes to WAL corruption, but recovery did not report it: got LSN %d, want %d",
				n.number, s, found.last, before.last)
		}

		hasOnlyEmptySuffix := found.suffix.Named > 0 && found.last+found.suffix.End == 0
		w.countRare(emptySuffixReturns, hasOnlyEmptySuffix && before.suffix.Named == 0 && !w.forgetful[s])
		before.replaceData(found)
	}

	d.entries = entries
	if verdict.Doubtful {
		w.doubt(n)
	}
	for _, s := range verdict.Missing {
		d.marks[s] = shard.Mark{Store: n.member, Copy: d.copyOf(s), Reason: "the WAL is corrupt"}
	}
}

// readDamagedLog returns what a start finds in a log, and the state after the batches that it replays.
func (w *simWorld) readDamagedLog(l *simLog) (pieces []walcheck.Piece, shards []*simShard, entries map[string][]byte) {
	shards = copyShards(l.shards)
	entries = maps.Clone(l.entries)

	for i, b := range l.log[:len(l.log)-l.cut] {
		switch {
		case slices.Contains(l.unreadable, i):
			if w.chance(30) { // the damage begins in the middle of the batch
				pieces = append(pieces, walcheck.Piece{Kind: walcheck.BegunBatch})
			}
			pieces = append(pieces, walcheck.Piece{Kind: walcheck.BadPlace})
		case slices.Contains(l.skipped, i):
			pieces = append(pieces, walcheck.Piece{Kind: walcheck.PassedBatch, Head: b.head})
		default:
			pieces = append(pieces, walcheck.Piece{Kind: walcheck.WholeBatch, Head: b.head})
			takeParts(shards, entries, b.parts)
		}
	}

	return pieces, shards, entries
}

// hasDataOf reports whether two copies of a shard have the same writes.
func (s *simShard) hasDataOf(other *simShard) bool {
	sameLog := s.last == other.last && reflect.DeepEqual(s.history, other.history)
	sameUsers := reflect.DeepEqual(s.records, other.records) && s.indexes.equal(other.indexes)

	return sameLog && sameUsers && reflect.DeepEqual(s.suffix, other.suffix)
}

// replaceData takes over everything that the log determines.
func (s *simShard) replaceData(from *simShard) {
	s.records = from.records
	s.last = from.last
	s.history = from.history
	s.filled = from.filled
	s.suffix = from.suffix
	s.kept = from.kept
	s.events = from.events
	s.indexes = from.indexes
}

// copyOf returns the number of a shard's current copy, or 0 for the Raft state, whose copies are not numbered.
func (d *simDisk) copyOf(s int) uint32 {
	if s == walcheck.RaftShard {
		return 0
	}

	return d.shards[s].copied
}
