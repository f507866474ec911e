package disk

import (
	"errors"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard/space"
)

// A segment that cannot be removed is retried, along with the later ones. One that is already gone is not an error.
func TestFailedRemovalIsRetried(t *testing.T) {
	node := &bus.Node{Config: config.Config{Data: t.TempDir()}, Log: slog.New(slog.DiscardHandler)}
	segments, err := []bus.Segment{}, os.Mkdir(filepath.Join(node.Config.Data, "wal"), 0o700)
	for n := uint64(1); n <= 4; n++ {
		path := wal.SegmentPath(node.Config.Data, n)
		switch n {
		case 1: // already removed
		case 2:
			err = errors.Join(err, os.MkdirAll(filepath.Join(path, "x"), 0o700))
		default:
			err = errors.Join(err, os.WriteFile(path, []byte("x"), 0o600))
		}
		segments = append(segments, bus.Segment{Number: n, Last: n, Bytes: 1, ClosedAt: -2 * space.KeepLogFor})
	}
	if err != nil {
		t.Fatal(err)
	}
	if segments = Prune(node, segments, Pruning{Flushed: 4, InSync: true}); len(segments) != 3 || segments[0].Number != 2 {
		t.Fatalf("left: %+v", segments)
	}
	if err = os.RemoveAll(wal.SegmentPath(node.Config.Data, 2)); err != nil {
		t.Fatal(err)
	}
	if segments = Prune(node, segments, Pruning{Flushed: 4, InSync: true}); len(segments) > 0 {
		t.Errorf("left: %+v", segments)
	}
}

func TestPruningRespectsHolds(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	segments := []bus.Segment{{Number: 1, Last: 5, Bytes: 1 << 30, ClosedAt: -space.KeepLogFor}}

	hold := space.LogHold{After: 4, Since: math.MaxInt64, Until: math.MaxInt64}
	p := Pruning{Flushed: 5, Holds: []space.LogHold{hold}}
	if left := Prune(&wiring.Node, segments, p); len(left) != 1 {
		t.Error("a segment beyond --wal-keep-mb was removed, although a catch-up needs it")
	}

	nodetest.BeginWAL(t, wiring)
	wiring.Config.WalKeepMB = 2048
	p.Shortfall = 1
	if left := Prune(&wiring.Node, segments, p); len(left) != 0 {
		t.Error("a segment was kept for a catch-up, although the disk is short of room")
	}
}

func TestRetiredSegmentsAreNeitherReusedNorKeptForABackup(t *testing.T) {
	node := &bus.Node{Config: config.Config{Data: t.TempDir(), WalKeepMB: 1024}, Log: slog.New(slog.DiscardHandler)}
	if err := os.Mkdir(filepath.Join(node.Config.Data, "wal"), 0o700); err != nil {
		t.Fatal(err)
	}

	var segments []bus.Segment
	for n := uint64(1); n <= 4; n++ {
		if err := os.WriteFile(wal.SegmentPath(node.Config.Data, n), []byte("batch"), 0o600); err != nil {
			t.Fatal(err)
		}
		segments = append(segments, bus.Segment{Number: n, Last: n, Bytes: 1, ClosedAt: -2 * space.KeepLogFor, Retired: n <= 2})
	}

	left := Prune(node, segments, Pruning{Flushed: 4, Spare: 1})
	if files := nodetest.FilesContaining(node.Config.Data, "batch"); len(left) != 2 || len(files) != 2 {
		t.Errorf("left: %+v in %v", left, files)
	}
}

// The writes are steady, so only the shortage of room can close a segment before it is full.
func TestAShortageFlushesTheSegmentsThatCouldYield(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	stored := startDisk(t, w)
	old := []bus.Segment{{Last: 1, Bytes: 7, ClosedAt: -space.KeepLogFor}}

	publishOptional(WirePruning(w), old, 0, 0)
	if got := w.OptionalWAL.Load(); got != 7 || len(w.FlushWanted) > 0 {
		t.Fatalf("with room: got %d optional bytes and %d requests to flush, want 7 and 0", got, len(w.FlushWanted))
	}

	for lsn := uint64(1); lsn < 600; lsn++ {
		w.Disk <- []store.Part{writePart(w.DB, 0, lsn)}
		awaitReports(t, stored, 1)
		if lsn == 1 {
			publishOptional(WirePruning(w), old, 0, -1)
		}
		if closed, _ := bus.Poll(w.ClosedSegments); closed.Spare == 0 && closed.Flushed > 0 {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	t.Error("no segment was closed for a flush")
}
