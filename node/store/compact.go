package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linxGnu/grocksdb"

	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/space"
)

// tableSuffix is the extension of RocksDB's table files.
const tableSuffix = ".sst"

// keyTrailer is the size of the sequence number and the type that RocksDB appends to a key.
const keyTrailer = 8

// GarbageOf estimates the dead data (tombstones and obsolete values) in shard s from RocksDB's counters and the shard's
// user count. It reads no file.
func GarbageOf(db DB, s int, users uint64) (space.Garbage, error) {
	g := space.Garbage{Users: users}
	f := db.families[s].Load()
	if f == nil {
		return g, nil
	}

	// Read the memtables' counters first, so that a concurrent flush counts tombstones twice instead of not at all.
	active, _ := db.rocks.GetIntPropertyCF("rocksdb.num-deletes-active-mem-table", f.handle)
	immutable, _ := db.rocks.GetIntPropertyCF("rocksdb.num-deletes-imm-mem-tables", f.handle)
	sums, err := tableSums(db, f, "")
	if err != nil {
		return g, err
	}

	g.Deletes = active + immutable + sums[0]
	// Assume that any range deletion comes from a snapshot that replaced the shard's data. Trimming the event log
	// deletes ranges too, so space.WithoutEvents recomputes this field for a shard that has an event log.
	g.Refilled = sums[1] > 0
	g.Bytes = sums[2] + sums[3]

	return g, nil
}

// tableSums returns the tombstones, range deletions, key bytes and value bytes in a column family's files, before
// compression. suffix is "" for all files, or selects a level.
func tableSums(db DB, f *family, suffix string) (sums [4]uint64, err error) {
	text := db.rocks.GetPropertyCF("rocksdb.aggregated-table-properties"+suffix, f.handle)
	runtime.KeepAlive(f)

	for i, name := range [...]string{"# deletions", "# range deletions", "raw key size", "raw value size"} {
		_, rest, _ := strings.Cut(text, "; "+name+"=")
		number, _, _ := strings.Cut(rest, ";")

		sums[i], err = strconv.ParseUint(number, 10, 64)
		if err != nil {
			return sums, fmt.Errorf("%w: reading the table properties of %s: %q is missing", ErrStore, f.name, name)
		}
	}

	return sums, nil
}

// FlushedFiles returns the number and the size of the files of shard s that await their first compaction, and the size
// of all its files. Sizes are before compression.
func FlushedFiles(db DB, s int) (files, flushed, total uint64, err error) {
	f := db.families[s].Load()
	if f == nil {
		return 0, 0, 0, nil
	}

	files, _ = strconv.ParseUint(db.rocks.GetPropertyCF("rocksdb.num-files-at-level0", f.handle), 10, 64)
	first, firstErr := tableSums(db, f, "-at-level0")
	all, err := tableSums(db, f, "")

	return files, first[2] + first[3], all[2] + all[3], cmp.Or(firstErr, err)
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

// SampleShard measures the size of the users in the first buckets of shard s. It also reads the start of each remaining
// bucket, to find long runs of dead entries (tombstones and obsolete values). After space.HollowGap dead entries in a
// row, it adds the bucket to the sample's Hollow list and skips the rest of it.
//
// It also returns the users that it has measured, for WithIndexRecords.
func SampleShard(db DB, s int) (sample space.Sample, users []shard.Record, err error) {
	f := db.families[s].Load()
	if f == nil {
		return sample, nil, nil
	}

	options := grocksdb.NewDefaultReadOptions()
	defer options.Destroy()
	options.SetTotalOrderSeek(true)
	options.SetFillCache(false)
	options.SetMaxSkippableInternalKeys(space.HollowGap)

	it := db.rocks.NewIteratorCF(options, f.handle)
	defer runtime.KeepAlive(f)
	defer it.Close()

	for bucket := range len(Buckets{}) {
		prefix := []byte{shard.UserPrefix, byte(bucket)}
		measure := sample.Users < space.SampleUsers

		it.Seek(prefix)
		for n := 0; (measure || n < space.SampleRun) && it.Valid() && bytes.HasPrefix(it.Key().Data(), prefix); n++ {
			if measure {
				sample.Users++
				sample.Bytes += uint64(it.Key().Size() + keyTrailer + it.Value().Size())

				user, _ := DecodeValue(it.Value().Data()) // a corrupt user only makes the estimate worse
				user.ID, _ = shard.KeyID(it.Key().Data())
				users = append(users, user)
			}
			it.Next()
		}

		err := it.Err()
		switch {
		case err == nil:
		case strings.HasPrefix(err.Error(), "Result incomplete"): // hit the limit on skipped entries
			sample.Hollow = append(sample.Hollow, byte(bucket))
		default:
			return sample, nil, fmt.Errorf("%w: sampling shard %d: %w", ErrStore, s, err)
		}
	}

	return sample, users, nil
}

// WithIndexRecords adds the index records of its users to a sample. Like the users of a Garbage, it counts one record
// for each user and index, but with the size of all that an array has.
func WithIndexRecords(sample space.Sample, indexes int, records []index.Change) space.Sample {
	sample.Users *= uint64(1 + indexes)

	var buffer, userBuffer [maxKeySize]byte
	for _, r := range records {
		key, _ := indexKey(buffer[:], &r, shard.AppendKey(userBuffer[:0], r.Bucket, r.ID))
		sample.Bytes += uint64(len(key) + keyTrailer)
	}

	return sample
}

// ReservationBytes estimates how much the n live reservations of shard s add to Garbage.Bytes. It reads the first ones,
// which are representative because their keys are hashes.
func ReservationBytes(db DB, s int, n uint64) (uint64, error) {
	if n == 0 {
		return 0, nil
	}

	scan := OpenScan(db, s)
	defer CloseScan(scan)

	var read, size uint64
	w := NewWalk(scan, []byte{shard.ReservationPrefix})
	for read < min(n, space.SampleUsers) && Advance(&w) && w.Key[0] == shard.ReservationPrefix {
		read++
		size += uint64(len(w.Key) + keyTrailer + len(w.Value))
	}

	return n * size / max(1, read), w.Err
}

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
		tables.Clean = tables.Clean && sameLevel && f.Level > 0 && f.Deletions == 0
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
	for i := range 2*len(db.families) + 1 {
		if family := familyAt(db, i); family != nil {
			errs = append(errs, db.rocks.SetOptionsCF(family.handle, names, values))
		}
	}

	return errors.Join(errs...)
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

	return !slices.ContainsFunc(after.Names, survives) && after.Deepest <= max(1, before.Deepest)
}

