package store

// #cgo LDFLAGS: -lrocksdb
// #include <rocksdb/c.h>
//
// // The prefix extractor is in C because RocksDB calls it for every key. See emailPrefix and emailPrefixSize.
// static void destroy(void *state) {}
// static char *prefix(void *state, const char *key, size_t n, size_t *size) { *size = 5; return (char *)key; }
// static unsigned char in_domain(void *state, const char *key, size_t n) { return n >= 5 && key[0] == 'w'; }
// static unsigned char in_range(void *state, const char *key, size_t n) { return n == 5 && key[0] == 'w'; }
// static const char *name(void *state) { return "tandem.email-prefix"; }
//
// static rocksdb_slicetransform_t *email_prefixes(void) {
//     return rocksdb_slicetransform_create(NULL, destroy, prefix, in_domain, in_range, name);
// }
import "C"

import (
	"runtime"
	"unsafe"

	"github.com/linxGnu/grocksdb"
)

// An email lookup asks every shard, and nearly all of them have no such user. A seek would read a block of each level
// to find that out. So the Bloom filters also hold the prefixes of the email index, and a probe consults those. Every
// other iterator must ask for total order, or RocksDB may skip keys beyond the prefix that it has sought.

// emailPrefixExtractor returns a prefix extractor that adds nothing to the filters for other keys. The options that get
// it own it, and must not be destroyed: grocksdb would free it a second time.
func emailPrefixExtractor() grocksdb.SliceTransform {
	return grocksdb.NewNativeSliceTransform(unsafe.Pointer(C.email_prefixes()))
}

// MayHaveEmail reports whether the email index of shard s may have a record with the given hash. It never waits for the
// disk, and returns true if it would have to. Like a raw scan, it also sees records that a range deletion has deleted.
func MayHaveEmail(db DB, s int, hash uint32) bool {
	f := db.families[s].Load()
	if f == nil {
		return false
	}
	defer runtime.KeepAlive(f)

	probe := db.rocks.NewIteratorCF(db.probeRead, f.handle)
	defer probe.Close()
	probe.Seek(AppendEmailPrefix(nil, hash))

	return probe.Valid() || probe.Err() != nil
}
