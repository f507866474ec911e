package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/shard"
	"tandem/shard/replica"
)

// SuffixKey is the key of a witness's shard.Suffix. Followed by an LSN, it is the key of an entry of that suffix.
const SuffixKey = "s"

// SuffixWrite identifies a change of a suffix, for the report that it is stored. Number is never 0.
type SuffixWrite struct{ Number, End, Marker uint64 }

// SuffixPart serializes a PersistSuffix effect of shard s. before is the suffix that it changes.
func SuffixPart(s int, family uint32, before *shard.Suffix, fx *replica.Effect) Part {
	after := fx.Suffix
	p := Part{Shard: s, Suffix: SuffixWrite{Number: fx.Applied, End: after.End, Marker: after.Marker}}

	if after.Named == 0 { // see WipePart for the start of the range
		b := binary.AppendUvarint([]byte{tagFamilyRange}, uint64(family))
		p.Bytes = appendBytes(appendBytes(b, []byte{SuffixKey[0] - 1}), []byte{SuffixKey[0] + 1})
		p.Records = 1
		p.AtOnce = true
		return p
	}

	var value bytes.Buffer
	enc := msgpack.GetEncoder()
	defer msgpack.PutEncoder(enc)
	enc.Reset(&value)
	enc.UseArrayEncodedStructs(true)
	enc.UseCompactInts(true)

	put := binary.AppendUvarint([]byte{tagFamilyPut}, uint64(family))
	err := enc.Encode(after)
	b := appendBytes(appendBytes(bytes.Clone(put), []byte(SuffixKey)), value.Bytes())
	p.Records++

	for i := range fx.Entries {
		value.Reset()
		err = errors.Join(err, enc.Encode(&fx.Entries[i]))
		b = appendBytes(appendSuffixKey(append(b, put...), fx.Entries[i].LSN), value.Bytes())
		p.Records++
	}
	if err != nil {
		panic("store: encoding a suffix: " + err.Error())
	}

	// Delete the entries that were trimmed from the start, and those that were cut off the end.
	for _, gone := range [2][2]uint64{{before.Base, after.Base}, {after.End, before.End}} {
		for lsn := gone[0] + 1; lsn <= gone[1] && before.End > 0; lsn++ {
			b = appendSuffixKey(binary.AppendUvarint(append(b, tagFamilyDelete), uint64(family)), lsn)
			p.Records++
		}
	}
	p.Bytes = b

	return p
}

// appendSuffixKey appends the key of a suffix's entry, prefixed with its length.
func appendSuffixKey(b []byte, lsn uint64) []byte {
	return binary.BigEndian.AppendUint64(append(b, 9, SuffixKey[0]), lsn)
}

// ReadSuffix decodes the value of SuffixKey.
func ReadSuffix(value []byte) (shard.Suffix, error) {
	var suffix shard.Suffix
	if err := msgpack.Unmarshal(value, &suffix); err != nil {
		return shard.Suffix{}, fmt.Errorf("%w: decoding a witness's suffix: %w", ErrValue, err)
	}

	return suffix, nil
}

// ReadSuffixEntries returns the suffix in a scan, and its entries after an LSN: at most maxEntries, and none after the
// one that reaches maxBytes. It returns no entries if the suffix does not continue a log that ends at that LSN.
func ReadSuffixEntries(scan Scan, after uint64, maxEntries, maxBytes int) (shard.Suffix, []shard.Entry, error) {
	value, err := GetFrom(scan, []byte(SuffixKey))
	if err != nil || value == nil {
		return shard.Suffix{}, nil, err
	}
	suffix, err := ReadSuffix(value)
	if err != nil || after < suffix.Base {
		return suffix, nil, err
	}

	var entries []shard.Entry
	w := NewWalk(scan, appendSuffixKey(nil, after+1)[1:])
	for lsn := after + 1; lsn <= suffix.End && len(entries) < maxEntries && maxBytes > 0; lsn++ {
		var entry shard.Entry
		if !Advance(&w) || msgpack.Unmarshal(w.Value, &entry) != nil || entry.LSN != lsn {
			return suffix, nil, errors.Join(w.Err, fmt.Errorf("%w: a witness's suffix lacks LSN %d", ErrValue, lsn))
		}

		entries = append(entries, entry)
		maxBytes -= len(w.Value)
	}

	return suffix, entries, nil
}
