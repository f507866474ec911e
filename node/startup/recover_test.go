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
	"tandem/node/wal"
	"tandem/shard/walcheck"
)

func mustReadWAL(t *testing.T, wiring *bus.Wiring, shards ...int) walContents {
	t.Helper()
	found, err := readWAL(wiring, shards)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// replayAndBegin replays the WAL and opens it for writing, as Open does.
func replayAndBegin(t *testing.T, wiring *bus.Wiring, found walContents, shards ...int) (wal.Log, []bus.Segment) {
	t.Helper()
	if err := replayWAL(wiring, found.recovery); err != nil {
		t.Fatal(err)
	}

	log, segments, err := beginWAL(wiring, found, shards)
	if err != nil {
		t.Fatal(err)
	}
	return log, segments
}

// After the WAL is lost, a new one continues from RocksDB's position, so the next start does not find it too short.
func TestNewWALContinuesFromRocksDB(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	l := nodetest.BeginWAL(t, wiring)
	for range 5 {
		l = nodetest.Store(t, wiring, l, store.RaftPart(store.RaftFamilyID(wiring.DB), nil, nil))
	}
	wiring.Log = slog.New(slog.DiscardHandler)
	for range 2 {
		found, _, err := store.RecoverLog(wiring.DB, wiring.Config.Data, 0, nil)
		if err = errors.Join(err, os.RemoveAll(filepath.Join(wiring.Config.Data, "wal"))); err != nil {
			t.Fatal(err)
		}
		lost := mustReadWAL(t, wiring)
		if lost.verdict.End != walcheck.DamagedEnd {
			t.Fatalf("without the WAL: got %+v, want DamagedEnd", lost.verdict)
		}
		log, _ := replayAndBegin(t, wiring, lost)
		if at := wal.StateOf(log).Sequence; at < found.Last {
			t.Errorf("the new WAL continues after batch %d, want at least %d", at, found.Last)
		}
		if again := mustReadWAL(t, wiring); again.verdict.End != walcheck.CleanEnd {
			t.Errorf("restart before any write: got %+v, want CleanEnd", again.verdict)
		}
		nodetest.Store(t, wiring, log, store.RaftPart(store.RaftFamilyID(wiring.DB), nil, nil))
		if again := mustReadWAL(t, wiring); again.verdict.End == walcheck.DamagedEnd {
			t.Errorf("restart after a write: got %+v, want no corruption", again.verdict)
		}
	}
}

// Segments from before a restart are pruned as soon as the node writes, not only once its first segment is full,
// because RocksDB already has all their writes.
func TestSegmentsFromBeforeARestartArePruned(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	part, l := store.RaftPart(store.RaftFamilyID(wiring.DB), nil, nil), nodetest.BeginWAL(t, wiring)
	for range 3 {
		l = nodetest.Store(t, wiring, l, part)
		var err error
		if l, err = wal.NextSegment(l, 1); err != nil {
			t.Fatal(err)
		}
	}
	wiring.Log = slog.New(slog.DiscardHandler)
	log, segments := replayAndBegin(t, wiring, mustReadWAL(t, wiring))
	if len(segments) != 4 {
		t.Fatalf("got segments %+v, want 4", segments)
	}
	before := wal.StateOf(log)
	log = nodetest.Store(t, wiring, log, part)
	node := &bus.Node{Config: wiring.Config, Log: wiring.Log}
	pruning := disk.Pruning{Flushed: wal.StateOf(log).Flushed, InSync: true}
	if left := disk.Prune(node, segments, pruning); len(left) > 0 {
		t.Errorf("got remaining segments %+v, want none", left)
	}

	for wal.StateOf(log).Segment < 7 {
		log = nodetest.Store(t, wiring, log, part)
	}
	if filled := withFilled(nil, before, wal.StateOf(log)); len(filled) != 2 || filled[0].Number != 5 {
		t.Errorf("got %+v as the segments that start-up has filled, want 5 and 6", filled)
	}
}
