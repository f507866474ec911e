package startup

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/node/config"
	"tandem/node/nodetest"
	"tandem/node/offline"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
)

// If RocksDB records that the file of corruption marks exists, but the file is missing, everything in the store is
// marked as corrupt. Once no mark is left, RocksDB no longer records that file.
func TestMissingMarksFileMarksEverything(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2, 5)
	wiring.Member = 1 << 16
	path := filepath.Join(wiring.Config.Data, store.MarksName)
	settle := func(names []string, marks map[int]shard.Mark) map[int]shard.Mark {
		if err := reconcileMarks(wiring, names, marks, openMode{}); err != nil {
			t.Fatal(err)
		}
		return wiring.Marks
	}
	if marks := settle(nil, nil); len(marks) != 0 {
		t.Errorf("store that never had marks: got %v, want none", marks)
	}
	if marks := settle(nil, map[int]shard.Mark{2: {Reason: "a test"}}); len(marks) != 1 {
		t.Errorf("one marked shard: got marks %v, want 1", marks)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	// Three marks: the two shards and the Raft state.
	if marks := settle(nil, nil); len(marks) != 3 || !strings.Contains(marks[5].Reason, "is gone") {
		t.Errorf("missing file: got marks %v, want 3", marks)
	}
	if marks, err := store.ReadMarks(wiring.Config.Data); err != nil || len(marks) != 3 {
		t.Errorf("rewritten file: got marks %v, error %v; want 3", marks, err)
	}
	settle([]string{store.MarksName}, nil)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without marks: got %v from Stat, want the file to be removed", err)
	}
	if marks := settle(nil, nil); len(marks) != 0 {
		t.Errorf("after the file was removed on purpose: got marks %v, want none", marks)
	}
}

// accept-loss checks the WAL, including its end, as start-up does. If it finds corruption that no start-up has seen
// yet, it fails and reports why. Once a start-up has seen the corruption, accept-loss no longer fails on it, even if
// that start-up wrote nothing, as happens when a node finds none of its peers.
func TestAcceptLossRejectsUnseenWALCorruption(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	_, err := store.Claim(wiring.DB, store.Identity{Format: store.Format, Node: "db-0", Ring: "db-0,db-1,db-2",
		Shards: nodetest.Layout.Shards})
	l := nodetest.BeginWAL(t, wiring)
	for range 2 {
		l = nodetest.Store(t, wiring, l, store.RaftPart(store.RaftFamilyID(wiring.DB), nil, nil))
		var bad error
		l, bad = wal.NextSegment(l, 1)
		err = errors.Join(err, bad)
	}
	dataDir := t.TempDir()
	err = errors.Join(err, os.CopyFS(dataDir, os.DirFS(wiring.Config.Data)), os.Remove(wal.SegmentPath(dataDir, 3)))
	if err != nil {
		t.Fatal(err)
	}
	out := &bytes.Buffer{}
	for _, dry := range []bool{true, false} {
		if err = (offline.AcceptLoss{Data: dataDir, DryRun: dry}).Run(out); err == nil ||
			!strings.Contains(err.Error(), "segment 3 is missing") {
			t.Fatalf("got error %v and output %s, want an error that segment 3 is missing", err, out)
		}
	}
	started := *wiring
	started.Config.Data = dataDir
	if started.DB, err = nodetest.OpenStore(config.StoreOptions(started.Config)); err != nil {
		t.Fatal(err)
	}
	started.Log = slog.New(slog.DiscardHandler)
	found := mustReadWAL(t, &started, 2)
	marks, err := markLostWrites(&started.Node, found, map[int]shard.Mark{})
	if err != nil || len(marks) == 0 {
		t.Fatalf("start-up: got marks %v, error %v; want some marks", marks, err)
	}
	replayAndBegin(t, &started, found, 2)
	from := dataDir
	if dataDir = t.TempDir(); os.CopyFS(dataDir, os.DirFS(from)) != nil {
		t.Fatal("cannot copy the directory")
	}
	if err = (offline.AcceptLoss{Data: dataDir, DryRun: true}).Run(out); err != nil {
		t.Errorf("accept-loss after a start-up: %v", err)
	}
}
