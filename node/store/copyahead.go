package store

// #include <string.h>
// #include <rocksdb/c.h>
//
// // Advances over the entries that fit in a buffer, and returns the bytes used. Each is two sizes, a key and a value.
// static size_t copy_entries(rocksdb_iterator_t *it, char *buffer, size_t room) {
//     rocksdb_set_perf_level(rocksdb_disable); // nothing reads this thread's counters, which cost 4% of a scan
//     size_t used = 0, key_size, value_size;
//     for (; rocksdb_iter_valid(it); rocksdb_iter_next(it)) {
//         const char *key = rocksdb_iter_key(it, &key_size), *value = rocksdb_iter_value(it, &value_size);
//         uint32_t sizes[] = {key_size, value_size};
//         if (used + sizeof sizes + key_size + value_size > room) break;
//         for (size_t i = 0; i < value_size; i += 64) __builtin_prefetch(value + value_size + i); // the next entry
//         memcpy(buffer + used, sizes, sizeof sizes);
//         memcpy(buffer + used + sizeof sizes, key, key_size);
//         memcpy(buffer + used + sizeof sizes + key_size, value, value_size);
//         used += sizeof sizes + key_size + value_size;
//     }
//     return used;
// }
import "C"

import (
	"encoding/binary"
	"fmt"
	"slices"
	"unsafe"
)

// The least and the most bytes that a walk copies beyond the entry that it needs. The amount doubles with each copy, so
// that a short walk reads little in vain.
const (
	minCopyAhead = 256
	maxCopyAhead = 16 << 10
)

// copyEntries fills a walk's buffer with its next entries, and reports whether there is one. That saves four calls into
// C for most keys. The walk must go forward, without the iterator live, and have returned a key.
func copyEntries(w *Walk) bool {
	// After a copy, the iterator is at the first entry that did not fit.
	all := w.scan.all
	if w.buffer == nil {
		all.Next()
	}
	if !all.Valid() {
		if err := all.Err(); err != nil {
			w.Err = fmt.Errorf("%w: scanning a shard: %w", ErrStore, err)
		}
		return false
	}

	ahead := min(max(2*len(w.buffer), minCopyAhead), maxCopyAhead)
	room := all.Key().Size() + all.Value().Size() + ahead
	w.buffer = slices.Grow(w.buffer[:0], room)[:room]
	to := (*C.char)(unsafe.Pointer(&w.buffer[0]))
	w.unread = w.buffer[:C.copy_entries((*C.rocksdb_iterator_t)(nativeHandle(all)), to, C.size_t(room))]

	return true
}

// takeCopied moves a walk to the first of its copied entries, as copy_entries has laid it out.
func takeCopied(w *Walk) {
	const valueSizeAt, keyAt = 4, 8
	keyEnd := keyAt + binary.NativeEndian.Uint32(w.unread)
	end := keyEnd + binary.NativeEndian.Uint32(w.unread[valueSizeAt:])
	w.Key, w.Value, w.unread = w.unread[keyAt:keyEnd:keyEnd], w.unread[keyEnd:end:end], w.unread[end:]
}
