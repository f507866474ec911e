package store

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/linxGnu/grocksdb"

	"tandem/shard"
	"tandem/shard/views"
)

// ErrStore is the class of everything that RocksDB refuses.
var ErrStore = errors.New("store")

// DB is an open database: handles only, nothing in it changes.
type DB struct {
	folder   string
	rocks    *grocksdb.DB
	families []*grocksdb.ColumnFamilyHandle // by shard; nil where no replica is held
	ids      []uint32                       // of the column families, by shard
	raft     *grocksdb.ColumnFamilyHandle   // the view service's saved state
	raftID   uint32
	options  *grocksdb.Options
	read     *grocksdb.ReadOptions
	cached   *grocksdb.ReadOptions // for what is in memory only
	look     *grocksdb.ReadOptions // for iterators that may meet a file that cannot be opened
	write    *grocksdb.WriteOptions
}

// A memtable seldom becomes larger than this before all are flushed, so that the WAL can be pruned.
const (
	memtableMB = 4
	memtables  = 16 // of a shard that may wait to be flushed
)

// memtableFilter is the share of a memtable that its Bloom filter takes.
const memtableFilter = 0.02

// hintBytes is how many bytes at the beginning of a key tell users from the meta. No range may be deleted that begins
// with those of a key (WipePart).
const hintBytes = 1

// databaseOptions returns the options of the database, and those of each column family, which are the same.
func databaseOptions(c Options) *grocksdb.Options {
	table := grocksdb.NewDefaultBlockBasedTableOptions()
	table.SetBlockCache(grocksdb.NewLRUCache(c.CacheMB << 20))
	table.SetFilterPolicy(grocksdb.NewBloomFilterFull(10))
	table.SetBlockSize(16 << 10)
	table.SetFormatVersion(5)
	o := grocksdb.NewDefaultOptions()
	if size := c.TableKB << 10; size > 0 {
		table.SetBlockSize(int(min(size/4, 16<<10)))
		o.SetTargetFileSizeBase(size)
		o.SetMaxBytesForLevelBase(4 * size)
		o.SetLevel0FileNumCompactionTrigger(2)
	}
	o.SetBlockBasedTableFactory(table)
	o.SetCreateIfMissing(true)
	o.SetCompression(grocksdb.LZ4Compression)
	o.SetBottommostCompression(grocksdb.ZSTDCompression)
	o.SetWriteBufferSize(memtableMB << 20)
	o.SetMaxWriteBufferNumber(memtables)
	o.SetDbWriteBufferSize(64 << 20)
	o.SetManifestPreallocationSize(64 << 10)  // the default reserves 4 MiB
	o.SetMaxManifestFileSize(16 << 20)        // it grows with every flush, by default to 1 GiB
	o.SetAllowConcurrentMemtableWrites(false) // there is one writer
	o.SetMaxBackgroundJobs(2)
	o.SetBytesPerSync(1 << 20) // else the sync of a large new file holds up those of the WAL
	// Most users that a create looks for are not there; the filter says so without a search of the memtable.
	o.SetMemTablePrefixBloomSizeRatio(memtableFilter)
	o.SetMemtableWholeKeyFiltering(true)
	// Its log lies in the data folder, and a line that a full disk cuts off trips an assertion.
	o.SetInfoLogLevel(grocksdb.FatalInfoLogLevel)
	o.SetKeepLogFileNum(4)
	o.SetMaxLogFileSize(16 << 20)
	return o
}

// openOptions adds to o how the store is to be opened. Compactions are off while something is damaged: to compact a
// damaged file ends all writing.
func openOptions(o *grocksdb.Options, lenient, compactions bool) *grocksdb.Options {
	o.SetParanoidChecks(!lenient)
	o.SetDisableAutoCompactions(!compactions)
	// A key's place in a memtable is looked for from where the last key with the same beginning went, and not in all of
	// it: the keys of a batch are in order. The binding has no function for it.
	full, err := grocksdb.GetOptionsFromString(o,
		fmt.Sprintf("memtable_insert_with_hint_prefix_extractor=capped:%d", hintBytes))
	if err != nil {
		panic("RocksDB refuses a setting that it has: " + err.Error())
	}
	return full
}

