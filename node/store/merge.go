package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
)

// mergeRecord is a record of a batch, prepared for sorting.
type mergeRecord struct {
	prefix           uint64 // column family and first four bytes of the key; decides most comparisons
	data             []byte // the complete record
	keyStart, keyEnd uint16 // where the key starts and ends in data
	index            int32  // position before sorting; of several records with one key, the last is kept
}

func recordKey(r *mergeRecord) []byte { return r.data[r.keyStart:r.keyEnd] }

// compareRecords orders records by column family, key and original position.
func compareRecords(x, y mergeRecord) int {
	if x.prefix != y.prefix {
		return cmp.Compare(x.prefix, y.prefix)
	}
	if order := bytes.Compare(recordKey(&x), recordKey(&y)); order != 0 {
		return order
	}

	return int(x.index) - int(y.index)
}

// MergeParts returns one batch with the same effect as applying parts in order. It keeps only the last record of each
// key, or the sum of its merges, and sorts the keys, which makes memtable inserts fast. A key that is merged must have
// no other records. It returns ErrBatch if a part is malformed or contains a range deletion.
func MergeParts(parts []Part) ([]byte, error) {
	size := batchPrefixSize
	var total uint32
	for i := range parts {
		size += len(parts[i].Bytes)
		total += parts[i].Records
	}

	records := make([]mergeRecord, 0, total)
	for i := range parts {
		for rest := parts[i].Bytes; len(rest) > 0; {
			start := rest
			tag := rest[0]
			rest = rest[1:]

			var family uint64
			switch tag {
			case tagFamilyPut, tagFamilyDelete, tagFamilyMerge:
				var n int
				family, n = binary.Uvarint(rest)
				rest = rest[max(n, 0):]
			case tagLogData:
			default:
				return nil, fmt.Errorf("%w: cannot merge a record with tag 0x%02x", ErrBatch, tag)
			}

			key, afterKey, err := cutBytes(rest)
			rest = afterKey
			if err == nil && (tag == tagFamilyPut || tag == tagFamilyMerge) {
				_, rest, err = cutBytes(rest) // the value
			}
			if err != nil {
				return nil, err
			}
			if tag == tagLogData {
				continue
			}

			var keyPrefix [4]byte
			copy(keyPrefix[:], key)
			keyEnd := len(start) - len(afterKey)
			records = append(records, mergeRecord{
				prefix:   family<<32 | uint64(binary.BigEndian.Uint32(keyPrefix[:])),
				data:     start[:len(start)-len(rest)],
				keyStart: uint16(keyEnd - len(key)),
				keyEnd:   uint16(keyEnd),
				index:    int32(len(records)),
			})
		}
	}

	slices.SortFunc(records, compareRecords)

	merged := make([]byte, batchPrefixSize, size)
	var count uint32
	var sum uint64 // of the merges of the current key
	for i := range records {
		r := &records[i]
		overwritten := i+1 < len(records) && r.prefix == records[i+1].prefix &&
			bytes.Equal(recordKey(r), recordKey(&records[i+1]))
		isMerge := r.data[0] == tagFamilyMerge
		if isMerge {
			sum += binary.LittleEndian.Uint64(r.data[len(r.data)-countSize:])
		}
		if overwritten {
			continue
		}

		merged = append(merged, r.data...)
		count++
		if isMerge {
			binary.LittleEndian.PutUint64(merged[len(merged)-countSize:], sum)
			sum = 0
		}
	}
	binary.LittleEndian.PutUint32(merged[8:], count)

	return merged, nil
}
