package store

import (
	"encoding/binary"
	"fmt"

	"tandem/shard"
)

// Logged is a shard's part of a batch, decoded from the WAL.
type Logged struct {
	Shard    int
	Sequence uint64 // sequence number of the batch
	Stamp    int64  // when the part was serialized, in ns on the boot-time clock
	Entries  []shard.Entry
	Err      error // why the WAL could not be read further
}

// ReadBatch decodes the entries in a WAL batch. wanted selects shards by number; nil selects all. It returns ErrBatch
// or ErrValue if the batch is malformed.
//
// A part header lists the part's entries. Each put or delete of a user that follows supplies the id and fields of the
// next entry. All other records are recognized by their keys and skipped: neither metadata nor Raft's state has a key
// that looks like a user's.
func ReadBatch(b []byte, wanted []bool) ([]Logged, error) {
	if len(b) < batchPrefixSize {
		return nil, shortBatchError(b)
	}

	sequence := binary.LittleEndian.Uint64(b)
	var parts []Logged
	var pending []shard.Entry // entries of the current part that still need their user record

	for b = b[batchPrefixSize:]; len(b) > 0; {
		r, rest, err := cutRecord(b)
		if err != nil {
			return nil, err
		}
		b = rest

		switch r.tag {
		case tagLogData:
			s, err := checkPartHeader(r.key)
			if err != nil {
				return nil, err
			}

			pending = nil
			if s >= 0 && (wanted == nil || s < len(wanted) && wanted[s]) {
				part := decodePartHeader(r.key, sequence)
				parts = append(parts, part)
				pending = part.Entries
			}
		case tagPut, tagDelete, tagFamilyPut, tagFamilyDelete, tagFamilyMerge, tagFamilyRange:
		default:
			return nil, fmt.Errorf("%w: unexpected record tag 0x%02x", ErrBatch, r.tag)
		}

		if len(pending) == 0 || r.tag != tagFamilyPut && r.tag != tagFamilyDelete {
			continue
		}
		id, isRecord := shard.KeyID(r.key)
		if !isRecord {
			id, isRecord = shard.ReservationKeyID(r.key)
		}
		if !isRecord {
			continue
		}

		entry := &pending[0]
		pending = pending[1:]
		entry.ID = id
		if r.tag == tagFamilyDelete {
			continue
		}

		user, err := DecodeValue(r.value)
		if err != nil {
			return nil, err
		}
		setUser(entry, &user)
		entry.Epoch = user.Epoch
	}

	return parts, nil
}

// checkPartHeader validates the version and size of a LogData record. It returns the part's shard, or -1 if the record
// is the head of the whole batch.
func checkPartHeader(header []byte) (int, error) {
	switch {
	case len(header) > 0 && header[0] == batchHeadMagic:
		return -1, nil
	case len(header) > 0 && (header[0] < partHeaderVersion || header[0] > replacedHeaderVersion):
		return 0, fmt.Errorf("%w: a shard's header in the batch has version %d, expected version %d to %d",
			ErrBatch, header[0], partHeaderVersion, replacedHeaderVersion)
	case len(header) < partHeaderSize:
		return 0, fmt.Errorf("%w: a shard's header in the batch is truncated to %d bytes", ErrBatch, len(header))
	}

	count := int(binary.BigEndian.Uint32(header[29:]))
	size := partHeaderSize + headerEntrySize(header[0])*count
	for i := 0; header[0] == replacedHeaderVersion && i < count && size <= len(header); i++ {
		length, n := binary.Uvarint(header[size:])
		if n <= 0 || length > uint64(len(header)) {
			return 0, fmt.Errorf("%w: a shard's header in the batch has malformed old values", ErrBatch)
		}
		size += n + int(length)
	}
	if len(header) != size {
		return 0, fmt.Errorf("%w: a shard's header in the batch has %d bytes, the wrong size for its %d entries",
			ErrBatch, len(header), count)
	}

	return int(binary.BigEndian.Uint32(header[1:])), nil
}

// decodePartHeader decodes a header that passed checkPartHeader. The returned entries have no user yet; ReadBatch fills
// that in.
func decodePartHeader(header []byte, sequence uint64) Logged {
	epoch := binary.BigEndian.Uint64(header[5:])
	firstLSN := binary.BigEndian.Uint64(header[13:])
	part := Logged{
		Shard:    int(binary.BigEndian.Uint32(header[1:])),
		Sequence: sequence,
		Stamp:    int64(binary.BigEndian.Uint64(header[21:])),
		Entries:  make([]shard.Entry, binary.BigEndian.Uint32(header[29:])),
	}

	replaced := header[partHeaderSize+headerEntrySize(header[0])*len(part.Entries):]
	for i := range part.Entries {
		b := header[partHeaderSize+headerEntrySize(header[0])*i:]
		part.Entries[i] = shard.Entry{
			Request: shard.RequestID(b[:16]),
			Result:  b[16],
			Wall:    int64(binary.BigEndian.Uint64(b[17:])),
			Epoch:   epoch,
			LSN:     firstLSN + uint64(i),
		}
		if header[0] >= indexedHeaderVersion {
			part.Entries[i].Before = readBefore(b[partEntrySize:])
		}
		if length, n := binary.Uvarint(replaced); n > 0 {
			part.Entries[i].Replaced, replaced = string(replaced[n:][:length]), replaced[n:][length:]
		}
	}

	return part
}
