package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/linxGnu/grocksdb"

	"tandem/internal/slow"
	"tandem/shard"
)

// The tests in this file corrupt table files and check what rocksbugs.go says about the linked RocksDB.

// smallTables limits the table files of a column family to a few blocks each.
func smallTables(t *testing.T, db DB, family *grocksdb.ColumnFamilyHandle) {
	t.Helper()
	if err := db.rocks.SetOptionsCF(family, []string{"target_file_size_base"}, []string{"40000"}); err != nil {
		t.Fatal(err)
	}
}

// tablesAt returns the files of a column family on one level, in the order of their keys.
func tablesAt(db DB, family string, level int) []grocksdb.LiveFileMetadata {
	files := slices.DeleteFunc(db.rocks.GetLiveFilesMetaData(), func(f grocksdb.LiveFileMetadata) bool {
		return f.ColumnFamilyName != family || f.Level != level
	})
	slices.SortFunc(files, func(a, b grocksdb.LiveFileMetadata) int { return bytes.Compare(a.SmallestKey, b.SmallestKey) })
	return files
}

// randomName returns a name that does not compress.
func randomName(rng *rand.Rand) string {
	text := make([]byte, 1000)
	for i := range text {
		text[i] = 'a' + byte(rng.IntN(26))
	}
	return string(text)
}

// leveled is a store whose shard 0 has files on three levels.
type leveled struct {
	db   DB
	ids  []string          // of every user that was ever written
	live map[string]uint64 // the LSN of each user that exists
}

func userKey(id string) []byte {
	_, bucket := shard.ShardOf(shard.Layout{Nodes: 1, Shards: 1}, id)
	return shard.AppendKey(nil, bucket, id)
}

// leveledStore builds a shard as a rebuild from a snapshot and later writes would leave it. Level 3 has users that were
// wiped. Level 1 has the wipe and the users written since, in several files. Level 0 has some updates.
func leveledStore(t *testing.T) leveled {
	t.Helper()
	db, err := Open(Options{Data: t.TempDir(), Shards: 1, CacheMB: 1}, Mode{Create: true})
	if err == nil {
		db, err = AddFamilies(db, []int{0})
	}
	if err != nil {
		t.Fatal(err)
	}
	smallTables(t, db, firstHandle(db))

	l := leveled{db: db, live: map[string]uint64{}}
	for i := range 400 {
		l.ids = append(l.ids, fmt.Sprint("u", i))
	}

	rng := rand.New(rand.NewPCG(1, 2))
	counts, lsn := &Buckets{}, uint64(0)
	write := func(ids []string, before ...Part) {
		entries := []shard.Entry{}
		for _, id := range ids {
			lsn++
			entry := shard.Entry{Result: shard.Created, ID: id, Name: randomName(rng), Epoch: 1, LSN: lsn}
			if l.live[id] > 0 {
				entry.Result = shard.Updated
			}
			entries = append(entries, entry)
			l.live[id] = lsn
		}
		part := EntriesPart(Copy{shard.Layout{Nodes: 1, Shards: 1}, 0, FamilyID(db, 0), counts, nil, nil}, entries, true, 1)
		if err := errors.Join(WriteBatch(db, JoinParts(nil, append(before, part))), FlushShard(db, 0)); err != nil {
			t.Fatal(err)
		}
	}

	write(l.ids[:200])
	write(l.ids[200:])
	down := grocksdb.NewCompactRangeOptions()
	down.SetChangeLevel(true)
	down.SetTargetLevel(3)
	db.rocks.CompactRangeCFOpt(firstHandle(db), grocksdb.Range{}, down)

	clear(l.live)
	*counts = Buckets{}
	write(l.ids[:100], WipePart(0, FamilyID(db, 0)))
	write(l.ids[100:200])
	write(l.ids[200:300])
	write(l.ids[50:150]) // a fourth file on level 0 triggers its compaction
	compactLevel0(t, db)
	write(l.ids[:10])

	if len(tablesAt(db, familyName(0), 1)) < 3 || len(tablesAt(db, familyName(0), 3)) < 3 {
		t.Fatalf("the shard has too few files: %+v", db.rocks.GetLiveFilesMetaData())
	}
	return l
}

// compactLevel0 waits until RocksDB has compacted level 0 of shard 0, which must have enough files to trigger that.
func compactLevel0(t *testing.T, db DB) {
	t.Helper()
	err := SetCompactions(db, true)
	for deadline := time.Now().Add(time.Minute); len(tablesAt(db, familyName(0), 0)) > 0; time.Sleep(time.Millisecond) {
		if err != nil || time.Now().After(deadline) {
			t.Fatal("level 0 is not compacted: ", err)
		}
	}
	if err = SetCompactions(db, false); err != nil {
		t.Fatal(err)
	}
}

