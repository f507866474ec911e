package store

// #cgo LDFLAGS: -lrocksdb
// #include <rocksdb/c.h>
//
// // The prefix extractor is in C because RocksDB calls it for every key. See AppendEmailPrefix.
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

// An email lookup queries every shard, and nearly all of them have no such user. A seek would read a block of each
// level to find that out. To avoid those reads, the Bloom filters also hold the prefixes of the email index, and
// MayHaveEmail consults them. As a consequence, every other iterator must call SetTotalOrderSeek. Otherwise RocksDB may
// skip keys whose prefix differs from that of the key passed to Seek.

// emailPrefixExtractor returns the prefix extractor that adds the email index's prefixes to the Bloom filters. Other
// keys have no prefix. The Options on which it is set take ownership of it. Never destroy those Options, because
// grocksdb would free the extractor twice.
func emailPrefixExtractor() grocksdb.SliceTransform {
	return grocksdb.NewNativeSliceTransform(unsafe.Pointer(C.email_prefixes()))
}

// MayHaveEmail reports whether the email index of shard s may have a record with the given hash. It never waits for the
// disk, and returns true if it would have to. It ignores range deletions, so it may also return true for a record of a
// wiped or dropped index.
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
