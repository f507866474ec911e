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
	Stamp    int64  // when the part was serialized, on the cluster's clock; before format 11, on the boot-time clock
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
			if s != noShard && isWanted(wanted, s) {
				part := decodePartHeader(r.key, sequence)
				parts = append(parts, part)
				pending = part.Entries
			}

		case tagFamilyPut, tagFamilyDelete:
			if len(pending) == 0 {
				continue
			}
			id, isEntry := shard.KeyID(r.key)
			if !isEntry {
				id, isEntry = shard.ReservationKeyID(r.key)
			}
			if !isEntry {
				continue
			}

			entry := &pending[0] // shares its memory with parts
			pending = pending[1:]
			entry.ID = id
			if r.tag == tagFamilyPut {
				user, err := DecodeValue(r.value)
				if err != nil {
					return nil, err
				}
				setUser(entry, &user)
				entry.Epoch = user.Epoch
			}

		case tagPut, tagDelete, tagFamilyMerge, tagFamilyRange: // never an entry's record

		default:
			return nil, fmt.Errorf("%w: unexpected record tag 0x%02x", ErrBatch, r.tag)
		}
	}

	return parts, nil
}

// isWanted interprets ReadBatch's parameter wanted for shard s.
func isWanted(wanted []bool, s int) bool {
	return wanted == nil || (s < len(wanted) && wanted[s])
}
