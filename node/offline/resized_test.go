package offline

import (
	"errors"
	"io"
	"strings"
	"testing"

	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
)

// resizedDirectory returns the directory of a node that joined later, and has a replica of shard 7 only.
func resizedDirectory(t *testing.T) string {
	dir := t.TempDir()
	db := nodetest.Wiring(t, dir, nodetest.Layout, 0, 7).DB
	defer store.Close(db)

	identity, err := store.Claim(db, store.Identity{Format: store.Format, Node: "db-3", Shards: nodetest.Layout.Shards})
	_, assignErr := store.AssignSlot(db, identity, 3)
	if err = errors.Join(err, assignErr); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestDiscardOnANodeThatJoinedLater(t *testing.T) {
	dir := resizedDirectory(t)
	if err := store.WriteVerdicts(dir, map[int]store.Verdict{7: {Dispute: "they differ"}}); err != nil {
		t.Fatal(err)
	}

	err := discard(Discard{Data: dir, Shards: []int{3}, Force: true}, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "no replica of shard 3") {
		t.Errorf("a shard that the node never had: got %v, want an error that says so", err)
	}

	err = discard(Discard{Data: dir, Shards: []int{7}}, io.Discard)
	if marks, _ := store.ReadMarks(dir); err != nil || marks[7].Reason != shard.Discarded {
		t.Errorf("got marks %v, error %v; want shard 7 discarded", marks, err)
	}
}

func TestResizedDirectoryNeedsNoMigration(t *testing.T) {
	var out strings.Builder
	err := migrateDirectory(Migrate{Data: resizedDirectory(t)}, &out)
	if err != nil || !strings.Contains(out.String(), "already has format 6") {
		t.Errorf("got %q, error %v; want nothing to do", &out, err)
	}
}
