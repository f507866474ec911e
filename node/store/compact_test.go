package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/linxGnu/grocksdb"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/space"
)

// garbageUsers is how many users layeredShard has: 40 in each bucket.
const garbageUsers = 40 * 256

// garbageKey returns the key of the nth user in key order.
func garbageKey(n int) []byte {
	return binary.BigEndian.AppendUint32([]byte{shard.UserPrefix, byte(n / 40), 2}, uint32(n))
}

// noise returns incompressible bytes, so that they appear unchanged in a table file.
func noise(seed, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16)}).Read(b)
	return b
}

func mustDo(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// layeredShard returns a store whose shard 0 is laid out like a large one, with many files in level 3, and which
// compacts only when told to.
func layeredShard(t *testing.T) (DB, Options) {
	t.Helper()
	c := Options{Data: t.TempDir(), Shards: 1, CacheMB: 8}
	db, err := Open(c, Mode{Create: true})
	mustDo(t, err)
	db, err = AddFamilies(db, []int{0})
	mustDo(t, err)
	mustDo(t, db.rocks.SetOptionsCF(firstHandle(db), []string{"target_file_size_base"}, []string{"65536"}))

	for n := range garbageUsers {
		mustDo(t, db.rocks.PutCF(db.write, firstHandle(db), garbageKey(n), noise(n, 100)))
	}

	options := grocksdb.NewCompactRangeOptions()
	defer options.Destroy()
	options.SetBottommostLevelCompaction(grocksdb.KForce)
	options.SetChangeLevel(true)
	options.SetTargetLevel(3)
	db.rocks.CompactRangeCFOpt(firstHandle(db), grocksdb.Range{}, options)

	if tables := TablesOf(db, 0); len(tables.Names) < 10 || tables.Deepest != 3 || !tables.Clean {
		t.Fatalf("got tables %+v, want at least 10 clean files down to level 3", tables)
	}

	return db, c
}

func deleteUsers(t *testing.T, db DB, from, to, step int) {
	t.Helper()
	for n := from; n < to; n += step {
		mustDo(t, db.rocks.DeleteCF(db.write, firstHandle(db), garbageKey(n)))
	}
}

// inTables reports whether any table file in the directory, live or not, contains the marker.
func inTables(t *testing.T, db DB, marker []byte) bool {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(db.dir, "*"+tableSuffix))
	mustDo(t, err)

	return slices.ContainsFunc(paths, func(path string) bool {
		content, _ := os.ReadFile(path) // it may have been deleted since
		return bytes.Contains(content, marker)
	})
}

func countUsers(t *testing.T, db DB) (users int) {
	t.Helper()
	scan := OpenScan(db, 0)
	defer CloseScan(scan)
	mustDo(t, WalkScan(scan, []byte{shard.UserPrefix}, []byte(EndOfKeys), func(_, _ []byte) bool {
		users++
		return true
	}))
	return users
}

func TestGarbageIsCountedAcrossARestartAndCompacted(t *testing.T) {
	t.Parallel()
	db, c := layeredShard(t)
	deleteUsers(t, db, 0, 6000, 1)
	mustDo(t, FlushShard(db, 0))
	deleteUsers(t, db, 6000, 10000, 1)

	if g, err := GarbageOf(db, 0, 240); err != nil || g.Deletes != 10000 || g.Bytes < 100*garbageUsers || g.Refilled {
		t.Fatalf("in files and memory: got %+v, error %v; want 10000 deletes", g, err)
	}

	mustDo(t, FlushShard(db, 0))
	c.Data = t.TempDir()
	mustDo(t, cloneFiles(db.dir, c.Data))
	db, err := Open(c, Mode{})
	mustDo(t, err)

	before := TablesOf(db, 0)
	if g, err := GarbageOf(db, 0, 240); err != nil || g.Deletes != 10000 || before.Clean || !inTables(t, db, noise(5, 100)) {
		t.Fatalf("after a restart: got %+v, tables %+v, error %v; want 10000 deletes", g, before, err)
	}

	Compact(db, 0, space.AllBuckets())

	after := TablesOf(db, 0)
	if !Rewritten(before, after) || !after.Clean || after.Bytes > 2*240*100 || inTables(t, db, noise(5, 100)) {
		t.Errorf("after the compaction: got tables %+v, want only rewritten, clean files", after)
	}
	if g, err := GarbageOf(db, 0, 240); err != nil || g.Deletes != 0 || countUsers(t, db) != 240 {
		t.Errorf("after the compaction: got %+v, error %v; want no deletes and 240 users", g, err)
	}
}