// Options is what is told of a database: its folder, the number of the cluster's shards, and sizes in MiB.
type Options struct {
	Data    string
	Shards  int
	CacheMB uint64 // of the block cache
	TableKB uint64 // size of table files, for tests that need many files and levels; 0 for RocksDB's 64 MiB
}

// Open opens the database in folder c.Data, or, with create, makes one where there is none. It has what was flushed
// before: Replay adds what the WAL has beyond that. A lenient one passes over files that cannot be read; without
// compactions its files stay as they are. Errors: ErrStore; ErrFolder for another format, which is left unchanged.
func Open(c Options, lenient, compactions, create bool) (DB, error) {
	if _, err := CheckFormat(c.Data); err != nil {
		return DB{}, err
	}

	base := databaseOptions(c)
	base.SetCreateIfMissing(create)
	o := openOptions(base, lenient, compactions)
	names, err := []string{"default"}, error(nil)
	if !create {
		names, err = grocksdb.ListColumnFamilies(o, c.Data)
	}
	if err != nil {
		return DB{}, fmt.Errorf("%w: opening %s: %w", ErrStore, c.Data, err)
	}
	families := slices.Repeat([]*grocksdb.Options{o}, len(names))
	db, handles, err := grocksdb.OpenDbColumnFamilies(o, c.Data, names, families)
	if err != nil {
		return DB{}, fmt.Errorf("%w: opening %s: %w", ErrStore, c.Data, err)
	}
	return dbOf(c, o, db, names, handles), nil
}

// dbOf makes a store of a database's handles, which are those of the column families with these names.
func dbOf(c Options, o *grocksdb.Options, db *grocksdb.DB, names []string,
	handles []*grocksdb.ColumnFamilyHandle) DB {
	st := DB{folder: c.Data, rocks: db, families: make([]*grocksdb.ColumnFamilyHandle, c.Shards),
		ids:     make([]uint32, c.Shards),
		options: o,
		read:    grocksdb.NewDefaultReadOptions(), cached: grocksdb.NewDefaultReadOptions(),
		look: grocksdb.NewDefaultReadOptions(), write: grocksdb.NewDefaultWriteOptions()}
	st.write.DisableWAL(true)                     // the WAL is the node's own
	st.write.SetIgnoreMissingColumnFamilies(true) // it may speak of copies of shards that were dropped since
	st.cached.SetReadTier(grocksdb.BlockCacheTier)
	st.look.SetIgnoreRangeDeletions(true)
	for at, name := range names {
		s := 0
		if n, _ := fmt.Sscanf(name, familyFormat, &s); n == 1 && s < c.Shards {
			st.families[s], st.ids[s] = handles[at], handles[at].ID()
		}
		if name == "default" { // it is used without a handle, and an open one would fail an assertion in Close
			handles[at].Destroy()
		}
		if name == raftFamily {
			st.raft, st.raftID = handles[at], handles[at].ID()
		}
	}
	return st
}

// BadFiles looks into each file of the shards, and returns by shard why one of its files cannot be read. Only the
// beginning of a file and its index are read.
//
// It looks past deletions of ranges, as a snapshot's wipe makes them: an iterator of RocksDB 7.8 that heeds them loses
// the error of a file that cannot be opened and goes on in silence, or frees what it never made when it is closed. So
// whatever may meet such a file reads like this; the shards that BadFiles names are read by nothing else. Error: of a
// disk that does not let it look.
func BadFiles(db DB) (map[int]string, error) {
	bad, trouble := map[int]string{}, error(nil)
	files := db.rocks.GetLiveFilesMetaData()
	for s, family := range db.families {
		if family == nil {
			continue
		}
		it := db.rocks.NewIteratorCF(db.look, family)
		for _, f := range files {
			if f.ColumnFamilyName == familyName(s) {
				it.Seek(f.SmallestKey) // opens this file, whatever newer ones hold of the key
			}
			if err := it.Err(); IsDiskError(err) {
				trouble = fmt.Errorf("%w: looking into the files of a shard: %w", ErrStore, err)
			} else if err != nil {
				bad[s] = err.Error()
				break
			}
		}
		it.Close()
	}
	return bad, trouble
}

