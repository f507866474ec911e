package startup

import (
	"cmp"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/node/wal/format"
	"tandem/shard"
	"tandem/shard/space"
	"tandem/shard/walcheck"
)

// walContents is the result of reading the WAL.
type walContents struct {
	recovery format.Recovery
	verdict  walcheck.Verdict
	summary  walSummary
}

// readWAL reads the WAL, and checks how it ends and whether it matches RocksDB.
func readWAL(wiring *bus.Wiring, shards []int) (walContents, error) {
	dir := wiring.Config.Data
	empty := newWALSummary(wiring)
	recovery, summary, err := store.RecoverLog(wiring.DB, dir, empty, summarizeBatch)
	if err != nil {
		return walContents{}, err
	}

	wiring.Log.Info("read the WAL", "flushed", recovery.Note.Flushed, "last", recovery.Last)
	verdict, err := store.VerifyWAL(dir, recovery, shards)
	if verdict.Doubtful {
		wiring.Log.Warn("the WAL ends in a block with a bad checksum; discarding it, and comparing logs before leading")
	}

	return walContents{recovery: recovery, verdict: verdict, summary: summary}, err
}

// markLostWrites adds a corruption mark for each shard that has lost writes in the WAL, and saves the marks.
func markLostWrites(node *bus.Node, found walContents, marks map[int]shard.Mark) (map[int]shard.Mark, error) {
	if len(found.verdict.Missing) == 0 {
		return marks, nil
	}

	reason := "the WAL is damaged: " + cmp.Or(found.recovery.Damage, "writes that were stored cannot be read")
	node.Log.Error(reason, "shards", found.verdict.Missing)

	for _, s := range found.verdict.Missing {
		marks = store.AddMark(marks, s, shard.Mark{Reason: reason})
	}
	return marks, store.WriteMarks(node.Config.Data, marks)
}

// replayWAL applies the batches that RocksDB is missing.
func replayWAL(wiring *bus.Wiring, recovery format.Recovery) error {
	unexpected, err := wal.UnexpectedFiles(wiring.Config.Data)
	if len(unexpected) > 0 {
		wiring.Log.Warn("ignoring unexpected files in the WAL directory", "files", unexpected)
	}
	if err != nil {
		return err
	}

	return store.Replay(wiring.DB, recovery)
}

// beginWAL opens the WAL for writing after the replayed segments, and returns those segments for later pruning.
func beginWAL(wiring *bus.Wiring, found walContents, shards []int) (wal.Log, []bus.Segment, error) {
	log, err := store.BeginLog(wiring.DB, found.recovery, wiring.Start.Number, shards)
	if err != nil {
		return log, nil, err
	}

	var segments []bus.Segment
	for _, s := range found.recovery.Segments {
		segment := bus.Segment{Number: s.Number, Last: s.Last, Bytes: s.Bytes, ClosedAt: host.Clock()}

		// A segment is old if its request ids have expired. If its age were counted from start-up, a node that keeps
		// restarting would never prune it, and its file's time depends on the wall clock.
		if s.Last < found.summary.firstRecent {
			segment.ClosedAt -= space.KeepLogFor
		}
		segments = append(segments, segment)
	}
	return log, segments, nil
}

// withFilled adds the segments that start-up's own writes have filled between two states of the WAL. Their last
// batches are unknown, so each gets the latest, which can only delay its pruning.
func withFilled(segments []bus.Segment, before, after wal.State) []bus.Segment {
	for n := before.Segment + 1; n < after.Segment; n++ {
		segments = append(segments, bus.Segment{Number: n, Last: after.Sequence, Bytes: space.MinSegmentBytes})
	}

	return segments
}
