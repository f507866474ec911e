package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// RocksDB's write batch format (db/dbformat.h, db/write_batch.cc): a fixed64 sequence number and a fixed32 record
// count, followed by tagged records with varint lengths.
const (
	recordCountAt   = 8
	batchPrefixSize = recordCountAt + 4

	tagDelete       = 0x00
	tagPut          = 0x01
	tagLogData      = 0x03 // a record that RocksDB ignores; it is not included in the record count
	tagFamilyDelete = 0x04
	tagFamilyPut    = 0x05
	tagFamilyMerge  = 0x06 // a merge operand, which RocksDB adds to the count stored under the key
	tagFamilyRange  = 0x0e // deletes the keys in [start, end)
)

// ErrBatch reports a WAL record that is malformed or was written by another version.
var ErrBatch = errors.New("malformed or unsupported WAL record")

// record is a decoded record of a batch. Its slices point into the batch.
type record struct {
	tag    byte
	family uint32 // id of the column family; 0, the default column family, if the tag has none
	key    []byte // or the start of a range, or the contents of a LogData record
	value  []byte // or a merge operand, or the end of a range
}

// hasFamily reports whether a record's tag is followed by a column family id.
func hasFamily(tag byte) bool {
	switch tag {
	case tagFamilyPut, tagFamilyDelete, tagFamilyMerge, tagFamilyRange:
		return true
	}

	return false
}

// hasValue reports whether a record's key is followed by a value.
func hasValue(tag byte) bool {
	switch tag {
	case tagPut, tagFamilyPut, tagFamilyMerge, tagFamilyRange:
		return true
	}

	return false
}

// addRecord appends a record of a column family to p. A delete has no value.
func addRecord(p *Part, tag byte, family uint32, key, value []byte) {
	b := binary.AppendUvarint(append(p.Bytes, tag), uint64(family))
	b = appendBytes(b, key)
	if hasValue(tag) {
		b = appendBytes(b, value)
	}

	p.Bytes = b
	p.Records++
}

// appendBytes appends a value prefixed with its length.
func appendBytes(b, value []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(value))), value...)
}

// cutRecord splits the first record off b, which must not be empty. It returns ErrBatch if the record is truncated, and
// leaves it to the caller to reject a tag.
func cutRecord(b []byte) (r record, rest []byte, err error) {
	r.tag, rest = b[0], b[1:]
	if hasFamily(r.tag) {
		family, n := binary.Uvarint(rest)
		r.family = uint32(family)
		rest = rest[max(n, 0):] // after a malformed id, reading the key fails
	}

	var fields [2][]byte // key and value
	count := 1
	if hasValue(r.tag) {
		count = 2
	}
	for i := range count {
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			return r, nil, fmt.Errorf("%w: a length prefix is malformed or exceeds the remaining %d bytes",
				ErrBatch, len(rest))
		}
		end := n + int(size)
		fields[i] = rest[n:end]
		rest = rest[end:]
	}
	r.key, r.value = fields[0], fields[1]

	return r, rest, nil
}

// shortBatchError returns the error for a batch of less than batchPrefixSize bytes.
func shortBatchError(b []byte) error {
	return fmt.Errorf("%w: batch has only %d bytes, too few for its sequence number and record count", ErrBatch, len(b))
}

// JoinParts concatenates parts into a batch with sequence number 0, reusing the memory of b.
func JoinParts(b []byte, parts []Part) []byte {
	size := batchPrefixSize
	for i := range parts {
		size += len(parts[i].Bytes)
	}
	b = append(slices.Grow(b[:0], size), make([]byte, batchPrefixSize)...)

	var records uint32
	for i := range parts {
		b = append(b, parts[i].Bytes...)
		records += parts[i].Records
	}
	binary.LittleEndian.PutUint32(b[recordCountAt:], records)

	return b
}

// filterBatch returns a batch with only the records of the column families that keep selects, or nil if there are none.
// It returns ErrBatch if the batch is malformed.
func filterBatch(b []byte, keep func(family uint32) bool) ([]byte, error) {
	if len(b) < batchPrefixSize {
		return nil, shortBatchError(b)
	}

	kept := make([]byte, batchPrefixSize, len(b))
	var count uint32

	for b = b[batchPrefixSize:]; len(b) > 0; {
		r, rest, err := cutRecord(b)
		if err != nil {
			return nil, err
		}

		if r.tag != tagLogData && keep(r.family) {
			kept = append(kept, b[:len(b)-len(rest)]...)
			count++
		}
		b = rest
	}

	if count == 0 {
		return nil, nil
	}
	binary.LittleEndian.PutUint32(kept[recordCountAt:], count)

	return kept, nil
}

// Retarget rewrites the column family id in each record of a shard's part to family. That is needed for a part that was
// serialized while ChangeFamily was replacing the shard's column family. Such a part has the old id, or 0 if the
// shard had no column family. Id 0 is the default column family, so the records would end up among the local keys.
func Retarget(p Part, family uint32) Part {
	var moved Part
	var header []byte // not copied before a record shows that the part must be rewritten

	for b := p.Bytes; len(b) > 0; {
		r, rest, err := cutRecord(b)
		switch {
		case err != nil:
			panic("store: retargeting a part: " + err.Error())
		case r.tag == tagLogData:
			header = b[:len(b)-len(rest)]
		case r.family == family: // all records of a part name the same column family
			return p
		default:
			moved.Bytes = append(moved.Bytes, header...)
			header = nil
			addRecord(&moved, r.tag, family, r.key, r.value)
		}
		b = rest
	}

	p.Bytes = append(moved.Bytes, header...)

	return p
}
