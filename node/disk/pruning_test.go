package disk

import (
	"errors"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"testing"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
)

// A segment that cannot be removed is retried, along with the later ones. One that is already gone is not an error.
func TestFailedRemovalIsRetried(t *testing.T) {
	node := &bus.Node{Config: config.Config{Data: t.TempDir()}, Log: slog.New(slog.DiscardHandler)}
	segments, err := []bus.Segment{}, os.Mkdir(filepath.Join(node.Config.Data, "wal"), 0o700)
	for n := uint64(1); n <= 4; n++ {
		path := store.SegmentPath(node.Config.Data, n)
		switch n {
		case 1: // already removed
		case 2:
			err = errors.Join(err, os.MkdirAll(filepath.Join(path, "x"), 0o700))
		default:
			err = errors.Join(err, os.WriteFile(path, []byte("x"), 0o600))
		}
		segments = append(segments, bus.Segment{Number: n, Last: n, Bytes: 1, ClosedAt: -2 * shard.KeepLogFor})
	}
	if err != nil {
		t.Fatal(err)
	}
	if segments = Prune(node, segments, 4, true, false); len(segments) != 3 || segments[0].Number != 2 {
		t.Fatalf("left: %+v", segments)
	}
	if err = os.RemoveAll(store.SegmentPath(node.Config.Data, 2)); err != nil {
		t.Fatal(err)
	}
	if segments = Prune(node, segments, 4, true, false); len(segments) > 0 {
		t.Errorf("left: %+v", segments)
	}
}

func TestPruningRespectsHolds(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	segments := []bus.Segment{{Number: 1, Last: 5, Bytes: 1 << 30, ClosedAt: -shard.KeepLogFor}}

	hold := shard.LogHold{After: 4, Since: math.MaxInt64, Until: math.MaxInt64}
	if left := Prune(&wiring.Node, segments, 5, false, true, hold); len(left) != 1 {
		t.Error("a segment beyond --wal-keep-mb was removed, although a catch-up needs it")
	}
}

func TestRetiredSegmentsAreNeitherReusedNorKeptForABackup(t *testing.T) {
	node := &bus.Node{Config: config.Config{Data: t.TempDir(), WalKeepMB: 1024}, Log: slog.New(slog.DiscardHandler)}
	if err := os.Mkdir(filepath.Join(node.Config.Data, "wal"), 0o700); err != nil {
		t.Fatal(err)
	}

	var segments []bus.Segment
	for n := uint64(1); n <= 4; n++ {
		if err := os.WriteFile(store.SegmentPath(node.Config.Data, n), []byte("batch"), 0o600); err != nil {
			t.Fatal(err)
		}
		segments = append(segments, bus.Segment{Number: n, Last: n, Bytes: 1, ClosedAt: -2 * shard.KeepLogFor, Retired: n <= 2})
	}

	left := Prune(node, segments, 4, false, true)
	if files := nodetest.FilesContaining(node.Config.Data, "batch"); len(left) != 2 || len(files) != 2 {
		t.Errorf("left: %+v in %v", left, files)
	}
}
