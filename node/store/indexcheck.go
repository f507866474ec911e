package store

import (
	"bytes"
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"tandem/shard"
	"tandem/shard/index"
)

// IndexCheck compares the indexes in a scan with its users, in constant memory. Pass the records that all users should
// have (index.Derive) to Expect, and call ReadIndexes until the check is Done.
type IndexCheck struct {
	Progress index.Progress
	Done     bool

	next []byte // key at which the read continues

	// balance is, for each index, the sum of the hashes of the expected keys minus the sum for the keys found. It ends
	// at 0 if the index is correct. To cover the groups' user counts too, the hash of a count's key is added once per
	// expected user, and subtracted as many times as the stored count says.
	balance [shard.NumIndexes]uint64
}

// NewIndexCheck begins a check of the indexes that a scan has.
func NewIndexCheck(scan Scan) (IndexCheck, error) {
	value, err := GetFrom(scan, []byte(MetaIndexes))
	p := DecodeProgress(value)
	unused := p[shard.EmailIndex] <= 0 && p[shard.GroupIndex] <= 0

	return IndexCheck{Progress: p, Done: unused, next: []byte{emailPrefix}}, err
}

// Expect adds records that the indexes should have.
func Expect(c *IndexCheck, records []index.Change) {
	var keyBuf, userBuf [maxKeySize]byte

	for i := range records {
		r := &records[i]
		key := AppendEmailPrefix(keyBuf[:0], r.Row.EmailHash)
		if r.Index == shard.GroupIndex {
			key = AppendGroupPrefix(keyBuf[:0], r.Row.Group)
			c.balance[r.Index] += xxhash.Sum64(key)
		}

		user := shard.AppendKey(userBuf[:0], r.Row.Bucket, r.Row.ID)
		c.balance[r.Index] += xxhash.Sum64(append(key, user[1:]...))
	}
}

// ReadIndexes reads up to maxKeys further keys of the indexes, and returns their size in bytes.
func ReadIndexes(scan Scan, c *IndexCheck, maxKeys int) (size int, err error) {
	w := NewWalk(scan, c.next)
	for n := 0; Advance(&w); n++ {
		if n == maxKeys {
			c.next = bytes.Clone(w.Key)
			return size, nil
		}
		size += len(w.Key)

		switch hash := xxhash.Sum64(w.Key); {
		case w.Key[0] == emailPrefix:
			c.balance[shard.EmailIndex] -= hash
		case len(w.Value) == countSize: // a group's count; only scan.live has its correct value (see GroupCount)
			var count [countSize]byte
			copy(count[:], scan.live.Value().Data())
			c.balance[shard.GroupIndex] -= hash * binary.LittleEndian.Uint64(count[:])
		default:
			c.balance[shard.GroupIndex] -= hash
		}
	}
	c.Done = w.Err == nil

	return size, w.Err
}

// WrongIndexes returns the indexes that a finished check has found to differ from the users.
func WrongIndexes(c *IndexCheck) (wrong shard.IndexSet) {
	for i := range shard.NumIndexes {
		if c.Progress[i] > 0 && c.balance[i] != 0 {
			wrong |= shard.IndexBit(i)
		}
	}

	return wrong
}
