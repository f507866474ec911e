package store

import (
	"fmt"
	"testing"

	"tandem/shard"
)

// A user that is only in a table file is unknown to CachedUser until GetUser has loaded it into the cache.
func TestCachedUserReadsNoFile(t *testing.T) {
	db, err := openForTest(Options{Data: t.TempDir(), Shards: 1, CacheMB: 8})
	if err == nil {
		db, err = AddFamilies(db, []int{0})
	}
	if err != nil {
		t.Fatal(err)
	}
	entries, counts := []shard.Entry{}, Buckets{}
	for i := range 2000 {
		entries = append(entries, shard.Entry{Result: shard.Created, ID: fmt.Sprint("u", i), Name: "n", Epoch: 1,
			LSN: uint64(i + 1)})
	}
	part := EntriesPart(Copy{shard.Layout{Nodes: 1, Shards: 1}, 0, FamilyID(db, 0), &counts, nil}, entries, true, 1)
	if err := WriteBatch(db, JoinParts(nil, []Part{part})); err != nil {
		t.Fatal(err)
	}
	keyOf := func(id string) []byte {
		_, bucket := shard.ShardOf(shard.Layout{Nodes: 1, Shards: 1}, id)
		return shard.AppendKey(nil, bucket, id)
	}
	if value, known := CachedUser(db, 0, keyOf("u7")); value == nil || !known {
		t.Error("a user in a memtable is unknown")
	}
	if err := FlushShard(db, 0); err != nil {
		t.Fatal(err)
	}
	if value, known := CachedUser(db, 0, keyOf("u7")); value != nil || known {
		t.Errorf("a user that is only in a file is known: %q", value)
	}
	if value, known := CachedUser(db, 0, keyOf("nobody")); value != nil || !known {
		t.Error("the filter does not rule out a missing user")
	}
	if value, err := GetUser(db, 0, keyOf("u7")); value == nil || err != nil {
		t.Fatalf("GetUser: got %q, error %v; want the user", value, err)
	}
	if value, known := CachedUser(db, 0, keyOf("u7")); value == nil || !known {
		t.Error("a user that was read is not cached")
	}
}
