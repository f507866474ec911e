package store

import "tandem/shard"

// WalkIndex returns a walk over the index in a slot. start is a record, or would precede or follow some. A raw walk
// needs one iterator instead of two, but also returns the records that a range deletion has wiped.
func WalkIndex(scan Scan, slot shard.Index, start string, backward, raw bool) Walk {
	if raw {
		scan.live = nil
	}

	return Walk{scan: scan, start: append([]byte{slotPrefix(slot)}, start...), backward: backward}
}

// IndexRecord returns the record in a key of such a walk: an index value, and then its user's key as for UserKeyOf. ok
// is false once the walk has left the index.
func IndexRecord(key []byte, slot shard.Index) (record []byte, ok bool) {
	return key[1:], key[0] == slotPrefix(slot)
}