// Places of a table file to corrupt.
const (
	firstBlock = 20  // the file opens, and its first block cannot be read
	metaIndex  = -73 // from the end: the file cannot be opened
)

// flipIn flips a bit of a file in place. A negative offset counts from the end.
func flipIn(t *testing.T, path string, at int) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text[(at+len(text))%len(text)] ^= 4
	if err = os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// corruptCopy copies the live files of a store, flips a bit in one, and opens the copy leniently, as a start does.
func corruptCopy(t *testing.T, db DB, name string, at int) DB {
	t.Helper()
	dir := t.TempDir()
	if err := cloneFiles(db.dir, dir); err != nil {
		t.Fatal(err)
	}

	path := filepath.Join(dir, name)
	text, err := os.ReadFile(path)
	if err = errors.Join(err, os.Remove(path), os.WriteFile(path, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	flipIn(t, path, at)

	copied, err := Open(Options{Data: dir, Shards: 1, CacheMB: 1}, Mode{Lenient: true})
	if err != nil {
		t.Fatal(err)
	}
	return copied
}

// checkGets fails the test if a point read returns anything but the correct user or a corruption error. It returns how
// many reads failed.
func checkGets(t *testing.T, db DB, l leveled) (failed int) {
	t.Helper()
	check := func(how, id string, value []byte) {
		t.Helper()
		r, err := DecodeValue(value)
		if value != nil && err != nil || r.LSN != l.live[id] {
			t.Fatalf("%s: %s is at LSN %d, want %d: %v", how, id, r.LSN, l.live[id], err)
		}
	}

	for _, id := range l.ids {
		if value, known := CachedUser(db, 0, userKey(id)); known {
			check("from memory", id, append([]byte(nil), value...))
		}

		value, err := GetUser(db, 0, userKey(id))
		if err == nil {
			check("from files", id, value)
		} else if failed++; !IsCorruption(err) {
			t.Fatal(err)
		}
	}
	return failed
}

// Wherever a table file is corrupt, a point read returns the right user or an error: never "not found", an older
// version, a wiped user or an empty value. The end of the file has its filter, index, range deletions and properties.
func TestAGetNeverHidesAnUnreadableBlock(t *testing.T) {
	slow.Repetition(t, "it copies and reads a store for each of 44 corrupt places")
	t.Parallel()
	l := leveledStore(t)
	file := tablesAt(l.db, familyName(0), 1)[1]

	places := []int{firstBlock, int(file.Size) / 2}
	for at := -1; at > -1500; at -= 36 {
		places = append(places, at)
	}
	noticed := 0
	for _, at := range places {
		db := corruptCopy(t, l.db, file.Name, at)
		noticed += min(1, checkGets(t, db, l))
	}
	if noticed < len(places)/2 {
		t.Errorf("only %d of %d flipped bits made a read fail", noticed, len(places))
	}
}

// A compaction that cannot read the first block of a level's second file fails, and keeps its inputs: once the block
// is readable again, every user is there.
func TestACompactionNeverDropsKeysAfterAReadError(t *testing.T) {
	t.Parallel()
	l := leveledStore(t)

	for _, level := range []int{1, 3} {
		name := tablesAt(l.db, familyName(0), level)[1].Name
		db := corruptCopy(t, l.db, name, firstBlock)
		db.rocks.CompactRangeCF(firstHandle(db), grocksdb.Range{})

		isCorrupt := func(f grocksdb.LiveFileMetadata) bool { return f.Name == name }
		if !slices.ContainsFunc(tablesAt(db, familyName(0), level), isCorrupt) {
			t.Fatalf("level %d: a compaction has replaced a file that it could not read", level)
		}

		flipIn(t, filepath.Join(db.dir, name), firstBlock)
		db.rocks.CompactRangeCF(firstHandle(db), grocksdb.Range{})
		if failed := checkGets(t, db, l); failed > 0 || len(tablesAt(db, familyName(0), 1)) > 0 {
			t.Errorf("level %d: %d reads fail, or the second compaction has failed", level, failed)
		}
	}
}

// A scan correctly crosses files below level 0 that each hold a part of a wipe. RocksDB opens each file only when the
// scan reaches it.
func TestAScanCrossesFilesWithAWipe(t *testing.T) {
	t.Parallel()
	l := leveledStore(t)
	scan := OpenScan(l.db, 0)
	defer CloseScan(scan)

	found := map[string]uint64{}
	err := WalkScan(scan, []byte{shard.UserPrefix}, []byte(EndOfKeys), func(key, value []byte) bool {
		id, _ := shard.KeyID(key)
		r, _ := DecodeValue(value) // a value that cannot be decoded gives LSN 0, which fails the comparison
		found[id] = r.LSN
		return true
	})
	if err != nil || !maps.Equal(found, l.live) {
		t.Errorf("got %d users, want %d at their latest versions; error %v", len(found), len(l.live), err)
	}
}

// UnreadableShards finds a corrupt file at any position of any level, also below a wipe.
func TestUnreadableShardsFindsEveryFile(t *testing.T) {
	t.Parallel()
	l := leveledStore(t)

	for _, level := range []int{0, 1, 3} {
		files := tablesAt(l.db, familyName(0), level)
		for _, file := range files[:min(len(files), 3)] {
			if bad, err := UnreadableShards(corruptCopy(t, l.db, file.Name, metaIndex)); err != nil || bad[0] == "" {
				t.Errorf("%s on level %d is corrupt: got unreadable shards %v, error %v; want shard 0", file.Name, level, bad, err)
			}
		}
	}
}

// The iterators over Raft's state and the store-local keys report an unreadable first block of a level's second file.
func TestOtherIteratorsReportAnUnreadableFile(t *testing.T) {
	t.Parallel()
	c := Options{Data: t.TempDir(), Shards: 1, CacheMB: 1}
	o := databaseOptions(NewOptions(), c, grocksdb.NewLRUCache(1<<20))
	o.SetCreateIfMissingColumnFamilies(true)
	names := []string{"default", raftFamily}
	rocks, families, err := grocksdb.OpenDbColumnFamilies(o, c.Data, names, []*grocksdb.Options{o, o})
	if err != nil {
		t.Fatal(err)
	}
	db := newDB(c, o, nil, rocks, names[1:], families[1:]) // skip the default family, whose handle newDB would destroy

	rng := rand.New(rand.NewPCG(3, 4))
	for at, family := range families {
		name := names[at]
		smallTables(t, db, family)
		for range 2 { // files that overlap, so that the compaction rewrites them
			for i := range 200 {
				err = errors.Join(err, db.rocks.PutCF(db.write, family, fmt.Append(nil, "k", i), []byte(randomName(rng))))
			}
			err = errors.Join(err, db.rocks.FlushCF(family, grocksdb.NewDefaultFlushOptions()))
		}
		if err != nil {
			t.Fatal(err)
		}
		db.rocks.CompactRangeCF(family, grocksdb.Range{})

		for _, at := range []int{firstBlock, metaIndex} {
			corrupt := corruptCopy(t, db, tablesAt(db, name, 1)[1].Name, at)
			_, met := ReadRaftState(corrupt)
			if name != raftFamily {
				met = CheckLocal(corrupt)
			}
			if !IsCorruption(met) {
				t.Errorf("%s, corrupt at offset %d: got %v, want corruption", name, at, met)
			}
		}
	}
}

// Salvage affects only the key range of the file that cannot be opened. Outside that range, every user keeps its newest
// version, and no wiped user comes back. The original store is not changed.
func TestSalvageKeepsTheOrderOfLevels(t *testing.T) {
	t.Parallel()
	l := leveledStore(t)

	for _, level := range []int{3, 1} {
		lost := tablesAt(l.db, familyName(0), level)[1]
		corrupt := corruptCopy(t, l.db, lost.Name, metaIndex)

		dir := t.TempDir()
		if err := Salvage(corrupt.dir, dir); err != nil {
			t.Fatalf("level %d: %v", level, err)
		}
		db, err := Open(Options{Data: dir, Shards: 1, CacheMB: 1}, Mode{})
		if err != nil {
			t.Fatalf("level %d: %v", level, err)
		}
		left, _, err := ReadLeftover(db, 0, true)
		if err != nil {
			t.Fatalf("level %d: %v", level, err)
		}

		found := map[string]uint64{}
		for _, u := range left.Users {
			found[u.ID] = u.LSN
		}
		for _, id := range l.ids {
			key := userKey(id)
			inLost := level == 1 && bytes.Compare(key, lost.SmallestKey) >= 0 && bytes.Compare(key, lost.LargestKey) <= 0
			if !inLost && found[id] != l.live[id] {
				t.Fatalf("level %d: %s is left at LSN %d, want %d", level, id, found[id], l.live[id])
			}
		}

		tables, _, err := listTables(corrupt.dir, corrupt.options, []string{"default", familyName(0)})
		if err != nil || len(tables) != len(db.rocks.GetLiveFilesMetaData())+1 {
			t.Errorf("level %d: the store has %d files, want one more than its copy: %v", level, len(tables), err)
		}
	}
}
