package store

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/linxGnu/grocksdb"
	"golang.org/x/sys/unix"

	"tandem/shard"
)

// tableSuffix ends the name of a table file.
const tableSuffix = ".sst"

// GarbageOf returns what RocksDB's counters show of the dead data in shard s, which has so many users. It reads no
// file. Error: ErrStore.
func GarbageOf(db DB, s int, users uint64) (shard.Garbage, error) {
	family := db.families[s]
	g := shard.Garbage{Users: users}

	// Memory comes first: a flush in between then counts tombstones twice instead of not at all.
	active, _ := db.rocks.GetIntPropertyCF("rocksdb.num-deletes-active-mem-table", family)
	immutable, _ := db.rocks.GetIntPropertyCF("rocksdb.num-deletes-imm-mem-tables", family)
	text := db.rocks.GetPropertyCF("rocksdb.aggregated-table-properties", family)
	runtime.KeepAlive(family) // TakeFamily

	var sums [4]uint64
	for i, name := range [...]string{"# deletions", "# range deletions", "raw key size", "raw value size"} {
		_, rest, _ := strings.Cut(text, "; "+name+"=")
		number, _, _ := strings.Cut(rest, ";")

		sum, err := strconv.ParseUint(number, 10, 64)
		if err != nil {
			return g, fmt.Errorf("%w: the table properties of shard %d lack %q", ErrStore, s, name)
		}
		sums[i] = sum
	}

	g.Deletes = active + immutable + sums[0]
	g.Refilled = sums[1] > 0 // only WipePart deletes ranges
	g.Bytes = sums[2] + sums[3]

	return g, nil
}

// SampleShard reads the first buckets of shard s, and the start of all others. It never steps over more than
// shard.HollowGap dead entries at a time. Error: ErrStore.
func SampleShard(db DB, s int) (shard.Sample, error) {
	options := grocksdb.NewDefaultReadOptions()
	defer options.Destroy()
	options.SetFillCache(false)
	options.SetMaxSkippableInternalKeys(shard.HollowGap)

	it := db.rocks.NewIteratorCF(options, db.families[s])
	runtime.KeepAlive(db.families[s])
	defer it.Close()

	sample := shard.Sample{}
	for bucket := range len(Buckets{}) {
		prefix := []byte{shard.UserPrefix, byte(bucket)}
		measure := sample.Users < shard.SampleUsers

		it.Seek(prefix)
		for n := 0; (measure || n < shard.SampleRun) && it.Valid() && bytes.HasPrefix(it.Key().Data(), prefix); n++ {
			if measure {
				sample.Users++
				sample.Bytes += uint64(it.Key().Size() + it.Value().Size())
			}
			it.Next()
		}

		switch err := it.Err(); {
		case err == nil:
		case strings.HasPrefix(err.Error(), "Result incomplete"):
			sample.Hollow = append(sample.Hollow, byte(bucket))
		default:
			return sample, fmt.Errorf("%w: sampling shard %d: %w", ErrStore, s, err)
		}
	}

	return sample, nil
}

// Tables describes the table files of one shard.
type Tables struct {
	Names   []string
	Bytes   uint64
	Deepest int  // the deepest level that has a file
	Clean   bool // they hold no tombstone and no overwritten value
}

// TablesOf describes the table files of shard s as they are now.
func TablesOf(db DB, s int) Tables {
	tables := Tables{Clean: true}
	name := familyName(s)

	for _, f := range db.rocks.GetLiveFilesMetaData() {
		if f.ColumnFamilyName != name {
			continue
		}

		// The files of one level below level 0 have each key once, because nobody takes RocksDB snapshots.
		sameLevel := len(tables.Names) == 0 || f.Level == tables.Deepest
		tables.Clean = tables.Clean && sameLevel && f.Level > 0 && f.Deletions == 0
		tables.Names = append(tables.Names, f.Name)
		tables.Bytes += uint64(f.Size)
		tables.Deepest = max(tables.Deepest, f.Level)
	}

	return tables
}

// Compact flushes shard s and rewrites the files that overlap some of its buckets, without their dead entries. Reads,
// writes and other compactions continue meanwhile. RocksDB's C interface drops the outcome: Rewritten tells it, and a
// compaction that meets corruption or a disk error fails the next write, as an automatic one does.
func Compact(db DB, s int, buckets shard.BucketRange) {
	options := grocksdb.NewCompactRangeOptions()
	defer options.Destroy()
	options.SetExclusiveManualCompaction(false)
	options.SetBottommostLevelCompaction(grocksdb.KForceOptimized) // else a file moves down with its tombstones

	keys := grocksdb.Range{} // all, with the meta
	if buckets != shard.AllBuckets() {
		keys.Start = []byte{shard.UserPrefix, buckets.First}
		keys.Limit = []byte{shard.UserPrefix, buckets.Last, 0xff}
	}

	db.rocks.CompactRangeCFOpt(db.families[s], keys, options)
	runtime.KeepAlive(db.families[s])
}

// Rewritten tells whether the compaction of a whole shard has dropped all dead entries that its files had before. If
// the shard has gained a level, an automatic compaction may have moved old values out of its reach.
func Rewritten(before, after Tables) bool {
	survives := func(name string) bool { return slices.Contains(before.Names, name) }

	return !slices.ContainsFunc(after.Names, survives) && after.Deepest <= max(1, before.Deepest)
}

// StrayTables returns the table files in the data directory that are not part of the database: replaced ones that a
// scan still holds, and those that are being written. Error: of the file system.
func StrayTables(db DB) ([]string, error) {
	entries, err := os.ReadDir(db.folder)
	if err != nil {
		return nil, err
	}

	live := map[string]bool{}
	for _, f := range db.rocks.GetLiveFilesMetaData() {
		live[strings.TrimPrefix(f.Name, "/")] = true
	}

	var stray []string
	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), tableSuffix) && !live[entry.Name()] {
			stray = append(stray, entry.Name())
		}
	}

	return stray, nil
}

// CheckCompactionRoom returns an error of class ErrFull unless the disk can take so many bytes of new files. Only a
// small compaction may use the reserve: writes wait while it is used.
func CheckCompactionRoom(db DB, need uint64) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(db.folder, &disk); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrFull, db.folder, err)
	}

	need += min(need, Reserve.most)
	if free := disk.Bavail * uint64(disk.Frsize); free < need {
		return fmt.Errorf("%w: a compaction needs %d KiB, and %d KiB are free", ErrFull, need>>10, free>>10)
	}

	return nil
}
