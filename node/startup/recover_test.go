package startup

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"tandem/node/bus"
	"tandem/node/disk"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire/proc"
)

// A store that has lost its log goes on behind what its data has of it: what is written then is not taken for the end of
// a log that is short of the data at the next start.
func TestTheLogGoesOnBehindTheData(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	l := nodetest.BeginWAL(t, wiring)
	for range 5 {
		l = nodetest.Store(t, wiring, l, store.SavedPart(store.RaftFamilyID(wiring.DB), nil, nil))
	}
	wiring.Log = slog.New(slog.DiscardHandler)
	for range 2 {
		found, _, err := store.RecoverLog(wiring.DB, wiring.Config.Data, 0, nil)
		if err = errors.Join(err, os.RemoveAll(filepath.Join(wiring.Config.Data, "wal"))); err != nil {
			t.Fatal(err)
		}
		lost := beginLog(replayLog(judgeLog(State{Wiring: wiring})))
		if lost.Err != nil || lost.verdict.End != shard.DamagedEnd {
			t.Fatalf("without its log: %+v, %v", lost.verdict, lost.Err)
		}
		if at := store.StateOf(lost.Log).Sequence; at < found.Last {
			t.Errorf("the log goes on behind batch %d, and the data has %d", at, found.Last)
		}
		if again := judgeLog(State{Wiring: wiring}); again.Err != nil || again.verdict.End != shard.CleanEnd {
			t.Errorf("at the next start, which comes before anything is written: %+v, %v", again.verdict, again.Err)
		}
		nodetest.Store(t, wiring, lost.Log, store.SavedPart(store.RaftFamilyID(wiring.DB), nil, nil))
		if again := judgeLog(State{Wiring: wiring}); again.Err != nil || again.verdict.End == shard.DamagedEnd {
			t.Errorf("at the next start: %+v, %v", again.verdict, again.Err)
		}
	}
}

// What is left of the log from before a start is pruned as soon as this start writes, and not only when its first
// segment is full: the tables have all of it.
func TestSegmentsOfBeforeTheStartArePruned(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	part, l := store.SavedPart(store.RaftFamilyID(wiring.DB), nil, nil), nodetest.BeginWAL(t, wiring)
	for range 3 {
		l = nodetest.Store(t, wiring, l, part)
		var err error
		if l, err = store.NextSegment(l, 1); err != nil {
			t.Fatal(err)
		}
	}
	wiring.Log = slog.New(slog.DiscardHandler)
	s := beginLog(replayLog(judgeLog(State{Wiring: wiring})))
	if s.Err != nil || len(s.Segments) != 4 {
		t.Fatalf("%+v, %v", s.Segments, s.Err)
	}
	before := store.StateOf(s.Log)
	bus.NotifySegmentClosed(&wiring.Storage, before, store.StateOf(nodetest.Store(t, wiring, s.Log, part)), proc.Clock())
	for i := range s.Segments {
		s.Segments[i].ClosedAt = -2 * shard.KeepLogFor
	}
	node := &bus.Node{Config: wiring.Config, Log: wiring.Log}
	if left := disk.Prune(node, s.Segments, (<-wiring.ClosedSegments).Flushed, true, false); len(left) > 0 {
		t.Errorf("left: %+v", left)
	}
}
