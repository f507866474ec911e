package store

import (
	"os"
	"path/filepath"

	"github.com/linxGnu/grocksdb"
	"golang.org/x/sys/unix"
)

// Level is the table files of one level of RocksDB.
type Level struct {
	Files int
	Bytes int64
}

// Figures are what RocksDB says of itself, and how full the disk is. Sizes are in bytes.
type Figures struct {
	Memtables, TableReaders, Cache  uint64
	Compactions, Flushes, Errors    uint64 // under way; under way; in the background, since the start
	Stopped                         bool   // it takes no writes until it has compacted
	Levels                          []Level
	DiskFree, DiskSize              uint64 // of the data folder's file system
	LogBytes, LogSegments, LogSpare int64  // of the WAL; spare segments are to be written over
}

// DiskRoom returns how many bytes of the data folder's file system are free, and how many there are; 0 if it does not
// say.
func DiskRoom(db DB) (free, size uint64) {
	var disk unix.Statfs_t
	if unix.Statfs(db.folder, &disk) != nil {
		return 0, 0
	}
	return fileSystemBytes(&disk)
}

// FiguresOf asks RocksDB and the file system for figures. What they do not say is 0.
func FiguresOf(db DB) Figures {
	f := Figures{}
	if memory, err := grocksdb.GetApproximateMemoryUsageByType([]*grocksdb.DB{db.rocks}, nil); err == nil {
		f.Memtables, f.TableReaders = memory.MemTableTotal, memory.MemTableReadersTotal
	}
	f.Cache, _ = db.rocks.GetIntProperty("rocksdb.block-cache-usage")
	f.Compactions, _ = db.rocks.GetIntProperty("rocksdb.num-running-compactions")
	f.Flushes, _ = db.rocks.GetIntProperty("rocksdb.num-running-flushes")
	f.Errors, _ = db.rocks.GetIntProperty("rocksdb.background-errors")
	stopped, _ := db.rocks.GetIntProperty("rocksdb.is-write-stopped")
	f.Stopped = stopped > 0
	for _, file := range db.rocks.GetLiveFilesMetaData() {
		for len(f.Levels) <= file.Level {
			f.Levels = append(f.Levels, Level{})
		}
		f.Levels[file.Level].Files++
		f.Levels[file.Level].Bytes += file.Size
	}
	f.DiskFree, f.DiskSize = DiskRoom(db)
	files, _ := os.ReadDir(filepath.Join(db.folder, logFolder))
	for _, file := range files {
		info, err := file.Info()
		switch {
		case err != nil: // it was pruned meanwhile
		case file.Name() == spareName || file.Name() == makingName:
			f.LogSpare += info.Size()
		default:
			f.LogSegments++
			f.LogBytes += info.Size()
		}
	}
	return f
}
