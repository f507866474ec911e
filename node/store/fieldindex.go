package store

import (
	"tandem/shard"
	"tandem/shard/search"
)

// appendFieldRecord appends the record of the user with a key, under an index value in the field index of a slot.
func appendFieldRecord(b []byte, slot shard.Index, value string, userKey []byte) []byte {
	b = append(append(b, slotPrefix(slot)), value...)

	return append(b, userKey[1:]...)
}

// WalkIndex returns a walk that begins at one end of a range of a field index. It does not stop at the other end.
func WalkIndex(scan Scan, slot shard.Index, r search.Range, backward bool) Walk {
	start := r.From
	if backward {
		start = r.To // no record equals it
	}

	return Walk{scan: scan, start: append([]byte{slotPrefix(slot)}, start...), backward: backward}
}

// SplitIndexRecord returns the index value in a key of such a walk, and the key of its user. inRange is false once the
// walk has left its range.
func SplitIndexRecord(key []byte, slot shard.Index, r search.Range) (value, userKey []byte, inRange bool) {
	record := key[1:]
	if key[0] != slotPrefix(slot) || string(record) < r.From || string(record) >= r.To {
		return nil, nil, false
	}
	n := search.IndexValueLen(record)

	return record[:n], append([]byte{shard.UserPrefix}, record[n:]...), true
}