// Suspects returns marks, by shard, of the copies whose files a failed write, compaction or start names.
func Suspects(db DB, member uint64, cause error) map[int]shard.Mark {
	marks := map[int]shard.Mark{}
	if !IsDamage(cause) || db.rocks == nil {
		return marks
	}
	for _, f := range db.rocks.GetLiveFilesMetaData() {
		s := 0
		n, _ := fmt.Sscanf(f.ColumnFamilyName, familyFormat, &s)
		if n == 1 && s < len(db.ids) && strings.Contains(cause.Error(), f.Name) {
			marks[s] = shard.Mark{Store: member, Copy: db.ids[s], Reason: cause.Error()}
		}
	}
	return marks
}

// SetCompactions lets RocksDB compact files from now on, or keeps it from that. Error: RocksDB's.
func SetCompactions(db DB, on bool) error {
	names, values := []string{"disable_auto_compactions"}, []string{fmt.Sprint(!on)}
	errs := []error{db.rocks.SetOptions(names, values)} // of the default column family
	for _, family := range append(slices.Clone(db.families), db.raft) {
		if family != nil {
			errs = append(errs, db.rocks.SetOptionsCF(family, names, values))
		}
	}
	return errors.Join(errs...)
}

// FlushShard moves what is in memory of a shard into a file. Error: ErrStore.
func FlushShard(db DB, s int) error {
	if err := db.rocks.FlushCF(db.families[s], grocksdb.NewDefaultFlushOptions()); err != nil {
		return fmt.Errorf("%w: flushing a shard: %w", ErrStore, err)
	}
	return nil
}

// familyAt returns the column family of a shard by its number, and behind the last shard that of Raft's saved state;
// nil where there is none.
func familyAt(db DB, i int) *grocksdb.ColumnFamilyHandle {
	if i == len(db.families) {
		return db.raft
	}
	return db.families[i]
}

// Flush has what is in memory of the shards, and of Raft, moved into files, and waits for it if so is said. Error:
// ErrStore.
func Flush(db DB, wait bool) error {
	o := grocksdb.NewDefaultFlushOptions()
	defer o.Destroy()
	o.SetWait(wait)
	for i := range len(db.families) + 1 {
		family := familyAt(db, i)
		if family == nil {
			continue
		}
		if err := db.rocks.FlushCF(family, o); err != nil {
			return fmt.Errorf("%w: flushing: %w", ErrStore, err)
		}
	}
	return nil
}

// Flushed tells whether all that was in memory when Flush was last called is in files: RocksDB drops a memtable
// that is written no more only when its file is in the manifest.
func Flushed(db DB) bool {
	for i := range len(db.families) + 1 {
		family := familyAt(db, i)
		if family == nil {
			continue
		}
		if n, known := db.rocks.GetIntPropertyCF("rocksdb.num-immutable-mem-table", family); n > 0 || !known {
			return false
		}
	}
	return true
}

// WriteBatch writes a serialized batch, as JoinParts makes it, to the tables: to memory, from where it comes into files
// later. The WAL has it before. Error: ErrStore.
func WriteBatch(db DB, data []byte) error {
	batch := grocksdb.WriteBatchFrom(data)
	defer batch.Destroy()
	if err := db.rocks.Write(db.write, batch); err != nil {
		return fmt.Errorf("%w: %w", ErrStore, err)
	}
	return nil
}

// GetLocal reads a store-local key, which is one of the default column family; nil where there is none. Error:
// ErrStore.
func GetLocal(db DB, key string) ([]byte, error) {
	value, err := db.rocks.GetBytes(db.read, []byte(key))
	if err != nil {
		return nil, fmt.Errorf("%w: reading the store-local key %s: %w", ErrStore, key, err)
	}
	return value, nil
}

