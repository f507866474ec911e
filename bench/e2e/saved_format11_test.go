package e2e

import (
	"slices"
	"testing"

	"tandem/shard"
)

// Without db-1's directory, the last increments of the shards that it led, and the erasure of u38, are only in db-0's
// suffixes.
func TestSavedFormat11KeepsErasuresAndIncrements(t *testing.T) {
	t.Parallel()
	checkSavedFieldIndexes(t, savedErased, func(t *testing.T, c *testCluster) {
		c.expectBody(200, `"removed":[{"name":"db-3"`, "GET", "/admin/nodes?removed=true", "")
		c.keepsSavedErasures(t)
	})
}

func TestSavedBackupRestoresFieldIndexes(t *testing.T) {
	t.Parallel()
	checkRestoredFieldIndexes(t, savedErased)
}

// keepsSavedErasures checks that the cluster of format 11 lists its erasures, and that they hold against its backup,
// which has recorded only those of u10 and u11. A new user has taken the id u11, and u74 never existed.
func (c *testCluster) keepsSavedErasures(t *testing.T) {
	t.Helper()
	gone := []string{"u3", "u9", "u10", "u13", "u38", "u74"}

	want := []string{shard.ErasureHash("u11")}
	for _, id := range gone {
		want = append(want, shard.ErasureHash(id))
	}
	slices.Sort(want)
	if got := c.erasedHashes(); !slices.Equal(got, want) {
		t.Errorf("got the erasures %v, want %v", got, want)
	}

	c.eventually(204, "DELETE", "/api/user/heir", "") // it has the values that u21 gets back
	c.expectTandem("restore ../testdata/saved/"+savedErased.backup+" --overwrite", 0, "4 users left out as erased")
	for _, id := range gone {
		c.eventually(404, "GET", "/api/user/"+id, "")
	}
	c.expectBody(200, `"name":"Another"`, "GET", "/api/user/u11", "")
	c.eventually(200, "GET", "/api/user/u22", "") // it was only deleted
}
