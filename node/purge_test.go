package main

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/node/store"
	"tandem/shard"
	"tandem/wire"
)

// eventually polls until a condition is true. The limit only ends a test that would hang.
func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timeout waiting until %s", what)
		}
	}
}

// filesWith returns the files below a directory that contain the marker uncompressed.
func filesWith(dir, marker string) (paths []string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name() == "LOCK" { // closing that file would release RocksDB's lock
			return nil
		}
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(marker)) {
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}

// idsInShard returns n ids of users in shard 0.
func idsInShard(n int) (ids []string) {
	for i := 0; len(ids) < n; i++ {
		id := fmt.Sprint("user-", i)
		if s, _ := shard.ShardOf(testLayout, id); s == 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

// writeAll does the same write to each user.
func writeAll(t *testing.T, c client, ids []string, op wire.Op, name string) {
	t.Helper()
	for _, id := range ids {
		m := write(id, op, 1)
		m.Record.Name = name
		_, _ = rand.Read(m.Request[:])

		if a := c.askServed(m); !slices.Contains([]wire.Result{wire.Created, wire.Updated, wire.Deleted}, a.Result) {
			t.Fatalf("%s: %+v", id, a)
		}
	}
}

func TestBothReplicasCompactAfterAMassDelete(t *testing.T) {
	t.Parallel()
	wirings, view, ids := startCluster(t), shard.InitialView(testLayout, 0), idsInShard(520)
	replicas := []*wiring{wirings[view.Leader], wirings[view.Backup]}
	leader := connect(t, replicas[0])

	writeAll(t, leader, ids, wire.Create, "n")
	for _, w := range replicas {
		eventually(t, "the users are in files", func() bool {
			settleTables(t, &w.storage)
			err := store.FlushShard(w.DB, 0)
			return err == nil && len(store.TablesOf(w.DB, 0).Names) > 0
		})
	}

	writeAll(t, leader, ids[20:], wire.Delete, "")

	for _, w := range replicas {
		settleTables(t, &w.storage)
		eventually(t, "the tombstones and the deleted users are gone", func() bool {
			garbage, err := store.GarbageOf(w.DB, 0, 20)
			return err == nil && garbage.Deletes == 0 && store.TablesOf(w.DB, 0).Clean
		})

		if text := line(t, w, "DIGEST 0"); !strings.Contains(text, `"users":20`) {
			t.Errorf("%s: %s", w.Config.Name, text)
		}
	}
}

// The schedule counts from the record in the store, so it holds across restarts. The purge must also wait for a scan
// that holds replaced files.
func TestAPurgeStartsByItselfAndWaitsForScans(t *testing.T) {
	t.Parallel()
	w := startCluster(t)[shard.InitialView(testLayout, 0).Leader]
	leader, ids, marker := connect(t, w), idsInShard(1), rand.Text()

	writeAll(t, leader, ids, wire.Create, marker)
	settleTables(t, &w.storage)
	if err := store.FlushShard(w.DB, 0); err != nil {
		t.Fatal(err)
	}
	scan := scanOf(&w.handles, 0)
	writeAll(t, leader, ids, wire.Delete, "")

	if found := fmt.Sprint(filesWith(w.Config.Data, marker)); !strings.Contains(found, ".sst") || !strings.Contains(found, ".wal") {
		t.Fatalf("before the purge the name is in %s", found)
	}

	// The loop as a restart would begin it, 23 hours after the last purge.
	old := store.PurgeRecord{Since: time.Now().Add(-23 * time.Hour)}
	if err := store.PutLocal(w.DB, store.PurgeKey, store.PurgeBytes(old)); err != nil {
		t.Fatal(err)
	}
	restarted, own, fresh := w.node, w.storage, newPurgeHandle()
	restarted.Config.PurgeWithin = 24 * time.Hour
	own.Purges.Requests, own.Purges.Status = fresh.Requests, fresh.Status
	deleted := time.Now().Truncate(time.Millisecond)
	go runPurges(&restarted, &w.handles, &own)

	eventually(t, "it waits for the scan", func() bool { return strings.Contains(purgeStatusOf(&own).Step, "scans") })
	time.Sleep(3 * purgePoll)
	if found := filesWith(w.Config.Data, marker); len(found) != 1 || !purgeStatusOf(&own).PurgedUpTo.IsZero() {
		t.Errorf("while the scan is open: %+v, and the name is in %v", purgeStatusOf(&own), found)
	}

	store.CloseScan(scan.Scan)
	eventually(t, "it ends", func() bool { return !purgeStatusOf(&own).PurgedUpTo.IsZero() })

	if found := filesWith(w.Config.Data, marker); len(found) > 0 || !store.TablesOf(w.DB, 0).Clean {
		t.Errorf("after the purge the name is in %v", found)
	}
	if record, recorded := loadPurgeRecord(&w.node, w.DB); !recorded || !record.Purged || record.Since.Before(deleted) {
		t.Errorf("the next start reads %+v", record)
	}
}

// The spare is a pruned segment with all its batches, and a segment made from it keeps them behind its end.
func TestTheSpareDoesNotOutliveASeal(t *testing.T) {
	w := startCluster(t)[0]
	marker := rand.Text()

	plantSpare := func() {
		content := bytes.Repeat([]byte(marker), store.SegmentBytes/len(marker)+1)[:store.SegmentBytes]
		staged := filepath.Join(t.TempDir(), "spare")
		if err := os.WriteFile(staged, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(staged, filepath.Join(w.Config.Data, "wal", "spare.wal")); err != nil {
			t.Fatal(err)
		}
	}

	// The first seal lets the pruning loop finish the spare that it makes at the start.
	if _, err := sealLog(&w.storage); err != nil {
		t.Fatal(err)
	}
	retired := make(chan error, 1)
	w.Purges.Retire <- retired
	<-retired
	plantSpare()

	if _, err := sealLog(&w.storage); err != nil {
		t.Fatal(err)
	}
	if found := filesWith(w.Config.Data, marker); len(found) > 0 {
		t.Errorf("the old spare lives on as %v", found)
	}
}

func TestRetiredSegmentsAreNeitherReusedNorKeptForABackup(t *testing.T) {
	node := &node{Config: config{Data: t.TempDir(), WalKeepMB: 1024}, Log: slog.New(slog.DiscardHandler)}
	if err := os.Mkdir(filepath.Join(node.Config.Data, "wal"), 0o700); err != nil {
		t.Fatal(err)
	}

	var segments []segmentNote
	for n := uint64(1); n <= 4; n++ {
		if err := os.WriteFile(store.SegmentPath(node.Config.Data, n), []byte("batch"), 0o600); err != nil {
			t.Fatal(err)
		}
		segments = append(segments, segmentNote{Number: n, Last: n, Bytes: 1, Closed: -2 * shard.KeepLogFor, Retired: n <= 2})
	}

	left := prune(node, segments, 4, false, true)
	if files := filesWith(node.Config.Data, "batch"); len(left) != 2 || len(files) != 2 {
		t.Errorf("left: %+v in %v", left, files)
	}
}

func TestARequestIsServedByAPurgeThatStartsAfterIt(t *testing.T) {
	requested, first := admitPurge(nil, "a", 3, "compacting")
	if requested[0].round != 4 || first.State != shard.PurgeRunning || !strings.Contains(first.Detail, "queued") {
		t.Errorf("during an earlier purge: %+v, %+v", requested, first)
	}

	requested, again := admitPurge(requested, "a", 4, "compacting")
	if len(requested) != 1 || again.Detail != "compacting" {
		t.Errorf("the same id during its purge: %+v, %+v", requested, again)
	}

	for i := range 2 * purgeIDsKept {
		requested, _ = admitPurge(requested, fmt.Sprint(i), 4, "")
	}
	if len(requested) != purgeIDsKept {
		t.Errorf("%d ids are kept", len(requested))
	}
}
