package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"tandem/shard"
	"tandem/shard/index"
)

// An index record is a key without a value: a prefix for the email or group, then the user's key without its first
// byte. The records of one email or group are therefore in list order.
//
// They sort after the users, so that CompactUsers covers them. The byte before each prefix must start no key, because
// the deletion of an index begins there (see WipePart).
const (
	emailPrefix = 'w' // followed by shard.EmailHash, big-endian
	groupPrefix = 'y' // followed by the group as a varint; by itself, that is the key of the group's count
)

// emailPrefixSize is the length of the prefix that the records of one email share.
const emailPrefixSize = 1 + 4

// MetaIndexes stores a shard's index.Progress, as varints. It is absent if the shard never had an index.
const MetaIndexes = "mi"

// ErrIndex reports an index that disagrees with its shard's users. The users are intact, so it can be rebuilt.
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

// WithIndexChanges returns a part that also stores the changes.
func WithIndexChanges(p Part, family uint32, changes []index.Change) Part {
	var keyBuf, userBuf [maxKeySize]byte

	for i := range changes {
		c := &changes[i]
		key := AppendEmailPrefix(keyBuf[:0], c.Row.EmailHash)

		tag := byte(tagFamilyPut)
		delta := int64(1)
		if c.Remove {
			tag = tagFamilyDelete
			delta = -1
		}

		if c.Index == shard.GroupIndex {
			key = AppendGroupPrefix(keyBuf[:0], c.Row.Group)
			p.Bytes = binary.AppendUvarint(append(p.Bytes, tagFamilyMerge), uint64(family))
			p.Bytes = append(appendBytes(p.Bytes, key), countSize)
			p.Bytes = binary.LittleEndian.AppendUint64(p.Bytes, uint64(delta))
			p.Records++
		}

		user := shard.AppendKey(userBuf[:0], c.Row.Bucket, c.Row.ID)
		p.Bytes = binary.AppendUvarint(append(p.Bytes, tag), uint64(family))
		p.Bytes = appendBytes(p.Bytes, append(key, user[1:]...))
		if !c.Remove {
			p.Bytes = append(p.Bytes, 0) // length of the value
		}
		p.Records++
	}

	return p
}

// WithProgress returns a part that also stores the progress of the shard's indexes.
func WithProgress(p Part, family uint32, progress index.Progress) Part {
	var value []byte
	for _, buckets := range progress {
		value = binary.AppendVarint(value, int64(buckets))
	}

	p.Bytes = binary.AppendUvarint(append(p.Bytes, tagFamilyPut), uint64(family))
	p.Bytes = appendBytes(p.Bytes, []byte(MetaIndexes))
	p.Bytes = appendBytes(p.Bytes, value)
	p.Records++

	return p
}

// WithoutIndexes returns a part that also deletes all records of some indexes.
func WithoutIndexes(p Part, family uint32, indexes shard.IndexSet) Part {
	for i, prefix := range [shard.NumIndexes]byte{emailPrefix, groupPrefix} {
		if shard.HasIndex(indexes, shard.Index(i)) {
			p.Bytes = binary.AppendUvarint(append(p.Bytes, tagFamilyRange), uint64(family))
			p.Bytes = append(p.Bytes, 1, prefix-1, 1, prefix+1)
			p.Records++
			p.AtOnce = true
		}
	}

	return p
}

// DecodeProgress decodes the value of MetaIndexes, which is nil if the key is absent. An index whose progress is
// malformed is stale.
func DecodeProgress(value []byte) (p index.Progress) {
	for i := 0; i < len(p) && len(value) > 0; i++ {
		buckets, n := binary.Varint(value)
		if n <= 0 || buckets < index.Stale || buckets > index.Complete {
			return index.Progress{index.Stale, index.Stale}
		}
		p[i] = int16(buckets)
		value = value[n:]
	}

	return p
}

// GroupCount returns the number of users that the group index has for a group. The scan must not be a raw one.
func GroupCount(scan Scan, group int64) (uint64, error) {
	if scan.all == nil {
		return 0, nil
	}

	// Only the second iterator leaves out the operands that a range deletion has deleted. Only the first is certain to
	// report a read error.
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
		return 0, fmt.Errorf("%w: the count of group %d is %x", ErrIndex, group, value)
	}

	return binary.LittleEndian.Uint64(value), nil
}

// ReadRows returns the users of the buckets from first up to end, for a backfill. It returns shard.ErrScan unless they
// agree with the scan's bucket counts.
func ReadRows(scan Scan, counts *Buckets, first, end int) ([]index.Row, error) {
	var rows []index.Row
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

		rows = append(rows, index.Row{ID: id, Bucket: w.Key[1], EmailHash: shard.EmailHash(user.Email), Group: user.Group})
		found[w.Key[1]]++
	}
	if w.Err != nil {
		return nil, w.Err
	}

	return rows, shard.CheckScan((*[256]uint64)(counts), (*[256]uint64)(&found), first, end)
}
