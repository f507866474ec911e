package store

// #cgo CXXFLAGS: -std=c++20 -fno-rtti
// #include <rocksdb/c.h>
//
// void *add_pauses(rocksdb_options_t *options);
// int64_t set_pauses(void *pauses, int64_t flush, int64_t compaction);
// void count_manual(void *pauses, int change);
import "C"

import (
	"runtime"
	"unsafe"

	"github.com/linxGnu/grocksdb"
)

// smallWrites is the option that gives a flush or a compaction a chance to pause every few ms.
const smallWrites = "writable_file_max_buffer_size=131072"

// addPauses prepares options for SetPauses. They own the result.
func addPauses(o *grocksdb.Options) unsafe.Pointer {
	return C.add_pauses((*C.rocksdb_options_t)(nativeHandle(o)))
}

// SetPauses sets for how many ns flushes and compactions rest after each ms of CPU time, even those that are running.
// It returns for how many ns they have rested so far.
func SetPauses(db DB, flush, compaction int64) int64 {
	rested := C.set_pauses(db.pauses, C.int64_t(flush), C.int64_t(compaction))
	return int64(rested)
}

// compactRange rewrites the files of a column family that overlap a range of keys.
func compactRange(db DB, f *family, keys grocksdb.Range) {
	if f == nil {
		return
	}
	defer runtime.KeepAlive(f)

	options := grocksdb.NewCompactRangeOptions()
	defer options.Destroy()
	options.SetExclusiveManualCompaction(false)
	options.SetBottommostLevelCompaction(grocksdb.KForceOptimized) // otherwise the last level would keep its tombstones

	// Space must be freed and users purged within a time limit, so meanwhile compactions rest no longer than flushes.
	C.count_manual(db.pauses, 1)
	defer C.count_manual(db.pauses, -1)
	db.rocks.CompactRangeCFOpt(f.handle, keys, options)
}

// IsCompacting reports whether a compaction is running.
func IsCompacting(db DB) bool {
	running, _ := db.rocks.GetIntProperty("rocksdb.num-running-compactions")
	return running > 0
}
