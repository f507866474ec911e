package migrate

import (
	"bytes"
	"fmt"
	"os"
	"slices"

	"github.com/linxGnu/grocksdb"

	"tandem/node/store"
)

// Names of column families.
const (
	defaultFamily = "default"
	raftFamily    = "raft"
	shardFamily   = "shard-%02d"
)

// maxOpenFiles is how many table files RocksDB may keep open. It bounds the memory for their indexes and filters,
// whatever the size of the directory.
const maxOpenFiles = 32

// database is an open RocksDB database.
type database struct {
	rocks    *grocksdb.DB
	families map[string]*grocksdb.ColumnFamilyHandle
	read     *grocksdb.ReadOptions
}

// openMode says whether a database may be changed.
type openMode int

const (
	readWrite openMode = iota
	readOnly           // RocksDB replays its WAL into memory, and changes no file
)

// openDatabase opens the database in a directory.
func openDatabase(dir string, mode openMode) (database, error) {
	table := grocksdb.NewDefaultBlockBasedTableOptions()
	table.SetFilterPolicy(grocksdb.NewBloomFilterFull(10))
	table.SetBlockSize(16 << 10)
	table.SetFormatVersion(5)

	options := store.NewOptions()
	options.SetBlockBasedTableFactory(table)
	options.SetCompression(grocksdb.LZ4Compression)
	options.SetMaxOpenFiles(maxOpenFiles)
	options.SetManifestPreallocationSize(64 << 10)
	options.SetWriteBufferSize(4 << 20) // RocksDB preallocates this much for its WAL

	// A compaction would rewrite the users' files, which is a needless risk during a migration.
	options.SetDisableAutoCompactions(true)

	// The default recovery mode stops silently at a corrupt record and drops the acknowledged writes after it. The mode
	// chosen here tolerates only an incomplete last record, which is what a killed process leaves.
	options.SetWALRecoveryMode(grocksdb.TolerateCorruptedTailRecordsRecovery)

	// RocksDB does not see such a file, but in this format it could be a corrupt one of its own, with writes.
	const recordHeader = 7        // bytes
	entries, _ := os.ReadDir(dir) // the next call reports the error
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && info.Size() > recordHeader && store.IsForeignLog(dir, entry.Name()) {
			return database{}, fmt.Errorf("%w: %s in %s is a corrupt file of the WAL, or somebody else's; in that case, "+
				"move it away", store.ErrDataDir, entry.Name(), dir)
		}
	}

	names, err := grocksdb.ListColumnFamilies(options, dir)
	if err != nil {
		return database{}, fmt.Errorf("opening %s: %w", dir, err)
	}

	perFamily := slices.Repeat([]*grocksdb.Options{options}, len(names))

	var rocks *grocksdb.DB
	var handles []*grocksdb.ColumnFamilyHandle
	if mode == readOnly {
		rocks, handles, err = grocksdb.OpenDbForReadOnlyColumnFamilies(options, dir, names, perFamily, false)
	} else {
		rocks, handles, err = grocksdb.OpenDbColumnFamilies(options, dir, names, perFamily)
	}
	if err != nil {
		return database{}, fmt.Errorf("opening %s: %w", dir, err)
	}

	db := database{
		rocks:    rocks,
		families: map[string]*grocksdb.ColumnFamilyHandle{},
		read:     grocksdb.NewDefaultReadOptions(),
	}
	for i, name := range names {
		db.families[name] = handles[i]
	}

	return db, nil
}

func closeDatabase(db database) {
	for _, handle := range db.families {
		handle.Destroy()
	}
	db.rocks.Close()
	db.read.Destroy()
}

// get returns the value of a key, or nil if there is none. Unlike an iterator (see scan), it never hides a read error.
func get(db database, family, key string) ([]byte, error) {
	value, err := db.rocks.GetCF(db.read, db.families[family], []byte(key))
	if err != nil {
		return nil, fmt.Errorf("reading key %q of %s: %w", key, family, err)
	}
	defer value.Free()

	if !value.Exists() {
		return nil, nil
	}

	return bytes.Clone(value.Data()), nil
}

// scanMode says how a scan treats range deletions. In RocksDB 7.8, an iterator that applies them silently skips the
// rest of a level when the first block of a file is unreadable.
type scanMode int

const (
	liveKeys scanMode = iota // applies range deletions, and so may hide a read error
	rawKeys                  // reports every error, but also returns keys that a range deletion has deleted
)

// scan calls visit with every key and value of a column family, both valid during the call only.
func scan(db database, family string, mode scanMode, visit func(key, value []byte) error) error {
	options := grocksdb.NewDefaultReadOptions()
	defer options.Destroy()
	options.SetFillCache(false)
	options.SetIgnoreRangeDeletions(mode == rawKeys)

	it := db.rocks.NewIteratorCF(options, db.families[family])
	defer it.Close()

	for it.SeekToFirst(); it.Valid(); it.Next() {
		if err := visit(it.Key().Data(), it.Value().Data()); err != nil {
			return err
		}
	}
	if err := it.Err(); err != nil {
		return fmt.Errorf("reading %s: %w", family, err)
	}

	return nil
}
