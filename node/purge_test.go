package main

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/internal/slow"
	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/purge"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/space"
)

// eventually polls until a condition is true. Its timeout only keeps a failing test from hanging.
func eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timeout waiting until %s", what)
		}
	}
}

// writeAll applies the same write to each user.
func writeAll(t *testing.T, c client, ids []string, op shard.Op, name string) {
	t.Helper()
	for _, id := range ids {
		m := write(id, op, 1)
		m.Record.Name = name
		_, _ = rand.Read(m.Request[:])

		if a := c.askServed(m); !slices.Contains([]shard.Result{shard.Created, shard.Updated, shard.Deleted}, a.Result) {
			t.Fatalf("%s: got %+v, want a successful write", id, a)
		}
	}
}

func TestBothReplicasCompactAfterAMassDelete(t *testing.T) {
	slow.Test(t, "it syncs a thousand writes one by one, and then waits for the compactions")
	t.Parallel()
	wirings, view, ids := startCluster(t), shard.InitialView(testLayout, 0), idsOf(0, 520)
	replicas := []*bus.Wiring{wirings[view.Leader], wirings[view.Backup]}
	leader := connect(t, replicas[0])

	writeAll(t, leader, ids, shard.Create, "n")
	for _, w := range replicas {
		eventually(t, "the users are in files", func() bool {
			nodetest.AwaitRocksDB(t, &w.Storage)
			err := store.FlushShard(w.DB, 0)
			return err == nil && len(store.TablesOf(w.DB, 0).Names) > 0
		})
	}

	writeAll(t, leader, ids[20:], shard.Delete, "")

	for _, w := range replicas {
		nodetest.AwaitRocksDB(t, &w.Storage)
		eventually(t, "the tombstones and the deleted users are gone", func() bool {
			garbage, err := store.GarbageOf(w.DB, 0, 20)
			return err == nil && garbage.Deletes == 0 && store.TablesOf(w.DB, 0).Clean
		})

		if text := line(t, w, "DIGEST 0"); !strings.Contains(text, `"users":20`) {
			t.Errorf("%s: got %s, want 20 users", w.Config.Name, text)
		}
	}
}

// The schedule is based on the purge record in the store, so it survives restarts. The purge must also wait for a scan
// that keeps replaced files open.
func TestAPurgeStartsByItselfAndWaitsForScans(t *testing.T) {
	slow.Test(t, "a purge waits 20 s for the old WAL segments to expire")
	t.Parallel()
	w := startCluster(t)[shard.InitialView(testLayout, 0).Leader]
	leader, ids, marker := connect(t, w), idsOf(0, 1), rand.Text()

	writeAll(t, leader, ids, shard.Create, marker)
	nodetest.AwaitRocksDB(t, &w.Storage)
	if err := store.FlushShard(w.DB, 0); err != nil {
		t.Fatal(err)
	}
	scan := bus.OpenScan(&w.Replicas, 0, bus.ScanUsers)
	writeAll(t, leader, ids, shard.Delete, "")

	if found := fmt.Sprint(nodetest.FilesContaining(w.Config.Data, marker)); !strings.Contains(found, ".sst") || !strings.Contains(found, ".wal") {
		t.Fatalf("before the purge: got the name in %s, want it in a table file and in the WAL", found)
	}

	// Start the purge loop as a restart would, 23 hours after the last purge.
	old := store.PurgeRecord{Since: time.Now().Add(-23 * time.Hour)}
	if err := store.PutLocal(w.DB, store.PurgeKey, store.EncodePurge(old)); err != nil {
		t.Fatal(err)
	}
	own, fresh := *w, bus.NewPurges()
	own.Config.PurgeWithin = 24 * time.Hour
	own.Purges.Requests, own.Purges.Status = fresh.Requests, fresh.Status
	deleted := time.Now().Truncate(time.Millisecond)
	go purge.Run(&own.Node, &w.Replicas, purge.Wire(&own))

	eventually(t, "the purge waits for the scan", func() bool {
		return strings.Contains(bus.QueryPurgeStatus(&own.Storage).Step, "scans")
	})
	time.Sleep(300 * time.Millisecond)
	if found := nodetest.FilesContaining(w.Config.Data, marker); len(found) != 1 || !bus.QueryPurgeStatus(&own.Storage).PurgedUpTo.IsZero() {
		t.Errorf("while the scan is open: got status %+v and the name in %v; want an unfinished purge and one file", bus.QueryPurgeStatus(&own.Storage), found)
	}

	store.CloseScan(scan.Scan)
	eventually(t, "the purge ends", func() bool { return !bus.QueryPurgeStatus(&own.Storage).PurgedUpTo.IsZero() })

	if found := nodetest.FilesContaining(w.Config.Data, marker); len(found) > 0 || !store.TablesOf(w.DB, 0).Clean {
		t.Errorf("after the purge: got the name in %v, want no file and clean tables", found)
	}
	if record, recorded := purge.LoadRecord(&w.Node, w.DB); !recorded || !record.Purged || record.Since.Before(deleted) {
		t.Errorf("got purge record %+v, want one of this purge", record)
	}
}

// SealWAL must delete the spare, a pruned segment's file that is kept for reuse. That file still contains its old
// batches, and those beyond the end of the new segment would never be overwritten.
func TestSealRemovesTheSpareSegment(t *testing.T) {
	w := startCluster(t)[0]
	marker := rand.Text()

	plantSpare := func() {
		content := bytes.Repeat([]byte(marker), space.MinSegmentBytes/len(marker)+1)[:space.MinSegmentBytes]
		staged := filepath.Join(t.TempDir(), "spare")
		if err := os.WriteFile(staged, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(staged, filepath.Join(w.Config.Data, "wal", "spare.wal")); err != nil {
			t.Fatal(err)
		}
	}

	// The first call only waits until the pruning loop is idle.
	if _, err := bus.SealWAL(w.Purges.Retire, w.Purges.Seal); err != nil {
		t.Fatal(err)
	}
	retired := make(chan error, 1)
	w.Purges.Retire <- retired
	<-retired
	plantSpare()

	if _, err := bus.SealWAL(w.Purges.Retire, w.Purges.Seal); err != nil {
		t.Fatal(err)
	}
	if found := nodetest.FilesContaining(w.Config.Data, marker); len(found) > 0 {
		t.Errorf("the old spare's content is still in %v", found)
	}
}
