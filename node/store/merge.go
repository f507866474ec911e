package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
)

// keyed is a record of a batch with what it is found by.
type keyed struct {
	order    uint64 // the column family and the first four bytes of the key, which mostly decide
	record   []byte // whole
	from, to uint16 // where in it the key is
	place    int32  // among all records: the last one of a key counts
}

// keyOf returns the key of a record.
func keyOf(r *keyed) []byte { return r.record[r.from:r.to] }

// compareKeyed orders records by column family, key and place.
func compareKeyed(x, y keyed) int {
	if x.order != y.order {
		return cmp.Compare(x.order, y.order)
	}
	if order := bytes.Compare(keyOf(&x), keyOf(&y)); order != 0 {
		return order
	}
	return int(x.place) - int(y.place)
}

// MergeParts makes a batch that leaves the tables as these parts do one after another: of each key it has the last
// record only, and the keys are in order, so that a memtable takes them fast. None of the parts may delete a range of
// keys. Error: ErrBatch.
func MergeParts(parts []Part) ([]byte, error) {
	size, all := batchHead, uint32(0)
	for i := range parts {
		size, all = size+len(parts[i].Bytes), all+parts[i].Records
	}
	records := make([]keyed, 0, all)
	for i := range parts {
		for rest := parts[i].Bytes; len(rest) > 0; {
			record, tag, family := rest, rest[0], uint64(0)
			rest = rest[1:]
			switch tag {
			case tagFamilyPut, tagFamilyDelete:
				n := 0
				family, n = binary.Uvarint(rest)
				rest = rest[max(n, 0):]
			case tagLogData:
			default:
				return nil, fmt.Errorf("%w: tag 0x%02x where entries were expected", ErrBatch, tag)
			}
			key, more, err := cutBytes(rest)
			to := len(record) - len(more)
			if rest = more; err == nil && tag == tagFamilyPut {
				_, rest, err = cutBytes(rest)
			}
			if err != nil {
				return nil, err
			}
			if tag != tagLogData {
				first := [4]byte{}
				copy(first[:], key)
				order := family<<32 | uint64(binary.BigEndian.Uint32(first[:]))
				records = append(records, keyed{order, record[:len(record)-len(rest)], uint16(to - len(key)), uint16(to),
					int32(len(records))})
			}
		}
	}
	slices.SortFunc(records, compareKeyed)
	merged, count := make([]byte, batchHead, size), uint32(0)
	for i := range records {
		r := &records[i]
		if i+1 == len(records) || r.order != records[i+1].order || !bytes.Equal(keyOf(r), keyOf(&records[i+1])) {
			merged, count = append(merged, r.record...), count+1
		}
	}
	binary.LittleEndian.PutUint32(merged[8:], count)
	return merged, nil
}
