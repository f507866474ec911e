package store

import (
	"bytes"
	"cmp"
	"fmt"
	"runtime"
	"strconv"
	"strings"

	"github.com/linxGnu/grocksdb"

	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/space"
)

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
	sums, err := sumTables(db, f, allLevels)
	if err != nil {
		return g, err
	}

	g.Deletes = active + immutable + sums.tombstones
	// Assume that any range deletion comes from a snapshot that replaced the shard's data. Trimming the event log
	// deletes ranges too, so space.WithoutEvents recomputes this field for a shard that has an event log.
	g.Refilled = sums.rangeDeletions > 0
	g.Bytes = sums.keyBytes + sums.valueBytes

	return g, nil
}

// tableSums are totals over table files. Sizes are in bytes, before compression.
type tableSums struct {
	tombstones, rangeDeletions uint64
	keyBytes, valueBytes       uint64
}

// The properties that sumTables can read.
const (
	allLevels  = "rocksdb.aggregated-table-properties"
	onlyLevel0 = allLevels + "-at-level0"
)

// sumTables returns the totals of a column family's files. RocksDB reports them only as text, such as
// "# data blocks=3; # entries=90; # deletions=2; …".
func sumTables(db DB, f *family, property string) (tableSums, error) {
	text := db.rocks.GetPropertyCF(property, f.handle)
	runtime.KeepAlive(f)

	var sums tableSums
	fields := [...]struct {
		name string
		sum  *uint64
	}{
		{name: "# deletions", sum: &sums.tombstones},
		{name: "# range deletions", sum: &sums.rangeDeletions},
		{name: "raw key size", sum: &sums.keyBytes},
		{name: "raw value size", sum: &sums.valueBytes},
	}
	for _, field := range fields {
		_, rest, _ := strings.Cut(text, "; "+field.name+"=")
		number, _, _ := strings.Cut(rest, ";")

		var err error
		*field.sum, err = strconv.ParseUint(number, 10, 64)
		if err != nil {
			return sums, fmt.Errorf("%w: reading the table properties of %s: %q is missing", ErrStore, f.name, field.name)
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
	level0, level0Err := sumTables(db, f, onlyLevel0)
	all, err := sumTables(db, f, allLevels)

	return files, level0.keyBytes + level0.valueBytes, all.keyBytes + all.valueBytes, cmp.Or(level0Err, err)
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
		measure := sample.Users < space.SampleUsers // a bucket is measured whole or not at all

		it.Seek(prefix)
		for n := 0; measure || n < space.SampleRun; n++ {
			if !it.Valid() || !bytes.HasPrefix(it.Key().Data(), prefix) {
				break
			}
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

// WithIndexRecords adds the index records of its users to a sample. Like Garbage.Users, the count assumes one record
// for each user and index. The size includes all of them, although an indexed array has a record for each element.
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
	w := WalkKind(scan, []byte{shard.ReservationPrefix})
	for read < min(n, space.SampleUsers) && Advance(&w) {
		read++
		size += uint64(len(w.Key) + keyTrailer + len(w.Value))
	}

	return n * size / max(1, read), w.Err
}