func TestOnlyTheFilesOfHollowBucketsAreRewritten(t *testing.T) {
	t.Parallel()
	db, _ := layeredShard(t)

	deleteUsers(t, db, 0, garbageUsers, 50)
	sample, _, err := SampleShard(db, 0)
	if err != nil || len(sample.Hollow) > 0 || sample.Users < space.SampleUsers || sample.Bytes != 115*sample.Users {
		t.Fatalf("with scattered deletes: got sample %+v, error %v; want no hollow buckets", sample, err)
	}

	Compact(db, 0, space.AllBuckets())
	deleteUsers(t, db, 100*40, 120*40, 1)

	sample, _, err = SampleShard(db, 0)
	garbage, bad := GarbageOf(db, 0, uint64(countUsers(t, db)))
	mustDo(t, err, bad)
	buckets, due := space.ReclaimSampled(garbage, sample, 24)
	if !due || buckets != (space.BucketRange{First: 100, Last: 119}) {
		t.Fatalf("got buckets %v, due %v from sample %+v; want buckets 100 to 119 due", buckets, due, sample)
	}

	before := TablesOf(db, 0)
	Compact(db, 0, buckets)
	after := TablesOf(db, 0)

	kept := slices.DeleteFunc(before.Names, func(name string) bool { return !slices.Contains(after.Names, name) })
	if sample, _, err = SampleShard(db, 0); err != nil || len(sample.Hollow) > 0 || len(kept) < len(after.Names)/2 {
		t.Errorf("%d of %d files were kept, want at least half; sample %+v, error %v", len(kept), len(after.Names), sample, err)
	}
}

// If a sample had only the small users whose ids sort first, it would underestimate the live data, and a shard of
// mostly large users would seem to be full of garbage.
func TestASampleIsNotMisledByTheFirstIDs(t *testing.T) {
	t.Parallel()
	db, _ := layeredShard(t)
	for n := range 256 * 8 {
		mustDo(t, db.rocks.PutCF(db.write, firstHandle(db), []byte{shard.UserPrefix, byte(n / 8), 1, byte(n)}, []byte("x")))
	}
	deleteUsers(t, db, 0, garbageUsers, 100)

	sample, _, err := SampleShard(db, 0)
	garbage, bad := GarbageOf(db, 0, uint64(countUsers(t, db)))
	mustDo(t, err, bad)

	if _, due := space.ReclaimSampled(garbage, sample, 24); due {
		t.Errorf("got a compaction for %+v and %+v, want none", garbage, sample)
	}
}

func TestReplacedFilesStayUntilTheScanIsClosed(t *testing.T) {
	t.Parallel()
	db, _ := layeredShard(t)
	scan := OpenScan(db, 0)
	deleteUsers(t, db, 5, 6, 1)
	Compact(db, 0, space.AllBuckets())

	if stray, err := StrayTables(db); err != nil || len(stray) == 0 || !inTables(t, db, noise(5, 100)) {
		t.Errorf("with an open scan: got stray files %v, error %v; want some", stray, err)
	}

	CloseScan(scan)

	if stray, err := StrayTables(db); err != nil || len(stray) > 0 || inTables(t, db, noise(5, 100)) {
		t.Errorf("after closing the scan: got stray files %v, error %v; want none", stray, err)
	}
}

