package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"tandem/shard"
)

// ErrBatch reports a WAL record that is malformed or was written by another version.
var ErrBatch = errors.New("malformed or unsupported WAL record")

// Logged is a shard's part of a batch, decoded from the WAL.
type Logged struct {
	Shard    int
	Sequence uint64 // sequence number of the batch
	Stamp    int64  // when the part was serialized, in ns on the boot-time clock
	Entries  []shard.Entry
	Err      error // why the WAL could not be read further
}

// NextSequence returns the sequence number of the batch that follows b.
func NextSequence(b []byte) uint64 { return binary.LittleEndian.Uint64(b) + 1 }

// ReadBatch decodes the entries in a WAL batch. wanted selects shards by number; nil selects all. It returns ErrBatch
// or ErrValue if the batch is malformed.
//
// A part header lists the part's entries. Each put or delete of a user that follows supplies the id and fields of the
// next entry. All other records are recognized by their keys and skipped: neither metadata nor Raft's state has a key
// that looks like a user's.
func ReadBatch(b []byte, wanted []bool) ([]Logged, error) {
	if len(b) < batchPrefixSize {
		return nil, fmt.Errorf("%w: batch has only %d bytes, too few for its sequence number and record "+
			"count", ErrBatch, len(b))
	}

	sequence := binary.LittleEndian.Uint64(b)
	var parts []Logged
	var pending []shard.Entry // entries of the current part that still need their user record

	for b = b[batchPrefixSize:]; len(b) > 0; {
		tag := b[0]
		b = b[1:]
		if hasFamily(tag) {
			_, n := binary.Uvarint(b)
			b = b[max(n, 0):]
		}

		key, rest, err := cutBytes(b)
		if err != nil {
			return nil, err
		}
		b = rest

		var value []byte
		switch tag {
		case tagLogData:
			s, err := checkPartHeader(key)
			if err != nil {
				return nil, err
			}

			pending = nil
			if s >= 0 && (wanted == nil || s < len(wanted) && wanted[s]) {
				part := decodePartHeader(key, sequence)
				parts = append(parts, part)
				pending = part.Entries
			}
		case tagPut, tagFamilyPut, tagFamilyMerge, tagFamilyRange:
			value, b, err = cutBytes(b)
			if err != nil {
				return nil, err
			}
		case tagFamilyDelete, tagDelete:
		default:
			return nil, fmt.Errorf("%w: unexpected record tag 0x%02x", ErrBatch, tag)
		}

		if len(pending) == 0 || tag != tagFamilyPut && tag != tagFamilyDelete {
			continue
		}
		id, isUser := shard.KeyID(key)
		if !isUser {
			continue
		}

		entry := &pending[0]
		pending = pending[1:]
		entry.ID = id
		if tag == tagFamilyDelete {
			continue
		}

		user, err := DecodeValue(value)
		if err != nil {
			return nil, err
		}
		entry.Name = user.Name
		entry.Email = user.Email
		entry.Group = user.Group
		entry.Epoch = user.Epoch
	}

	return parts, nil
}

// filterBatch returns a batch with only the records of the column families that keep selects, or nil if there are none.
// It returns ErrBatch if the batch is malformed.
func filterBatch(b []byte, keep func(family uint32) bool) ([]byte, error) {
	if len(b) < batchPrefixSize {
		return nil, fmt.Errorf("%w: batch has only %d bytes, too few for its sequence number and record "+
			"count", ErrBatch, len(b))
	}

	kept := make([]byte, batchPrefixSize, len(b))
	var count uint32

	for rest := b[batchPrefixSize:]; len(rest) > 0; {
		start := rest
		tag := rest[0]
		rest = rest[1:]

		var family uint64
		if hasFamily(tag) {
			var n int
			family, n = binary.Uvarint(rest)
			rest = rest[max(n, 0):]
		}

		var err error
		_, rest, err = cutBytes(rest) // the key
		if err == nil && hasValue(tag) {
			_, rest, err = cutBytes(rest) // the value, or the end of the range
		}
		if err != nil {
			return nil, err
		}

		if tag != tagLogData && keep(uint32(family)) {
			kept = append(kept, start[:len(start)-len(rest)]...)
			count++
		}
	}

	if count == 0 {
		return nil, nil
	}
	binary.LittleEndian.PutUint32(kept[8:], count)

	return kept, nil
}

// hasFamily reports whether a record's tag is followed by a column family id.
func hasFamily(tag byte) bool {
	return tag == tagFamilyPut || tag == tagFamilyDelete || tag == tagFamilyMerge || tag == tagFamilyRange
}

// hasValue reports whether the key of a column family's record is followed by a second field: a value, a merge operand
// or the end of a range.
func hasValue(tag byte) bool {
	return tag == tagFamilyPut || tag == tagFamilyMerge || tag == tagFamilyRange
}

// cutBytes splits a length-prefixed value off the front of b.
func cutBytes(b []byte) (value, rest []byte, err error) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, fmt.Errorf("%w: a length prefix is malformed or exceeds the remaining %d bytes", ErrBatch, len(b))
	}

	return b[n : n+int(size)], b[n+int(size):], nil
}

// checkPartHeader validates the version and size of a LogData record. It returns the part's shard, or -1 if the record
// is the head of the whole batch.
func checkPartHeader(header []byte) (int, error) {
	switch {
	case len(header) > 0 && header[0] == batchHeadMagic:
		return -1, nil
	case len(header) > 0 && header[0] != partHeaderVersion && header[0] != indexedHeaderVersion:
		return 0, fmt.Errorf("%w: a shard's header in the batch has version %d, expected version %d or %d",
			ErrBatch, header[0], partHeaderVersion, indexedHeaderVersion)
	case len(header) < partHeaderSize:
		return 0, fmt.Errorf("%w: a shard's header in the batch is truncated to %d bytes", ErrBatch, len(header))
	}

	count := int(binary.BigEndian.Uint32(header[29:]))
	if len(header) != partHeaderSize+headerEntrySize(header[0])*count {
		return 0, fmt.Errorf("%w: a shard's header in the batch has %d bytes, the wrong size for its %d entries",
			ErrBatch, len(header), count)
	}

	return int(binary.BigEndian.Uint32(header[1:])), nil
}

// decodePartHeader decodes a header that passed checkPartHeader. The returned entries have no user id, name, email or
// group yet; ReadBatch fills those in.
func decodePartHeader(header []byte, sequence uint64) Logged {
	epoch := binary.BigEndian.Uint64(header[5:])
	firstLSN := binary.BigEndian.Uint64(header[13:])
	part := Logged{
		Shard:    int(binary.BigEndian.Uint32(header[1:])),
		Sequence: sequence,
		Stamp:    int64(binary.BigEndian.Uint64(header[21:])),
		Entries:  make([]shard.Entry, binary.BigEndian.Uint32(header[29:])),
	}

	for i := range part.Entries {
		b := header[partHeaderSize+headerEntrySize(header[0])*i:]
		part.Entries[i] = shard.Entry{
			Request: shard.RequestID(b[:16]),
			Result:  b[16],
			Wall:    int64(binary.BigEndian.Uint64(b[17:])),
			Epoch:   epoch,
			LSN:     firstLSN + uint64(i),
		}
		if header[0] == indexedHeaderVersion {
			part.Entries[i].Before = readBefore(b[partEntrySize:])
		}
	}

	return part
}
