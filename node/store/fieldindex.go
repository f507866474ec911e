package store

import "tandem/shard"

// WalkIndex returns a walk over the index in a slot. It begins at start, a key without the slot's prefix, or at the
// next key in its direction. It does not end with the index, so pass each key to IndexRecord.
//
// A raw walk needs one iterator instead of two, but also returns the records that a range deletion has wiped.
func WalkIndex(scan Scan, slot shard.Index, start string, backward, raw bool) Walk {
	if raw {
		scan.live = nil
	}

	return Walk{scan: scan, start: append([]byte{slotPrefix(slot)}, start...), backward: backward}
}

// IndexRecord strips the slot's prefix from a key of such a walk. That leaves an index value, followed by the user's
// key without its first byte. ok is false once the walk has left the index.
func IndexRecord(key []byte, slot shard.Index) (record []byte, ok bool) {
	return key[1:], key[0] == slotPrefix(slot)
}
