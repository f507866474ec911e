package store

// #include <rocksdb/c.h>
//
// typedef struct { const char *key, *value; size_t key_size, value_size; } entry;
//
// // Returns the next entry, or one without a key. It prefetches the bytes that follow in the block.
// static entry next_entry(rocksdb_iterator_t *it) {
//     entry e = {0};
//     rocksdb_iter_next(it);
//     if (rocksdb_iter_valid(it)) {
//         e.key = rocksdb_iter_key(it, &e.key_size);
//         e.value = rocksdb_iter_value(it, &e.value_size);
//         for (size_t i = 0; i < e.value_size; i += 64) __builtin_prefetch(e.value + e.value_size + i);
//     }
//     return e;
// }
import "C"

import (
	"fmt"
	"unsafe"
)

// AdvanceRaw replaces Advance for a whole walk. It also returns keys that a WipePart has deleted, until a compaction
// drops them. In return it needs one iterator instead of two, and one call into C for each key instead of seven.
func AdvanceRaw(w *Walk) bool {
	if !w.started {
		w.scan.live = nil
		if !Advance(w) {
			return false
		}
		w.native = nativeHandle(w.scan.all)
		return true
	}

	e := C.next_entry((*C.rocksdb_iterator_t)(w.native))
	if e.key == nil {
		if err := w.scan.all.Err(); err != nil {
			w.Err = fmt.Errorf("%w: scanning a shard: %w", ErrStore, err)
		}
		return false
	}
	w.Key = unsafe.Slice((*byte)(unsafe.Pointer(e.key)), e.key_size)
	w.Value = unsafe.Slice((*byte)(unsafe.Pointer(e.value)), e.value_size)

	return true
}
