package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"tandem/shard"
	"tandem/shard/index"
)

// An index record is a key without a value: the byte of the index's slot, a search.IndexValue, and the user's key
// without its first byte. The records of one index value are therefore in the order in which users are listed. The
// group index also has a user count for each group, whose key remains when the count reaches 0. For example, the user
// with the key 'u' + K, in group 3, has these records:
//
//	'w' + its email's hash + K
//	'y' + 0x06 + K              (0x06 is the varint of 3)
//	'y' + 0x06                  with the group's count as its value
//
// Index records sort after the users, so that CompactUsers compacts them too. No key may start with the byte value just
// below one of these prefixes: the range deletion of an index starts there, to avoid a RocksDB bug (see WipePart).
const (
	emailPrefix = 'w' // followed by shard.EmailHash, big-endian
	groupPrefix = 'y' // followed by the group as a varint; a key that ends there holds the group's count
)

// slotPrefix returns the first byte of the records of the index in a slot. Every other byte value is left unused, for
// the range deletions.
func slotPrefix(i shard.Index) byte { return emailPrefix + 2*byte(i) }

// ErrIndex reports an index that disagrees with its shard's users. The users are intact, so the index can be rebuilt
// from them.
var ErrIndex = errors.New("corrupt index")

// Outdated returns the error for an index record that does not fit its user.
func Outdated(id string) error {
	return fmt.Errorf("%w: the index record of the user %s is outdated", ErrIndex, id)
}

// AppendEmailPrefix appends the prefix of the records of an email.
func AppendEmailPrefix(b []byte, hash uint32) []byte {
	return binary.BigEndian.AppendUint32(append(b, emailPrefix), hash)
}

// AppendGroupPrefix appends the prefix of the records of a group.
func AppendGroupPrefix(b []byte, group int64) []byte {
	return binary.AppendVarint(append(b, groupPrefix), group)
}

// UserKeyOf returns the key of the user that an index record with the given prefix refers to.
func UserKeyOf(record, prefix []byte) []byte {
	return append([]byte{shard.UserPrefix}, record[len(prefix):]...)
}

// indexKey returns the key of the record that a change adds or removes, and the prefix that it shares with the other
// records of its index value. user is the key of the change's user. Both results reuse the memory of buffer.
//
// It is the only function that builds such a key, so writing an index and checking it cannot disagree.
func indexKey(buffer []byte, c *index.Change, user []byte) (key, prefix []byte) {
	switch c.Index {
	case shard.EmailIndex:
		prefix = AppendEmailPrefix(buffer[:0], uint32(c.Value.Number))
	case shard.GroupIndex:
		prefix = AppendGroupPrefix(buffer[:0], c.Value.Number)
	default:
		prefix = append(append(buffer[:0], slotPrefix(c.Index)), c.Value.Text...)
	}

	return append(prefix, user[1:]...), prefix
}

// WithIndexChanges extends p with the records that add and remove index entries, and that update the groups' counts.
func WithIndexChanges(p Part, family uint32, changes []index.Change) Part {
	var buffer, userBuffer [maxKeySize]byte
	var operand [countSize]byte
	var user []byte

	for i := range changes {
		c := &changes[i]
		tag := byte(tagFamilyPut)
		delta := int64(1) // the change of the group's count
		if c.Remove {
			tag = tagFamilyDelete
			delta = -1
		}

		if i == 0 || c.ID != changes[i-1].ID { // packing a UUID costs more than the rest of a record
			user = shard.AppendKey(userBuffer[:0], c.Bucket, c.ID)
		}
		key, prefix := indexKey(buffer[:], c, user)
		if c.Index == shard.GroupIndex {
			binary.LittleEndian.PutUint64(operand[:], uint64(delta))
			addRecord(&p, tagFamilyMerge, family, prefix, operand[:])
		}
		addRecord(&p, tag, family, key, nil)
	}

	return p
}

// WithoutIndexes extends p with range deletions that remove all records of the given indexes.
func WithoutIndexes(p Part, family uint32, indexes index.Set) Part {
	for i := range index.Slots {
		if prefix := slotPrefix(i); index.Has(indexes, i) {
			addRecord(&p, tagFamilyRange, family, []byte{prefix - 1}, []byte{prefix + 1})
			p.AtOnce = true
		}
	}

	return p
}

// GroupCount returns the number of users that the group index has for a group. The scan must not be of a Raw store.
func GroupCount(scan Scan, group int64) (uint64, error) {
	value, err := GetFrom(scan, AppendGroupPrefix(nil, group))
	if value == nil {
		return 0, err
	}

	valid := len(value) == countSize && int64(binary.LittleEndian.Uint64(value)) >= 0
	if !valid {
		return 0, fmt.Errorf("%w: the user count of group %d has the invalid value 0x%x", ErrIndex, group, value)
	}

	return binary.LittleEndian.Uint64(value), nil
}

// ReadBuckets returns the users of the buckets in [first, end), for building an index, and the bucket before which it
// has stopped. That is earlier than end once the users take maxBytes of memory. It returns shard.ErrScan if the number
// of users in a bucket differs from counts, the scan's stored bucket counts.
func ReadBuckets(scan Scan, counts *Buckets, first, end int16, maxBytes int) ([]shard.Record, int16, error) {
	const userOverhead = 512 // a user's record, and its records of an index

	var users []shard.Record
	var found Buckets

	w := WalkKind(scan, []byte{shard.UserPrefix, byte(first)})
	for size := 0; Advance(&w); {
		id, isUser := shard.KeyID(w.Key)
		if !isUser || int16(w.Key[1]) >= end {
			break
		}

		user, err := DecodeValue(w.Value)
		if err != nil {
			return nil, first, err
		}

		user.ID = id
		users = append(users, user)
		found[w.Key[1]]++
		size += userOverhead + len(w.Value)
		if size >= maxBytes {
			end = int16(w.Key[1]) + 1
		}
	}
	if w.Err != nil {
		return nil, first, w.Err
	}

	return users, end, shard.CheckScan((*[256]uint64)(counts), (*[256]uint64)(&found), int(first), int(end))
}
