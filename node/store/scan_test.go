package store

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/linxGnu/grocksdb"

	"tandem/internal/slow"
	"tandem/shard"
)

// openWithSmallFiles returns a store of one shard, in which a few hundred keys fill many blocks, files and levels.
func openWithSmallFiles(t *testing.T) DB {
	db, err := openForTest(Options{Data: t.TempDir(), Shards: 1, CacheMB: 1, TableKB: 4})
	if err == nil {
		db, err = AddFamilies(db, []int{0})
	}
	mustDo(t, err)
	t.Cleanup(func() { Close(db) })

	return db
}

func keysOf(t *testing.T, w Walk, most int) (keys []string) {
	for len(keys) < most && Advance(&w) {
		keys = append(keys, string(w.Key))
	}
	mustDo(t, w.Err)

	return keys
}

// A scan changes the bounds of open iterators, which RocksDB's interface does not promise to allow.
func TestOneScanServesWalksWithAnyBounds(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	db := openWithSmallFiles(t)
	model := map[string]bool{}
	someKey := func() string { return fmt.Sprintf("%c%03d", "bdf"[rng.IntN(3)], rng.IntN(400)) }

	for round := range 30 {
		batch := grocksdb.NewWriteBatch()
		if round%4 == 3 && round > 10 { // it begins at a prefix that no key has; see WipePart
			kind := "bdf"[rng.IntN(3)]
			batch.DeleteRangeCF(firstHandle(db), []byte{kind - 1}, []byte{kind + 1})
			maps.DeleteFunc(model, func(key string, _ bool) bool { return key[0] == kind })
		}
		for range 200 {
			if key := someKey(); rng.IntN(3) == 0 {
				batch.DeleteCF(firstHandle(db), []byte(key))
				delete(model, key)
			} else {
				batch.PutCF(firstHandle(db), []byte(key), []byte(strings.Repeat(key, 30)))
				model[key] = true
			}
		}
		mustDo(t, WriteBatch(db, batch.Data()))
		batch.Destroy()
		if round%3 != 0 {
			mustDo(t, FlushShard(db, 0))
		}

		sorted := slices.Sorted(maps.Keys(model))
		scan := OpenScan(db, 0)
		if hasTwo := scan.live != nil; hasTwo != (round > 10) {
			t.Errorf("round %d: the scan has a second iterator: %v", round, hasTwo)
		}
		for range slow.Size(100, 20) {
			from, to, most := someKey(), someKey(), 1+rng.IntN(200)
			from, to = min(from, to), max(from, to)
			first, _ := slices.BinarySearch(sorted, from)
			end, _ := slices.BinarySearch(sorted, to)
			want := slices.Clone(sorted[first:end])

			w := NewWalk(scan, []byte(from), []byte(to))
			if w.backward = rng.IntN(2) == 0; w.backward {
				slices.Reverse(want)
			}
			if got := keysOf(t, w, most); !slices.Equal(got, want[:min(most, len(want))]) {
				t.Fatalf("round %d, from %s to %s, backward %v: got %v, want %v", round, from, to, w.backward, got, want)
			}

			key := someKey()
			if value, err := GetFrom(scan, []byte(key)); err != nil || (value != nil) != model[key] {
				t.Fatalf("round %d: got %q and the error %v for %s, which exists: %v", round, value, err, key, model[key])
			}
		}
		CloseScan(scan)
	}
}