// A RocksDB scan can miss a read error in a level's second file (see rocksbugs.go). A compaction must notice the error
// and keep the file.
func TestCompactionKeepsACorruptFile(t *testing.T) {
	db, _ := layeredShard(t)
	deleteUsers(t, db, 0, garbageUsers, 7)
	mustDo(t, FlushShard(db, 0))

	before := TablesOf(db, 0)
	victim := before.Names[len(before.Names)/2]
	file, err := os.OpenFile(filepath.Join(db.dir, victim), os.O_WRONLY, 0)
	mustDo(t, err)
	_, err = file.WriteAt([]byte("corrupt"), 100)
	mustDo(t, err, file.Close())

	Compact(db, 0, space.AllBuckets())

	if after := TablesOf(db, 0); Rewritten(before, after) || !slices.Contains(after.Names, victim) {
		t.Errorf("got tables %+v before and %+v after, want the corrupt file to be kept", before, after)
	}
}

func TestWipedDataAndAStoredWindowAreCompactedAway(t *testing.T) {
	t.Parallel()
	db, _ := layeredShard(t)
	family, name := FamilyID(db, 0), noise(-1, 2000)
	entries := []shard.Entry{{ID: "a", Name: string(name), LSN: 3}}
	whole := &replica.Effect{LSN: 9, Entries: entries}
	parts := []Part{WipePart(0, family), WindowPart(0, family, entries[0].LSN, EncodeWindow(entries, 76)),
		SnapshotEndPart(0, family, whole, Buckets{}, EncodeWindow(whole.Entries, 77))}
	mustDo(t, WriteBatch(db, JoinParts(nil, parts)), FlushShard(db, 0))

	stamp, err := SnapshotTime(db, 0)
	garbage, bad := GarbageOf(db, 0, 0)
	mustDo(t, err, bad)
	if stamp != 77 || !garbage.Refilled || !inTables(t, db, name[100:200]) || !inTables(t, db, noise(5, 100)) {
		t.Fatalf("got stamp %d and %+v, want 77 and Refilled", stamp, garbage)
	}

	for _, c := range []struct {
		stamp int64
		want  bool
	}{{50, false}, {77, true}, {77, false}} { // 50 is the timestamp of an earlier snapshot, so it erases nothing
		if erased, err := EraseWindow(db, 0, c.stamp); erased != c.want || err != nil {
			t.Fatalf("case %+v: got erased %v, error %v", c, erased, err)
		}
	}

	Compact(db, 0, space.AllBuckets())

	garbage, err = GarbageOf(db, 0, 0)
	if err != nil || garbage.Refilled || inTables(t, db, name[100:200]) || inTables(t, db, noise(5, 100)) {
		t.Errorf("after the compaction: got %+v, error %v; want the wiped data and the window gone", garbage, err)
	}

	value, err := GetUser(db, 0, []byte(MetaWindow))
	left, stamp, bad := ReadWindow(value)
	if err != nil || bad != nil || len(left) > 0 || stamp != 77 {
		t.Errorf("stored window: got entries %v, stamp %d, errors %v, %v; want no entries and stamp 77", left, stamp, err, bad)
	}
}

func TestCompactionsArePacedByTheSizeOfFlushes(t *testing.T) {
	db, c := layeredShard(t)
	defer Close(db)

	for _, step := range []struct{ users, want int }{{garbageUsers / 50, 8}, {garbageUsers / 4, 4}} {
		for n := range step.users {
			mustDo(t, db.rocks.PutCF(db.write, firstHandle(db), garbageKey(n), noise(n+1, 100)))
		}
		mustDo(t, FlushShard(db, 0))

		files, flushed, total, err := FlushedFiles(db, 0)
		flushes := space.FlushesPerCompaction(files, flushed, total)
		mustDo(t, PaceCompactions(db, 0, flushes))
		saved, globErr := filepath.Glob(filepath.Join(c.Data, "OPTIONS-*"))
		mustDo(t, err, globErr)
		options, err := os.ReadFile(slices.Max(saved))
		mustDo(t, err)

		got := bytes.Contains(options, []byte("level0_file_num_compaction_trigger=8\n"))
		if flushes != step.want || got != (step.want == 8) {
			t.Errorf("after a flush of %d users: got %d, and 8 in RocksDB: %v; want a compaction after %d flushes",
				step.users, flushes, got, step.want)
		}
	}
}
