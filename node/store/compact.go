package store

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"

	"github.com/linxGnu/grocksdb"

	"tandem/shard"
	"tandem/shard/space"
)

// tableSuffix is the extension of RocksDB's table files.
const tableSuffix = ".sst"

// Tables describes the table files of one shard.
type Tables struct {
	Names   []string
	Bytes   uint64
	Entries uint64 // live or dead
	Deepest int    // the deepest level that has a file
	Clean   bool   // the files contain no tombstones and no overwritten values
}

// TablesOf describes the current table files of shard s.
func TablesOf(db DB, s int) Tables {
	tables := Tables{Clean: true}
	name := nameOf(db, s)

	for _, f := range db.rocks.GetLiveFilesMetaData() {
		if f.ColumnFamilyName != name {
			continue
		}

		// The files have no duplicate keys if they are all on the same level, and that level is not 0. Below level 0, a
		// level has only one version of each key, because no RocksDB snapshot keeps older ones alive.
		sameLevel := len(tables.Names) == 0 || f.Level == tables.Deepest
		noDuplicates := sameLevel && f.Level > 0
		tables.Clean = tables.Clean && noDuplicates && f.Deletions == 0
		tables.Names = append(tables.Names, f.Name)
		tables.Bytes += uint64(f.Size)
		tables.Entries += f.Entries
		tables.Deepest = max(tables.Deepest, f.Level)
	}

	return tables
}

// SetCompactions enables or disables automatic compactions in all column families, including those created later. It
// must not run concurrently with ChangeFamily.
func SetCompactions(db DB, on bool) error {
	names := []string{"disable_auto_compactions"}
	values := []string{strconv.FormatBool(!on)}

	db.options.SetDisableAutoCompactions(!on)

	errs := []error{db.rocks.SetOptions(names, values)} // the default column family
	for i := range numWithStaged(db) {
		if family := familyAt(db, i); family != nil {
			errs = append(errs, db.rocks.SetOptionsCF(family.handle, names, values))
		}
	}

	return errors.Join(errs...)
}

// PaceCompactions has RocksDB compact shard s after the given number of flushes. It writes an options file.
func PaceCompactions(db DB, s, flushes int) error {
	f := db.families[s].Load()
	if f == nil {
		return nil
	}
	defer runtime.KeepAlive(f)

	err := db.rocks.SetOptionsCF(f.handle, []string{"level0_file_num_compaction_trigger"}, []string{strconv.Itoa(flushes)})
	if err != nil {
		return fmt.Errorf("%w: setting when shard %d is compacted: %w", ErrStore, s, err)
	}

	return nil
}

// Compact flushes shard s and rewrites the files that overlap the given buckets, dropping their dead entries. Reads,
// writes and other compactions continue meanwhile.
//
// RocksDB's C interface returns no status, so use Rewritten to check the result. As with an automatic compaction,
// corruption or a disk error makes the next write fail.
func Compact(db DB, s int, buckets space.BucketRange) {
	keys := grocksdb.Range{} // the empty range means all keys, including metadata
	if buckets != space.AllBuckets() {
		keys.Start = []byte{shard.UserPrefix, buckets.First}
		keys.Limit = []byte{shard.UserPrefix, buckets.Last, 0xff}
	}

	compactRange(db, db.families[s].Load(), keys)
}

// CompactUsers is like Compact for all buckets, but also compacts the reservations and the indexes, and skips files
// that have only events.
func CompactUsers(db DB, s int) {
	compactRange(db, db.families[s].Load(), grocksdb.Range{Start: []byte{shard.ReservationPrefix}})
}

// Rewritten reports whether a compaction of a whole shard dropped all dead entries, given the shard's files before and
// after the compaction. None of the earlier files may remain. Nor may the shard have reached a new, deeper level other
// than level 1: an automatic compaction may have moved old values there, which the manual compaction then missed.
func Rewritten(before, after Tables) bool {
	survives := func(name string) bool { return slices.Contains(before.Names, name) }
	deepened := after.Deepest > max(1, before.Deepest)

	return !slices.ContainsFunc(after.Names, survives) && !deepened
}
