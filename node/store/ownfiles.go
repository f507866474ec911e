package store

// #include <rocksdb/c.h>
//
// void keep_to_own_files(rocksdb_options_t *options);
import "C"

import "github.com/linxGnu/grocksdb"

// NewOptions returns RocksDB's default options, except that it sees only its own files, and writes no info log. Every
// database must be opened with them.
func NewOptions() *grocksdb.Options {
	options := grocksdb.NewDefaultOptions()
	C.keep_to_own_files((*C.rocksdb_options_t)(nativeHandle(options)))

	return options
}

// isRocksFile is called for each entry when RocksDB lists a directory. It does that when it opens a database, changes
// its options or has failed, and otherwise every six hours.
//
//export isRocksFile
func isRocksFile(dir, name *C.char) bool {
	entry := C.GoString(name)

	return rocksFile.MatchString(entry) && !IsForeignLog(C.GoString(dir), entry)
}