// CheckLocal reads all that there ever was of the store-local keys: what is damaged of a value that was replaced since
// is met by a compaction else, which ends all writing, after each start anew. Like BadFiles it looks past deletions of
// ranges, of which these keys have none, so that a file that cannot be opened is no silence. Error: ErrStore.
func CheckLocal(db DB) error {
	it := db.rocks.NewIterator(db.look)
	defer it.Close()
	for it.SeekToFirst(); it.Valid(); it.Next() {
	}
	if err := it.Err(); err != nil {
		return fmt.Errorf("%w: reading the store-local keys: %w", ErrStore, err)
	}
	return nil
}

// PutLocal writes a store-local key, synced: it is not in the WAL, and so goes into a file at once. Error:
// ErrStore.
func PutLocal(db DB, key string, value []byte) error {
	err := db.rocks.Put(db.write, []byte(key), value)
	if err == nil {
		err = db.rocks.Flush(grocksdb.NewDefaultFlushOptions())
	}
	if err != nil {
		return fmt.Errorf("%w: writing the store-local key %s: %w", ErrStore, key, err)
	}
	return nil
}

// dropLocal deletes a store-local key, synced.
func dropLocal(db DB, key string) error {
	value, err := db.rocks.GetBytes(db.read, []byte(key))
	if err == nil && value == nil {
		return nil
	}
	if err == nil {
		err = db.rocks.Delete(db.write, []byte(key))
	}
	if err == nil {
		err = db.rocks.Flush(grocksdb.NewDefaultFlushOptions())
	}
	if err != nil {
		return fmt.Errorf("%w: deleting %s: %w", ErrStore, key, err)
	}
	return nil
}

// CachedUser returns what GetUser does, as far as memory tells it: the memtables, the filters and the block cache.
// known is false where a file would have to be read. It never waits for a disk.
func CachedUser(db DB, s int, key []byte) (value []byte, known bool) {
	found, err := db.rocks.GetCF(db.cached, db.families[s], key)
	if err != nil { // "Result incomplete", or what GetUser will meet, too
		return nil, false
	}
	defer found.Free()
	if !found.Exists() {
		return nil, true
	}
	if found.Size() == 0 { // no user is empty: RocksDB says this of a table file that is not open (rocksbugs.go)
		return nil, false
	}
	return bytes.Clone(found.Data()), true
}

// GetUser returns a copy of one user's value in shard s, nil where there is none; key is as shard.AppendKey makes it.
// It may read files, and any goroutine may call it: a copy that is dropped meanwhile stays until it returns. Error:
// ErrStore.
func GetUser(db DB, s int, key []byte) ([]byte, error) {
	value, err := db.rocks.GetCF(db.read, db.families[s], key)
	runtime.KeepAlive(db.families[s]) // TakeFamily
	if err != nil {
		return nil, fmt.Errorf("%w: reading a user of shard %d: %w", ErrStore, s, err)
	}
	defer value.Free()
	if !value.Exists() {
		return nil, nil
	}
	return bytes.Clone(value.Data()), nil
}

// IsDamage tells whether an error means that data on the disk fails its checksum or disagrees with its counts, or that
// a file of it is missing.
func IsDamage(err error) bool {
	if errors.Is(err, shard.ErrScan) {
		return true
	}

	return err != nil && (strings.Contains(err.Error(), "Corruption: ") ||
		strings.Contains(err.Error(), "No such file or directory"))
}

// ReadSaved returns the saved entries of the view service in the order of their keys; none if the node was never in a
// cluster. Error: ErrStore.
func ReadSaved(db DB) ([]views.SavedEntry, error) {
	it := db.rocks.NewIteratorCF(db.look, db.raft)
	defer it.Close()
	saved := []views.SavedEntry{}
	for it.SeekToFirst(); it.Valid(); it.Next() {
		key, value := it.Key(), it.Value()
		if string(key.Data()) == raftApplied {
			continue
		}
		saved = append(saved, views.SavedEntry{Key: string(key.Data()), Value: bytes.Clone(value.Data())})
	}
	if err := it.Err(); err != nil {
		return nil, fmt.Errorf("%w: reading the view service's saved state: %w", ErrStore, err)
	}
	return saved, nil
}
