package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"tandem/bench/check"
	"tandem/internal/slow"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire/api"
)

// indexedRelease is a release whose saved cluster has indexes on fields.
type indexedRelease struct {
	format  int
	archive string
	layout  shard.Layout
	backup  string
	changes int // in the cluster, since the end of the backup
}

var (
	savedDense   = indexedRelease{9, "format-9", savedLayouts[9], "backup-format-3-cabe7a33", 35}
	savedSparse  = indexedRelease{10, "format-10", savedLayouts[10], "backup-format-3-1fc2b949", 38}
	savedResized = indexedRelease{10, "format-10-d733f522", shard.Layout{Nodes: 4, Shards: 10}, "backup-format-3-d733f522", 36}
	savedErased  = indexedRelease{11, "format-11", savedLayouts[11], "backup-format-4-5d7713ef", 42}
)

// Without db-1's directory, the last changes to the indexed fields of the shards that it led are only in db-0's
// suffixes.
func TestSavedFormat9KeepsFieldIndexes(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	checkSavedFieldIndexes(t, savedDense)
}

// checkSavedFieldIndexes starts a release's saved cluster, with and without db-1's directory. Further checks
// run last, and may change the users.
func checkSavedFieldIndexes(t *testing.T, r indexedRelease, further ...func(*testing.T, *testCluster)) {
	for name, losesLeader := range map[string]bool{"all nodes": false, "without db-1": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plan, users := unpackArchive(t, r.archive, r.layout)
			for _, node := range plan.Names {
				if got, err := store.CheckFormat(filepath.Join(plan.Dir, node)); err != nil || got != r.format {
					t.Fatalf("%s: got format %d (error: %v), want %d", node, got, err, r.format)
				}
			}
			if losesLeader {
				succeed(t, os.RemoveAll(filepath.Join(plan.Dir, "db-1")))
			}
			c := startSaved(t, plan)

			c.hasSavedUsers(t, users)
			c.hasSavedIndexes(t, users)
			c.servesFromIndexes(t, c.savedResponses(t, "lists.json"))
			if r.format >= savedSparse.format {
				c.scansForMissingValues(t, c.savedResponses(t, "sparse.json"))
			}
			if !losesLeader {
				c.hasSavedEvents(t, r.format)
				c.continuesSavedBackup(t, r.backup, r.changes)
			}
			c.hasSavedConstraints(t, users, 2)
			c.acceptsSavedETag(t, users["u1"])
			for _, checkMore := range further {
				checkMore(t, c)
			}
		})
	}
}

func TestOlderSavedBackupsRestoreFieldIndexes(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	for _, r := range []indexedRelease{savedDense, savedSparse, savedResized} {
		t.Run(r.backup, func(t *testing.T) {
			t.Parallel()
			checkRestoredFieldIndexes(t, r)
		})
	}
}

// checkRestoredFieldIndexes restores a release's saved backup into a new cluster.
func checkRestoredFieldIndexes(t *testing.T, r indexedRelease) {
	saved, _ := unpackArchive(t, r.archive, r.layout)
	lists := (&testCluster{plan: saved}).savedResponses(t, "restored.json")

	plan := planTest(t, 3)
	plan.Shards = saved.Shards // a list without an order goes by shard
	c := startPlan(t, plan)
	c.mustTandem("restore", "../testdata/saved/"+r.backup)
	c.servesFromIndexes(t, lists)
}

// servesFromIndexes checks that the replicas' indexes match their users, and then is hasLists for queries that an
// index must serve.
func (c *testCluster) servesFromIndexes(t *testing.T, lists map[string][]string) {
	t.Helper()
	if failures := check.ReplicaFailures(check.Replicas(c.plan.Addrs, patience)); len(failures) > 0 {
		t.Errorf("got the failures %q, want complete and correct indexes", failures)
	}

	for path := range lists {
		awaitText(t, "the source of "+path, func() (string, error) {
			return c.eventually(200, "GET", path, "").header.Get(api.SourceHeader), nil
		}, "index")
	}
	c.hasLists(t, lists)
}
