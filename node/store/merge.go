package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
)

// mergeRecord is a record of a batch, prepared for sorting.
type mergeRecord struct {
	data             []byte // the complete record
	family           uint32
	keyStart, keyEnd uint16 // where the key starts and ends in data
}

func recordKey(r *mergeRecord) []byte { return r.data[r.keyStart:r.keyEnd] }

// sortedOrder returns the positions of the records, with those of each column family in key order. Records with the
// same key are adjacent, and keep their order.
//
// Sorting integers is several times as fast as comparing records. So sortedOrder packs three things into one integer
// per record, and sorts those integers: the low byte of the column family id, the first bytes of the key, and the
// record's position. It compares whole keys only among records that are equal in the first two.
func sortedOrder(records []mergeRecord) []uint64 {
	positionMask := uint64(1)<<bits.Len(uint(len(records))) - 1

	order := make([]uint64, len(records))
	for i := range records {
		start := [8]byte{byte(records[i].family)}
		copy(start[1:], recordKey(&records[i]))
		order[i] = binary.BigEndian.Uint64(start[:])&^positionMask | uint64(i)
	}
	slices.Sort(order)

	// Reduce each run with the same start to its positions, and sort those by their whole keys.
	for rest := order; len(rest) > 0; {
		start := rest[0] &^ positionMask
		n := 0
		for ; n < len(rest) && rest[n]&^positionMask == start; n++ {
			rest[n] &= positionMask
		}

		if n > 1 {
			slices.SortFunc(rest[:n], func(i, j uint64) int {
				x, y := &records[i], &records[j]
				return cmp.Or(cmp.Compare(x.family, y.family), bytes.Compare(recordKey(x), recordKey(y)), cmp.Compare(i, j))
			})
		}
		rest = rest[n:]
	}

	return order
}

// MergeParts returns one batch with the same effect as applying parts in order. It keeps only the last put or delete of
// each key, and sorts the keys, which makes memtable inserts fast.
//
// The merge operands of a key are replaced by their sum, or dropped if the sum is 0. A key with merge operands must
// have no puts or deletes. MergeParts returns ErrBatch if a part is malformed or contains a range deletion.
func MergeParts(parts []Part) ([]byte, error) {
	size := batchPrefixSize
	var total uint32
	for i := range parts {
		size += len(parts[i].Bytes)
		total += parts[i].Records
	}

	records := make([]mergeRecord, 0, total)
	for i := range parts {
		var err error
		records, err = appendMergeRecords(records, parts[i].Bytes)
		if err != nil {
			return nil, err
		}
	}

	return joinSorted(records, sortedOrder(records), size), nil
}

// appendMergeRecords appends the records of a part, without its header, which RocksDB would ignore.
func appendMergeRecords(records []mergeRecord, b []byte) ([]mergeRecord, error) {
	for len(b) > 0 {
		r, rest, err := cutRecord(b)
		if err != nil {
			return nil, err
		}

		switch r.tag {
		case tagFamilyPut, tagFamilyDelete, tagFamilyMerge:
			keyStart := cap(b) - cap(r.key) // r.key is a slice of b
			records = append(records, mergeRecord{
				data:     b[:len(b)-len(rest)],
				family:   r.family,
				keyStart: uint16(keyStart),
				keyEnd:   uint16(keyStart + len(r.key)),
			})
		case tagLogData:
		default:
			return nil, fmt.Errorf("%w: cannot merge a record with tag 0x%02x into a RocksDB write batch", ErrBatch, r.tag)
		}
		b = rest
	}

	return records, nil
}

// joinSorted returns a batch of at most size bytes, with the last record of each key. order is from sortedOrder.
func joinSorted(records []mergeRecord, order []uint64, size int) []byte {
	merged := make([]byte, batchPrefixSize, size)
	var count uint32
	var sum uint64 // sum of the current key's merge operands so far

	for i, position := range order {
		r := &records[position]
		overwritten := false
		if i+1 < len(order) {
			next := &records[order[i+1]]
			overwritten = r.family == next.family && bytes.Equal(recordKey(r), recordKey(next))
		}

		isOperand := r.data[0] == tagFamilyMerge // the record then ends in the operand
		if isOperand {
			sum += binary.LittleEndian.Uint64(r.data[len(r.data)-countSize:])
		}
		cancelsOut := isOperand && sum == 0
		if overwritten || cancelsOut {
			continue
		}

		merged = append(merged, r.data...)
		count++
		if isOperand {
			binary.LittleEndian.PutUint64(merged[len(merged)-countSize:], sum)
			sum = 0
		}
	}
	binary.LittleEndian.PutUint32(merged[recordCountAt:], count)

	return merged
}
