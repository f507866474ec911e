package e2e

import (
	"strings"
	"testing"

	"tandem/internal/slow"
	"tandem/wire/api"
)

// Without db-1's directory, the last changes to the nested attributes of the shards that it led are only in db-0's
// suffixes.
func TestSavedFormat10KeepsNestedAndSparseIndexes(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	checkSavedFieldIndexes(t, savedSparse)
}

// Without db-1's directory, the last changes to the shards that it led, also to private attributes, are only in the
// suffixes of db-3, which was added.
func TestSavedProtocol11KeepsIndexesAndPrivateAttributesAfterAResize(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	checkSavedFieldIndexes(t, savedResized)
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
