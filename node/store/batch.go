package store

import (
	"encoding/binary"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/shard/walcheck"
)

// countSize is the size in bytes of a user count in the group index, and of each merge operand that RocksDB adds to
// such a count. Both are little-endian. The sum wraps around, so an operand can be negative.
const countSize = 8

// Copy is the node's replica of a shard, with the state that is needed to serialize its writes into a Part.
type Copy struct {
	Layout shard.Layout
	Shard  int
	Family uint32   // id of its column family
	Counts *Buckets // users per bucket; updated when a part is serialized
	Values *Encoder // reusable buffer for encoding users; if nil, one is allocated per user

	Reserved *uint64 // the number of reservations, updated likewise; may be nil if none is serialized
}

// Part is the serialized records that one shard, or the view service (Raft), contributes to a WAL batch.
type Part struct {
	// Whose records it has.
	Shard  int
	Raft   bool // the part belongs to Raft's saved state, not to a shard
	Staged bool // the part writes to the shard's staged copy

	// The records.
	Records uint32 // their number, as RocksDB counts them
	Bytes   []byte

	// What must happen before it is written.
	Change    FamilyChange      // 0 for none
	Aside     bool              // the data that Change deletes is first set aside, if possible
	AsideKind replica.AsideKind // of that data
	AsideEnd  shard.Position    // where it ends

	// How it is written.
	AtOnce bool // report the part as stored only once it is in both the WAL and RocksDB
	// Replicated means that another node can restore the part, so its write may overlap others. It excludes AtOnce.
	Replicated bool

	// What is reported once it is stored.
	Last    uint64          // LSN of the last entry
	Entries int             // number of user writes
	Wiped   bool            // the part deletes or replaces all data of the shard
	Dropped bool            // the part only reports that the staged copy was dropped
	Suffix  SuffixWrite     // set if the part changes the log suffix that a witness stores
	Done    chan<- struct{} // notified when the part is stored; needs a buffer of one; may be nil
}

// Size estimates, in bytes, for allocating buffers that seldom need to grow.
const (
	maxKeySize    = 160 // room for one key or one metadata value
	entryOverhead = 80  // average size of an entry's records, excluding its strings
)

// EntriesPart serializes entries of one shard and one epoch, and updates c.Counts. startsEpoch must be set for the
// first entries of an epoch, so that the epoch's first LSN is recorded in the same part (rule R11).
func EntriesPart(c Copy, entries []shard.Entry, startsEpoch bool, now int64) Part {
	last := &entries[len(entries)-1]
	p := Part{Shard: c.Shard, Last: last.LSN, Entries: len(entries)}
	p.Bytes = encodePartHeader(c.Shard, entries, now)

	var keyBuf, valueBuf [maxKeySize]byte
	key := keyBuf[:0]
	value := valueBuf[:0]

	// Write one put or delete record per entry, in the order of the header, on which ReadBatch relies.
	var lastLSN Buckets // by bucket: LSN of its last entry
	var changedBuf [len(Buckets{})]byte
	changed := changedBuf[:0] // the buckets that have an entry
	reserves := false         // an entry is a reservation
	for i := range entries {
		entry := &entries[i]
		_, bucket := shard.ShardOf(c.Layout, entry.ID)
		key = shard.AppendKey(key[:0], bucket, entry.ID)
		if lastLSN[bucket] == 0 {
			changed = append(changed, bucket)
		}
		lastLSN[bucket] = entry.LSN

		count := &c.Counts[bucket]
		if shard.IsReservation(entry.ID) {
			count = c.Reserved
			reserves = true
		}

		if entry.Result == shard.Deleted {
			*count--
			addRecord(&p, tagFamilyDelete, c.Family, key, nil)
			continue
		}

		if entry.Result == shard.Created {
			*count++
		}
		user := shard.RecordOf(entry)
		addRecord(&p, tagFamilyPut, c.Family, key, encodeValue(c.Values, &user))
	}

	// Write the user count and last LSN of each bucket that changed.
	slices.Sort(changed)
	for _, bucket := range changed {
		key = append(append(key[:0], MetaBucket...), bucket)
		value = appendBucket(value[:0], c.Counts[bucket], lastLSN[bucket])
		addRecord(&p, tagFamilyPut, c.Family, key, value)
	}

	if reserves {
		key = append(key[:0], MetaReserved...)
		value = binary.AppendUvarint(value[:0], *c.Reserved)
		addRecord(&p, tagFamilyPut, c.Family, key, value)
	}

	if startsEpoch {
		key = binary.BigEndian.AppendUint64(append(key[:0], MetaEpoch...), last.Epoch)
		value = binary.BigEndian.AppendUint64(value[:0], entries[0].LSN)
		addRecord(&p, tagFamilyPut, c.Family, key, value)
	}

	return p
}

// RaftPart serializes changes to the view service's saved state, in order. done is notified when they are stored.
func RaftPart(family uint32, saved []views.SavedEntry, done chan<- struct{}) Part {
	p := Part{Raft: true, Done: done}
	for _, entry := range saved {
		if entry.Delete {
			addRecord(&p, tagFamilyDelete, family, []byte(entry.Key), nil)
		} else {
			addRecord(&p, tagFamilyPut, family, []byte(entry.Key), entry.Value)
		}
	}

	return p
}

// ProbePart returns an empty part, which tests the whole write path without changing data. done is notified when it is
// stored.
func ProbePart(done chan<- struct{}) Part {
	return Part{Raft: true, Done: done}
}

// AppliedPart returns a part that records sequence as the last applied WAL batch, in each column family that parts
// write to. After a restart, Replay resumes from that number.
func AppliedPart(db DB, parts []Part, sequence uint64) Part {
	const usualRecordSize = 16
	p := Part{Bytes: make([]byte, 0, usualRecordSize*len(parts))}
	value := binary.BigEndian.AppendUint64(make([]byte, 0, 8), sequence)

	// Each column family needs only one record.
	var seen, seenStaged [walcheck.RaftShard + 1]bool
	for i := range parts {
		s := parts[i].Shard
		key := MetaApplied
		var family uint32

		switch {
		case parts[i].Raft:
			s = walcheck.RaftShard
			key = raftAppliedKey
			family = db.raftID
		case len(parts[i].Bytes) > 0 && parts[i].Staged:
			family = stagedID(db, s)
		case len(parts[i].Bytes) > 0 && HasShard(db, s):
			family = FamilyID(db, s)
		default: // the part is empty, or its shard has no column family
			continue
		}

		done := &seen[s]
		if parts[i].Staged {
			done = &seenStaged[s]
		}
		if *done {
			continue
		}
		*done = true

		addRecord(&p, tagFamilyPut, family, []byte(key), value)
	}

	return p
}
