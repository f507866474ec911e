package store

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"reflect"
	"syscall"
	"testing"

	"tandem/shard"
	"tandem/shard/views"
)

// RocksDB preallocates disk space. A nearly empty store must stay small nevertheless.
func TestSmallStorePreallocatesLittle(t *testing.T) {
	c := Options{Data: t.TempDir(), Shards: 3, CacheMB: 8}
	db, err := openForTest(c)
	if err != nil {
		t.Fatal(err)
	}
	if db, err = AddFamilies(db, []int{0, 2}); err != nil {
		t.Fatal(err)
	}
	if err := PutLocal(db, "some", []byte("thing")); err != nil {
		t.Fatal(err)
	}
	taken := int64(0)
	err = filepath.WalkDir(c.Data, func(path string, _ fs.DirEntry, err error) error {
		var about syscall.Stat_t
		if err == nil {
			err = syscall.Stat(path, &about)
		}
		taken += about.Blocks * 512
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if most := int64(6 << 20); taken > most {
		t.Errorf("a nearly empty store takes %d bytes of disk, want at most %d", taken, most)
	}
}

// BenchmarkWriteBatch measures RocksDB alone, without the WAL, for group commits of 16 creates in 16 shards.
func BenchmarkWriteBatch(b *testing.B) {
	c := Options{Data: b.TempDir(), Shards: 16, CacheMB: 8}
	db, err := openForTest(c)
	if err != nil {
		b.Fatal(err)
	}
	held := make([]int, c.Shards)
	for s := range held {
		held[s] = s
	}
	if db, err = AddFamilies(db, held); err != nil {
		b.Fatal(err)
	}
	layout, counts := shard.Layout{Nodes: 3, Shards: c.Shards}, make([]Buckets, c.Shards)
	group, batch := make([]Part, c.Shards), []byte(nil)
	for lsn := uint64(1); b.Loop(); lsn++ {
		for s := range group {
			n := shard.Entry{Result: shard.Created, ID: fmt.Sprintf("user-%d-%d", s, lsn*7919%1000003),
				Name: "Ada Lovelace", Email: "ada@example.org", Epoch: 1, LSN: lsn}
			group[s] = EntriesPart(Copy{layout, s, FamilyID(db, s), &counts[s], nil, nil}, []shard.Entry{n}, lsn == 1, 1)
		}
		batch = JoinParts(batch, group)
		if err := WriteBatch(db, batch); err != nil {
			b.Fatal(err)
		}
	}
}

func TestSavedEntriesAreReadBackInOrder(t *testing.T) {
	db, err := openForTest(Options{Data: t.TempDir(), Shards: testLayout.Shards, CacheMB: 1})
	if err == nil {
		db, err = AddFamilies(db, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	write := func(saved ...views.SavedEntry) {
		if err := WriteBatch(db, JoinParts(nil, []Part{RaftPart(RaftFamilyID(db), saved, nil)})); err != nil {
			t.Fatal(err)
		}
	}
	write(views.SavedEntry{Key: "s", Value: []byte("1")}, views.SavedEntry{Key: "e2", Value: []byte("2")},
		views.SavedEntry{Key: "e1", Value: []byte{}})
	write(views.SavedEntry{Key: "e3", Value: []byte("3")}, views.SavedEntry{Key: "e3", Delete: true},
		views.SavedEntry{Key: "e2", Delete: true}, views.SavedEntry{Key: "e2", Value: []byte("4")})
	got, err := ReadRaftState(db)
	want := []views.SavedEntry{{Key: "e1", Value: []byte{}}, {Key: "e2", Value: []byte("4")}, {Key: "s",
		Value: []byte("1")}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v\n got %+v\nwant %+v", err, got, want)
	}
}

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
	part := EntriesPart(Copy{shard.Layout{Nodes: 1, Shards: 1}, 0, FamilyID(db, 0), &counts, nil, nil}, entries, true, 1)
	if err := WriteBatch(db, JoinParts(nil, []Part{part})); err != nil {
		t.Fatal(err)
	}
	keyOf := func(id string) []byte {
		_, bucket := shard.ShardOf(shard.Layout{Nodes: 1, Shards: 1}, id)
		return shard.AppendKey(nil, bucket, id)
	}
	if value, known := CachedUser(db, 0, keyOf("u7")); value == "" || !known {
		t.Error("a user in a memtable is unknown")
	}
	if err := FlushShard(db, 0); err != nil {
		t.Fatal(err)
	}
	if value, known := CachedUser(db, 0, keyOf("u7")); value != "" || known {
		t.Errorf("a user that is only in a file is known: %q", value)
	}
	if value, known := CachedUser(db, 0, keyOf("nobody")); value != "" || !known {
		t.Error("the filter does not rule out a missing user")
	}
	if value, err := GetUser(db, 0, keyOf("u7")); value == nil || err != nil {
		t.Fatalf("GetUser: got %q, error %v; want the user", value, err)
	}
	if value, known := CachedUser(db, 0, keyOf("u7")); value == "" || !known {
		t.Error("a user that was read is not cached")
	}
}
