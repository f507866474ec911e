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

// copyAhead is how many bytes AdvanceRaw reads beyond the entry that it needs.
const copyAhead = 16 << 10

// AdvanceRaw replaces Advance for a whole walk, which must go forward. It also returns keys that a WipePart has
// deleted, until a compaction drops them. In return it needs one iterator instead of two, and saves seven calls into C
// for most keys.
func AdvanceRaw(w *Walk) bool {
	// Let Advance seek the first key. Without the iterator live, it does not skip wiped keys. The walk has only a copy of
	// the scan, so CloseScan still closes that iterator.
	if !w.started {
		w.scan.live = nil
		if !Advance(w) {
			return false
		}
		w.native = nativeHandle(w.scan.all)
	}

	// Refill the buffer. The iterator is then at the first entry that was not copied.
	if all := w.scan.all; len(w.unread) == 0 {
		if !all.Valid() {
			if err := all.Err(); err != nil {
				w.Err = fmt.Errorf("%w: scanning a shard: %w", ErrStore, err)
			}
			return false
		}
		room := all.Key().Size() + all.Value().Size() + copyAhead // at least one entry fits
		w.buffer = slices.Grow(w.buffer[:0], room)[:room]
		to := (*C.char)(unsafe.Pointer(&w.buffer[0]))
		w.unread = w.buffer[:C.copy_entries((*C.rocksdb_iterator_t)(w.native), to, C.size_t(room))]
	}

	// Take the first entry, as copy_entries has laid it out.
	const valueSizeAt, keyAt = 4, 8
	keyEnd := keyAt + binary.NativeEndian.Uint32(w.unread)
	end := keyEnd + binary.NativeEndian.Uint32(w.unread[valueSizeAt:])
	w.Key = w.unread[keyAt:keyEnd]
	w.Value = w.unread[keyEnd:end]
	w.unread = w.unread[end:]

	return true
}
