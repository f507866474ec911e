package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"tandem/shard"
	"tandem/shard/index"
)

// An index record is a key without a value: the byte of the index's slot, a search.IndexValue, and the user's key
// without its first byte. The records of one index value are therefore in the order in which users are listed. The
// group index also has a user count for each group, whose key remains when the count reaches 0.
//
// Index records sort after the users, so that CompactUsers compacts them too. No key may start with the byte value just
// below one of these prefixes: the range deletion of an index starts there, to avoid a RocksDB bug (see WipePart).
const (
	emailPrefix = 'w' // followed by shard.EmailHash, big-endian
	groupPrefix = 'y' // followed by the group as a varint; a key that ends there holds the group's count
)

// slotPrefix returns the first byte of the records of the index in a slot.
func slotPrefix(i shard.Index) byte { return emailPrefix + 2*byte(i) }

// MetaIndexes is the key of a shard's index.Built. The value is the progress of the email and group indexes, as
// varints. If there are field indexes, each further slot follows with its progress and its name, which has a length
// prefix. If any index is sparse, their index.Set ends the value, as an unsigned varint. The key is absent if the shard
// never had an index.
const MetaIndexes = "mi"

// ErrIndex reports an index that disagrees with its shard's users. The users are intact, so the index can be rebuilt
// from them.
var ErrIndex = errors.New("corrupt index")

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
		tag, delta := byte(tagFamilyPut), int64(1)
		if c.Remove {
			tag, delta = tagFamilyDelete, -1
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

// WithProgress extends p with a record that stores how far the shard's indexes are built.
func WithProgress(p Part, family uint32, built *index.Built) Part {
	var value []byte
	for i := range index.Slots {
		if i == shard.NumIndexes && built.Fields == (index.Fields{}) {
			break
		}

		value = binary.AppendVarint(value, int64(built.Progress[i]))
		if i >= shard.NumIndexes {
			value = appendBytes(value, []byte(built.Fields[i]))
		}
	}
	if built.Sparse != 0 {
		value = binary.AppendUvarint(value, uint64(built.Sparse))
	}
	addRecord(&p, tagFamilyPut, family, []byte(MetaIndexes), value)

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

// DecodeProgress decodes the value of MetaIndexes, which is nil if the key is absent. If the value is malformed, all
// indexes are reported as index.Stale.
func DecodeProgress(value []byte) (built index.Built) {
	for i := shard.Index(0); i < index.Slots && len(value) > 0; i++ {
		buckets, n := binary.Varint(value)
		value = value[max(n, 0):]

		var nameLen uint64
		if n > 0 && i >= shard.NumIndexes {
			nameLen, n = binary.Uvarint(value)
			value = value[max(n, 0):]
		}

		isValid := index.Stale <= buckets && buckets <= index.Complete
		if n <= 0 || !isValid || nameLen > uint64(len(value)) {
			return allStale()
		}
		built.Progress[i], built.Fields[i] = int16(buckets), string(value[:nameLen])
		value = value[nameLen:]
	}

	sparse, n := binary.Uvarint(value) // 0 for an empty value
	if n != len(value) || sparse >= 1<<index.Slots {
		return allStale()
	}
	built.Sparse = index.Set(sparse)

	return built
}

func allStale() (built index.Built) {
	for i := range built.Progress {
		built.Progress[i] = index.Stale
	}

	return built
}

// GroupCount returns the number of users that the group index has for a group. The scan must not be from OpenRawScan.
func GroupCount(scan Scan, group int64) (uint64, error) {
	if scan.all == nil {
		return 0, nil
	}

	// Take the count from scan.live: it is a sum of merge operands, and scan.all would also add those that a range
	// deletion has deleted. Seek with scan.all too, because only that iterator is certain to report a read error (see
	// Scan).
	key := AppendGroupPrefix(nil, group)
	scan.all.Seek(key)
	scan.live.Seek(key)
	if err := errors.Join(scan.all.Err(), scan.live.Err()); err != nil {
		return 0, fmt.Errorf("%w: reading the count of a group: %w", ErrStore, err)
	}

	if !scan.live.Valid() || string(scan.live.Key().Data()) != string(key) {
		return 0, nil
	}

	value := scan.live.Value().Data()
	if len(value) != countSize || int64(binary.LittleEndian.Uint64(value)) < 0 {
		return 0, fmt.Errorf("%w: the user count of group %d has the invalid value 0x%x", ErrIndex, group, value)
	}

	return binary.LittleEndian.Uint64(value), nil
}

// ReadBuckets returns the users of the buckets in [first, end), for building an index. It returns shard.ErrScan if the
// number of users in a bucket differs from counts, the scan's stored bucket counts.
func ReadBuckets(scan Scan, counts *Buckets, first, end int) ([]shard.Record, error) {
	var users []shard.Record
	var found Buckets

	w := NewWalk(scan, []byte{shard.UserPrefix, byte(first)})
	for Advance(&w) {
		id, isUser := shard.KeyID(w.Key)
		if !isUser || int(w.Key[1]) >= end {
			break
		}

		user, err := DecodeValue(w.Value)
		if err != nil {
			return nil, err
		}

		user.ID = id
		users = append(users, user)
		found[w.Key[1]]++
	}
	if w.Err != nil {
		return nil, w.Err
	}

	return users, shard.CheckScan((*[256]uint64)(counts), (*[256]uint64)(&found), first, end)
}

// IndexCheck compares the indexes in a scan with its users, in constant memory. Pass the records that all users should
// have (index.Derive) to Expect, and call ReadIndexes until the check is Done.
type IndexCheck struct {
	index.Built
	Done bool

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
	w := NewWalk(scan, c.next)
	for n := 0; Advance(&w); n++ {
		if n == maxKeys {
			c.next = bytes.Clone(w.Key)
			return size, nil
		}
		size += len(w.Key)

		slot := min(shard.Index(w.Key[0]-emailPrefix)/2, index.Slots-1)
		switch hash := xxhash.Sum64(w.Key); {
		case slot == shard.GroupIndex && len(w.Value) == countSize: // a count; only scan.live has it right (see GroupCount)
			var count [countSize]byte
			copy(count[:], scan.live.Value().Data())
			c.balance[shard.GroupIndex] -= hash * binary.LittleEndian.Uint64(count[:])
		default:
			c.balance[slot] -= hash
		}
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
