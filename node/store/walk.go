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
	"bytes"
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"unsafe"

	"github.com/linxGnu/grocksdb"
)

// The least and the most bytes that a walk copies beyond the entry that it needs. The amount doubles with each copy, so
// that a short walk reads little in vain.
const (
	minCopyAhead = 256
	maxCopyAhead = 16 << 10
)

// yieldEvery is how many bytes a walk reads before it lets other goroutines run. A node may have only one thread, and
// Go would preempt the walk only after 10 ms, for which a request would then wait at each of its steps.
const yieldEvery = 16 << 10

// Walk iterates over a range of a Scan's keys, in order. A scan supports one walk at a time. Unlike ReadUsers, a walk
// does not verify the users against the stored bucket counts.
type Walk struct {
	Key, Value []byte // valid until the scan is used again
	Err        error  // why Advance returned false; nil at the end of the range
	Yielded    bool   // the last Advance let other goroutines run

	scan     Scan
	from, to []byte // the bounds; to is excluded
	backward bool   // in descending order
	started  bool   // the walk has sought its first key
	aligned  bool   // the iterator scan.live is positioned at Key

	buffer, unread []byte // the entries that were copied ahead; those after Key
	unyielded      int    // bytes read since other goroutines last had a turn
}

// NewWalk returns a walk over the keys from from up to, but excluding, to. RocksDB gets both bounds. Otherwise it would
// cross any number of deleted keys, only to find one that the caller does not want. It reads the bounds in place, so
// they must not change, and must not be empty.
func NewWalk(scan Scan, from, to []byte) Walk { return Walk{scan: scan, from: from, to: to} }

// WalkKind returns a walk that begins at from, and ends with the keys of its kind: those with the same first byte.
func WalkKind(scan Scan, from []byte) Walk {
	return Walk{scan: scan, from: from, to: []byte{from[0] + 1}}
}

// Advance moves a walk to its next key, and reports whether there is one. Once it has returned false, it must not be
// called again.
func Advance(w *Walk) bool {
	all := w.scan.all
	live := w.scan.live
	if all == nil {
		return false
	}

	w.unyielded += len(w.Key) + len(w.Value)
	w.Yielded = w.unyielded >= yieldEvery
	if w.Yielded {
		w.unyielded = 0
		runtime.Gosched()
	}

	// With one iterator, a forward walk copies its entries ahead, which saves four calls into C for most keys.
	copiesAhead := w.started && live == nil && !w.backward
	if copiesAhead && w.buffer == nil { // after a copy, the iterator is at the first entry that did not fit
		all.Next()
	}
	if copiesAhead && len(w.unread) == 0 && all.Valid() {
		ahead := min(max(2*len(w.buffer), minCopyAhead), maxCopyAhead)
		room := all.Key().Size() + all.Value().Size() + ahead
		w.buffer = slices.Grow(w.buffer[:0], room)[:room]
		from, to := (*C.rocksdb_iterator_t)(nativeHandle(all)), (*C.char)(unsafe.Pointer(&w.buffer[0]))
		w.unread = w.buffer[:C.copy_entries(from, to, C.size_t(room))]
	}
	if len(w.unread) > 0 {
		const valueSizeAt, keyAt = 4, 8 // as copy_entries has laid them out
		keyEnd := keyAt + binary.NativeEndian.Uint32(w.unread)
		end := keyEnd + binary.NativeEndian.Uint32(w.unread[valueSizeAt:])
		w.Key, w.Value = w.unread[keyAt:keyEnd:keyEnd], w.unread[keyEnd:end:end]
		w.unread = w.unread[end:]
		return true
	}

	start := w.from
	seek, step := (*grocksdb.Iterator).Seek, (*grocksdb.Iterator).Next
	if w.backward {
		start = w.to
		seek, step = (*grocksdb.Iterator).SeekForPrev, (*grocksdb.Iterator).Prev
	}

	switch {
	case copiesAhead: // the iterator has ended
	case w.started:
		step(all)
	default:
		for _, o := range w.scan.options {
			if o != nil {
				o.SetIterateLowerBound(w.from)
				o.SetIterateUpperBound(w.to)
			}
		}
		seek(all, start)
		w.started = true
	}

	for all.Valid() {
		key := all.Key().Data()

		// Bring live to the same key, to learn whether it was wiped. Usually one step does that, and saves a seek.
		if w.aligned {
			step(live)
			w.aligned = live.Valid() && bytes.Equal(live.Key().Data(), key)
		}

		if live != nil && !w.aligned {
			seek(live, key) // if RocksDB silently skipped a level (see Scan), a seek reads it again or fails
			if !live.Valid() {
				break
			}

			next := live.Key().Data()
			w.aligned = bytes.Equal(next, key)
			if !w.aligned { // key was wiped, and so were all keys between it and next
				seek(all, next)
				continue
			}
		}

		w.Key = key
		w.Value = all.Value().Data()
		return true
	}

	err := all.Err()
	if err == nil && live != nil {
		err = live.Err()
	}
	if err != nil {
		w.Err = fmt.Errorf("%w: scanning a shard: %w", ErrStore, err)
	}

	return false
}

// WalkScan calls visit with each key and value of a range, until visit returns false. The key and value are valid only
// during that call of visit.
func WalkScan(scan Scan, from, to []byte, visit func(key, value []byte) bool) error {
	w := NewWalk(scan, from, to)
	for Advance(&w) {
		if !visit(w.Key, w.Value) {
			break
		}
	}

	return w.Err
}
