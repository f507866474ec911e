package store

import (
	"github.com/linxGnu/grocksdb"

	"tandem/node/wal"
)

// Level has the number and total size of the table files on one level of RocksDB.
type Level struct {
	Files int
	Bytes int64
}

// Figures are statistics of RocksDB, the WAL and the disk. Sizes are in bytes.
type Figures struct {
	Memtables, TableReaders, Cache uint64 // memory that each of these uses
	Compactions, Flushes           uint64 // number currently running
	Errors                         uint64 // number of background errors since the database was opened
	Stopped                        bool   // writes are stalled until a compaction finishes
	Levels                         []Level

	DiskFree, DiskSize uint64 // free and total space of the data directory's file system

	WAL wal.Usage
}

// ReadStats collects the current statistics. Those that are unavailable are 0.
func ReadStats(db DB) Figures {
	var f Figures

	if memory, err := grocksdb.GetApproximateMemoryUsageByType([]*grocksdb.DB{db.rocks}, nil); err == nil {
		f.Memtables = memory.MemTableTotal
		f.TableReaders = memory.MemTableReadersTotal
	}
	f.Cache, _ = db.rocks.GetIntProperty("rocksdb.block-cache-usage")
	f.Compactions, _ = db.rocks.GetIntProperty("rocksdb.num-running-compactions")
	f.Flushes, _ = db.rocks.GetIntProperty("rocksdb.num-running-flushes")
	f.Errors, _ = db.rocks.GetIntProperty("rocksdb.background-errors")
	stopped, _ := db.rocks.GetIntProperty("rocksdb.is-write-stopped")
	f.Stopped = stopped > 0

	for _, table := range db.rocks.GetLiveFilesMetaData() {
		for len(f.Levels) <= table.Level {
			f.Levels = append(f.Levels, Level{})
		}
		f.Levels[table.Level].Files++
		f.Levels[table.Level].Bytes += table.Size
	}

	f.DiskFree, f.DiskSize = DiskSpace(db)
	f.WAL = wal.UsageOf(db.dir)

	return f
}

const memtableSize = "rocksdb.cur-size-all-mem-tables"

// ShardBytes returns the size of the table files and memtables of shard s, or 0 if it has no column family. It reads no
// file.
func ShardBytes(db DB, s int) uint64 {
	f := db.families[s].Load()

	// Read the memtables' size first, so that a concurrent flush counts its data twice instead of not at all.
	memtables, _ := intProperty(db, f, memtableSize)
	files, _ := intProperty(db, f, "rocksdb.live-sst-files-size")

	return memtables + files
}

// MemtableBytes returns the size of the memtables of shard s.
func MemtableBytes(db DB, s int) uint64 {
	size, _ := intProperty(db, db.families[s].Load(), memtableSize)
	return size
}

// StoredBytes returns the size of all table files. It reads no file.
func StoredBytes(db DB) (bytes int64) {
	for _, table := range db.rocks.GetLiveFilesMetaData() {
		bytes += table.Size
	}

	return bytes
}