// StrayTables returns the table files in the data directory that are not part of the database: obsolete files that a
// scan still uses, and files that are being written.
func StrayTables(db DB) ([]string, error) {
	entries, err := os.ReadDir(db.dir)
	if err != nil {
		return nil, err
	}

	live := map[string]bool{}
	for _, f := range db.rocks.GetLiveFilesMetaData() {
		live[strings.TrimPrefix(f.Name, "/")] = true
	}

	var stray []string
	for _, entry := range entries {
		if tableFile.MatchString(entry.Name()) && !live[entry.Name()] {
			stray = append(stray, entry.Name())
		}
	}

	return stray, nil
}

// PurgeKey is the local key of the PurgeRecord. Earlier releases ignore it.
const PurgeKey = "purge"

// PurgeRecord is the state of purging that survives restarts. A purge removes deleted users from the node's files.
type PurgeRecord struct {
	// Since is when the last complete purge started: no file contains data that was deleted before then. If there has
	// been no purge yet, Since is when the record was created.
	Since  time.Time
	Purged bool // at least one purge has completed
}

// EncodePurge encodes the value of PurgeKey: Since in Unix ms (8 bytes, big-endian), then Purged (1 byte).
func EncodePurge(r PurgeRecord) []byte {
	value := binary.BigEndian.AppendUint64(nil, uint64(r.Since.UnixMilli()))
	if r.Purged {
		return append(value, 1)
	}

	return append(value, 0)
}

// ReadPurge decodes the value of PurgeKey.
func ReadPurge(value []byte) (PurgeRecord, error) {
	if len(value) != 9 {
		return PurgeRecord{}, fmt.Errorf("%w: the stored record of the last purge has %d bytes, expected 9",
			ErrStore, len(value))
	}

	since := time.UnixMilli(int64(binary.BigEndian.Uint64(value)))

	return PurgeRecord{Since: since, Purged: value[8] == 1}, nil
}

// StoreDirs returns the directories from which a purge removes files.
func StoreDirs(dir string) []string { return []string{dir, filepath.Join(dir, wal.DirName)} }

// ForeignDirs returns the subdirectories of a data directory that are not part of the store, such as stores that were
// set aside. They may contain users, and purges do not touch them.
func ForeignDirs(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)

	var others []string
	for _, entry := range entries {
		if entry.IsDir() && !slices.Contains([]string{wal.DirName, "lost+found", ".ssh"}, entry.Name()) {
			others = append(others, filepath.Join(dir, entry.Name()))
		}
	}

	return others, err
}
