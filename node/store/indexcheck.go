package store

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"tandem/shard"
	"tandem/shard/index"
)

// IndexCheck compares the indexes in a scan with its users, in constant memory. Pass the records that all users should
// have (index.Derive) to Expect, and call ReadIndexes until the check is Done.
type IndexCheck struct {
	index.Built
	Done bool // all keys of the indexes were read, or there is no index to check

	next []byte // key at which the read continues

	// balance is, for each index, the sum of the hashes of the expected keys minus the sum for the keys found. It ends
	// at 0 if the index is correct. To cover the groups' user counts too, the hash of a count's key is added once per
	// expected user, and subtracted as many times as the stored count says.
	balance [index.Slots]uint64
}

// NewIndexCheck begins a check of the indexes that a scan has.
func NewIndexCheck(scan Scan) (IndexCheck, error) {
	value, err := GetFrom(scan, []byte(MetaIndexes))
	built := DecodeProgress(value)
	unused := slices.Max(built.Progress[:]) <= 0

	return IndexCheck{Built: built, Done: unused, next: []byte{emailPrefix}}, err
}

// Expect adds records that the indexes should have.
func Expect(c *IndexCheck, records []index.Change) {
	var buffer, userBuffer [maxKeySize]byte

	for i := range records {
		r := &records[i]
		key, prefix := indexKey(buffer[:], r, shard.AppendKey(userBuffer[:0], r.Bucket, r.ID))
		c.balance[r.Index] += xxhash.Sum64(key)
		if r.Index == shard.GroupIndex {
			c.balance[r.Index] += xxhash.Sum64(prefix)
		}
	}
}

// ReadIndexes reads up to maxKeys further keys of the indexes, and returns their size in bytes.
func ReadIndexes(scan Scan, c *IndexCheck, maxKeys int) (size int, err error) {
	w := NewWalk(scan, c.next, []byte(EndOfKeys))
	for n := 0; Advance(&w); n++ {
		if n == maxKeys {
			c.next = bytes.Clone(w.Key)
			return size, nil
		}
		size += len(w.Key)

		// The inverse of slotPrefix. A stray key beyond the last index counts against that one.
		slot := min(shard.Index(w.Key[0]-emailPrefix)/2, index.Slots-1)

		times := uint64(1)
		if isCount := slot == shard.GroupIndex && len(w.Value) == countSize; isCount {
			var count [countSize]byte
			copy(count[:], w.Value)
			if scan.live != nil { // only it has the right sum; see GetFrom
				copy(count[:], scan.live.Value().Data())
			}
			times = binary.LittleEndian.Uint64(count[:])
		}
		c.balance[slot] -= times * xxhash.Sum64(w.Key)
	}
	c.Done = w.Err == nil

	return size, w.Err
}

// WrongIndexes returns the indexes that a finished check has found to differ from the users.
func WrongIndexes(c *IndexCheck) (wrong index.Set) {
	for i := range index.Slots {
		if c.Progress[i] > 0 && c.balance[i] != 0 {
			wrong |= index.Bit(i)
		}
	}

	return wrong
}