func TestAWalkCrossesNoDeletedKeysBeyondItsEnd(t *testing.T) {
	db := openWithSmallFiles(t)
	mustDo(t, db.rocks.PutCF(db.write, firstHandle(db), []byte("d1"), nil))
	for i := range 1000 {
		for _, kind := range []string{"b", "f"} {
			mustDo(t, db.rocks.DeleteCF(db.write, firstHandle(db), fmt.Append(nil, kind, i)))
		}
	}

	runtime.LockOSThread() // RocksDB counts for each thread
	defer runtime.UnlockOSThread()
	const enableCount, deletesSkipped = 2, 11 // rocksdb_enable_count and rocksdb_internal_delete_skipped_count
	grocksdb.SetPerfLevel(enableCount)
	counters := grocksdb.NewPerfContext()
	defer counters.Destroy()

	for _, db := range []DB{db, Raw(db)} {
		scan := OpenScan(db, 0)
		for name, c := range map[string]struct {
			read    func()
			crosses bool
		}{
			"all keys":      {func() { keysOf(t, NewWalk(scan, []byte(FirstKey), []byte(EndOfKeys)), 9) }, true},
			"one kind":      {func() { keysOf(t, WalkKind(scan, []byte("d")), 9) }, false},
			"backward":      {func() { keysOf(t, Walk{scan: scan, from: []byte("d"), to: []byte("e"), backward: true}, 9) }, false},
			"a missing key": {func() { _, _ = GetFrom(scan, []byte("d2")) }, false},
		} {
			counters.Reset()
			c.read()
			if crossed := counters.Metric(deletesSkipped); (crossed > 0) != c.crosses {
				t.Errorf("%s: crossed %d deleted keys", name, crossed)
			}
		}
		CloseScan(scan)
	}
}

func TestAWipeHoldsAfterARestart(t *testing.T) {
	options := Options{Data: t.TempDir(), Shards: 2, CacheMB: 1}
	db, err := openForTest(options)
	mustDo(t, err)
	db, err = AddFamilies(db, []int{0, 1})
	mustDo(t, err)
	check := func(where string) {
		for s, want := range []int{0, 1} {
			scan := OpenScan(db, s)
			if got := keysOf(t, WalkKind(scan, []byte("d")), 9); len(got) != want || (scan.live == nil) != (s == 1) {
				t.Errorf("%s: shard %d has the keys %q, and the second iterator %v", where, s, got, scan.live)
			}
			CloseScan(scan)
			mustDo(t, FlushShard(db, s))
		}
		Close(db)
	}

	for s := range 2 {
		mustDo(t, db.rocks.PutCF(db.write, db.families[s].Load().handle, []byte("d1"), nil))
		mustDo(t, FlushShard(db, s))
	}
	mustDo(t, WriteBatch(db, JoinParts(nil, []Part{WipePart(0, FamilyID(db, 0))})))
	check("in memory")

	db, err = Open(options, Mode{})
	mustDo(t, err)
	check("in files")
}

func TestEachWrapperBeginsWithItsCPointer(t *testing.T) {
	for _, wrapper := range []any{grocksdb.DB{}, grocksdb.Options{}, grocksdb.WriteOptions{}, grocksdb.Iterator{}} {
		if first := reflect.TypeOf(wrapper).Field(0); first.Name != "c" || first.Type.Kind() != reflect.Pointer {
			t.Errorf("%T begins with %s %v", wrapper, first.Name, first.Type)
		}
	}
}

func TestAScanGivesAUserAsItWasWhenTheScanWasOpened(t *testing.T) {
	db := openWithSmallFiles(t)
	keyOf := func(id string) []byte { return shard.AppendKey(nil, 0, id) }
	put := func(id string, lsn uint64) {
		mustDo(t, db.rocks.PutCF(db.write, firstHandle(db), keyOf(id), encodeValue(nil, &shard.Record{LSN: lsn})))
	}
	want := map[string]uint64{"kept": 1, "updated": 2, "deleted": 3, "beyond-written": 4}
	for key, lsn := range want {
		put(key, lsn)
	}

	scan := OpenScan(db, 0)
	defer CloseScan(scan)
	put("updated", 5)
	put("created", 6)
	mustDo(t, db.rocks.DeleteCF(db.write, firstHandle(db), keyOf("deleted")))

	want["created"] = 0
	for key, lsn := range want {
		if user, err := IndexedUser(scan, keyOf(key), 3); user.LSN != lsn || errors.Is(err, ErrIndex) != (lsn == 0) {
			t.Errorf("%s: got LSN %d and the error %v, want LSN %d", key, user.LSN, err, lsn)
		}
	}
}
