package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/gateway/api"
	"tandem/node/store"
)

// Without db-1's directory, the last changes to the nested attributes of the shards that it led are only in db-0's
// suffixes.
func TestSavedFormat10KeepsNestedAndSparseIndexes(t *testing.T) {
	t.Parallel()
	for name, losesLeader := range map[string]bool{"all nodes": false, "without db-1": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plan, users := unpackSaved(t, 10)
			for _, node := range plan.Names {
				format, err := store.CheckFormat(filepath.Join(plan.Dir, node))
				if err != nil || format != store.SparseIndexFormat {
					t.Fatalf("%s: got format %d (error: %v), want %d", node, format, err, store.SparseIndexFormat)
				}
			}
			if losesLeader {
				succeed(t, os.RemoveAll(filepath.Join(plan.Dir, "db-1")))
			}
			c := startSaved(t, plan)

			c.hasSavedUsers(t, users)
			c.hasSavedIndexes(t, users)
			c.servesFromIndexes(t, c.savedResponses(t, "lists.json"))
			c.scansForMissingValues(t, c.savedResponses(t, "sparse.json"))
			if !losesLeader {
				c.hasSavedEvents(t, 10)
				c.continuesSavedBackup(t, "backup-format-3-1fc2b949", 38)
			}
			c.hasSavedConstraints(t, users, 2)
			c.acceptsSavedETag(t, users["u1"])
		})
	}
}

// scansForMissingValues is hasLists for lists in the order of a sparse index, whose first page reaches the users
// without a value. A build that took such an index for a dense one would leave them out.
func (c *testCluster) scansForMissingValues(t *testing.T, lists map[string][]string) {
	t.Helper()
	for path := range lists {
		awaitText(t, "the reason to scan for "+path, func() (string, error) {
			code, _, _ := strings.Cut(c.eventually(200, "GET", path, "").header.Get(api.ScanHeader), ";")
			return code, nil
		}, api.ScanMissingValues)
	}
	c.hasLists(t, lists)
}
