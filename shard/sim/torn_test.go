package sim

import (
	"math/rand/v2"

	"tandem/node/wal"
	"tandem/shard"
)

const (
	tornSegment   = 7 // the segment being written, which reuses the previous segment's file
	maxBatchBytes = 9000
	sector        = 512 // the disk's atomic write unit, in bytes
)

// tear builds the bytes at the end of a node's log after a crash or power loss: everything that was synced, and an
// arbitrary subset of the blocks of the batch in flight. Recovery must find the synced batches and recognise the rest
// as a torn write. It uses its own random generator so that it does not alter the seed's run.
func (w *simWorld) tear(n *simNode) {
	rng := rand.New(rand.NewPCG(w.seed, uint64(n.process)<<8|uint64(n.number)))
	l, logID := &n.disk.writeAhead, n.member
	log := l.log[max(0, len(l.log)-1-rng.IntN(6)):]
	first := l.number + 1 - uint64(len(log))
	old, batch := []byte{}, func() []byte { return make([]byte, 1+rng.IntN(maxBatchBytes)) }
	for number := first - min(first, 40); len(old) < 64*wal.BlockSize; number++ {
		old = wal.AppendBatch(old, logID, tornSegment-1, number+1, batch())
	}
	segment := wal.AppendHeader(nil, wal.Header{LogID: logID, Segment: tornSegment, Flushed: first - 1,
		Blocks: len(old) / wal.BlockSize})
	for _, b := range log {
		segment = wal.AppendBatch(segment, logID, tornSegment, b.head.Number, batch())
	}
	end := len(segment)
	segment = wal.AppendBatch(segment, logID, tornSegment, l.number+1, batch())
	missing, garbled := rng.IntN((len(segment)-end)/wal.BlockSize), n.lost == n.process && rng.IntN(3) == 0
	for i, at := 0, end; at < len(segment); i, at = i+1, at+wal.BlockSize {
		switch written := rng.IntN(2) == 0; {
		case i == missing && garbled: // a mix of old and new sectors
			copy(segment[at:at+sector*(1+rng.IntN(7))], old[at:])
		case i == missing || !written:
			copy(segment[at:at+wal.BlockSize], old[at:])
		}
	}
	segment = append(segment, old[len(segment):]...)
	w.checkEnd(n, log, wal.End(wal.Add(wal.Begin(wal.Note{LogID: logID, Flushed: first - 1, Void: tornSegment - 1,
		Begun: tornSegment}), wal.Read(logID, tornSegment, segment)), wal.Tables{}))
}

// checkEnd checks that recovery found all batches of log, followed by nothing but the torn write.
func (w *simWorld) checkEnd(n *simNode, log []simBatch, found wal.Recovery) {
	kinds := map[wal.PieceKind]shard.LogPieceKind{wal.Begun: shard.BegunBatch, wal.Bad: shard.BadPlace,
		wal.Cut: shard.CutPlace}
	pieces, complete := []shard.LogPiece{}, 0
	for _, p := range found.Pieces {
		switch {
		case p.Kind != wal.Whole:
			pieces = append(pieces, shard.LogPiece{Kind: kinds[p.Kind]})
		case complete < len(log) && p.Sequence == log[complete].head.Number:
			pieces = append(pieces, shard.LogPiece{Kind: shard.WholeBatch, Head: log[complete].head})
			complete++
		default:
			w.fail("node %d: WAL recovery returned batch %d, which was never completely written", n.number, p.Sequence)
			return
		}
	}
	verdict := shard.JudgeLog(pieces, w.heldBy(n), shard.LogKnown{Synced: n.disk.writeAhead.synced,
		SameBoot: n.lost < n.process, Broken: found.Damage != ""})
	if complete < len(log) || len(verdict.Missing) > 0 {
		w.fail("node %d: %d batches were synced before a torn write, but recovery found %d; want all, and no shard missing writes: %+v %s", n.number, len(log), complete,
			verdict, found.Damage)
	}
	if verdict.End == shard.TornEnd {
		w.counters["crash: a torn write at the end of the WAL"]++
	}
}
