package store

import (
	"encoding/binary"
	"math"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/shard/walcheck"
)

// countSize is the size in bytes of a user count in the group index, and of each merge operand that RocksDB adds to
// such a count. Both are little-endian. The sum wraps around, so an operand can be negative.
const countSize = 8

// A Part that holds log entries begins with a header, stored as a LogData record. The sizes below are in bytes. Numbers
// are big-endian.
const (
	partHeaderVersion = 3
	partHeaderSize    = 1 + 4 + 8 + 8 + 8 + 4 // version, shard, epoch, first LSN, timestamp, entry count
	partEntrySize     = 16 + 1 + 8            // per entry: request id, result, wall time in Unix ms

	// indexedHeaderVersion is the header version of a part in which an entry has a shard.Before, the user's indexed
	// fields before the write. Releases without indexes cannot read it.
	indexedHeaderVersion = 4
	beforeSize           = 1 + 4 + 8 // added per entry: whether Before is known, its email hash and its group

	// replacedHeaderVersion extends indexedHeaderVersion for a part in which an entry has a Replaced. That of each entry
	// follows the header's last entry, with a varint length.
	replacedHeaderVersion = 5
)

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
	Shard     int
	Last      uint64 // LSN of the last entry
	Entries   int    // number of user writes
	Records   uint32 // number of RocksDB records in Bytes
	Bytes     []byte
	Wiped     bool              // the part deletes or replaces all data of the shard
	Change    FamilyChange      // must be made first; 0 for none
	Aside     bool              // the data that Change deletes is first set aside, if possible
	AsideKind replica.AsideKind // of that data
	Staged    bool              // the part writes to the shard's staged copy
	Dropped   bool              // the part only reports that the staged copy was dropped
	AtOnce    bool              // report the part as stored only once it is in both the WAL and RocksDB
	Raft      bool              // the part belongs to Raft's saved state, not to a shard
	Suffix    SuffixWrite       // set if the part changes the log suffix that a witness stores
	Done      chan<- struct{}   // notified when the part is stored; needs a buffer of one; may be nil

	// Replicated means that another node can restore the part, so its write may overlap others. It excludes AtOnce.
	Replicated bool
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

	version := byte(partHeaderVersion)
	if slices.ContainsFunc(entries, func(e shard.Entry) bool { return e.Before.Known }) {
		version = indexedHeaderVersion
	}

	var replaced []byte
	if slices.ContainsFunc(entries, func(e shard.Entry) bool { return e.Replaced != "" }) {
		version = replacedHeaderVersion
		for i := range entries {
			replaced = appendBytes(replaced, []byte(entries[i].Replaced))
		}
	}

	headerSize := partHeaderSize + headerEntrySize(version)*len(entries) + len(replaced)
	size := headerSize
	for i := range entries {
		size += entryOverhead + len(entries[i].ID) + shard.EntryText(&entries[i])
	}

	// Write the part's header.
	b := append(make([]byte, 0, size), tagLogData)
	b = binary.AppendUvarint(b, uint64(headerSize))
	b = append(b, version)
	b = binary.BigEndian.AppendUint32(b, uint32(c.Shard))
	b = binary.BigEndian.AppendUint64(b, last.Epoch)
	b = binary.BigEndian.AppendUint64(b, entries[0].LSN)
	b = binary.BigEndian.AppendUint64(b, uint64(now))
	b = binary.BigEndian.AppendUint32(b, uint32(len(entries)))
	for i := range entries {
		b = append(b, entries[i].Request[:]...)
		b = append(b, entries[i].Result)
		b = binary.BigEndian.AppendUint64(b, uint64(entries[i].Wall))
		if version >= indexedHeaderVersion {
			b = appendBefore(b, &entries[i].Before)
		}
	}

	p.Bytes = append(b, replaced...)

	var keyBuf, valueBuf [maxKeySize]byte
	key := keyBuf[:0]
	value := valueBuf[:0]

	// Write one put or delete record per entry.
	var lastLSN Buckets // by bucket: LSN of its last entry
	var changedBuf [len(Buckets{})]byte
	changed := changedBuf[:0] // the buckets that have an entry
	reserves := false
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
			count, reserves = c.Reserved, true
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
		addRecord(&p, tagFamilyPut, c.Family, append(key[:0], MetaReserved...), binary.AppendUvarint(value[:0], *c.Reserved))
	}

	if startsEpoch {
		key = binary.BigEndian.AppendUint64(append(key[:0], MetaEpoch...), last.Epoch)
		value = binary.BigEndian.AppendUint64(value[:0], entries[0].LSN)
		addRecord(&p, tagFamilyPut, c.Family, key, value)
	}

	return p
}

// headerEntrySize returns the bytes that each entry takes in a part header of the given version.
func headerEntrySize(version byte) int {
	if version >= indexedHeaderVersion {
		return partEntrySize + beforeSize
	}

	return partEntrySize
}

// appendBefore appends the stored form of an entry's Before.
func appendBefore(b []byte, before *shard.Before) []byte {
	known := byte(0)
	if before.Known {
		known = 1
	}
	b = binary.BigEndian.AppendUint32(append(b, known), before.EmailHash)

	return binary.BigEndian.AppendUint64(b, uint64(before.Group))
}

// readBefore is the inverse of appendBefore.
func readBefore(b []byte) shard.Before {
	return shard.Before{Known: b[0] == 1, EmailHash: binary.BigEndian.Uint32(b[1:]),
		Group: int64(binary.BigEndian.Uint64(b[5:]))}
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
	p := Part{Bytes: make([]byte, 0, 16*len(parts))}
	value := binary.BigEndian.AppendUint64(make([]byte, 0, 8), sequence)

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
		default:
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

// batchHeadMagic is the first byte of the batch head, the LogData record at the start of each batch. It distinguishes
// the batch head from a part header, which is a LogData record too. It also serves as the version of the head's format.
const batchHeadMagic = 0x83

// appendBatchHead appends h as a LogData record that consists of varints: the store's start number, the batch number,
// and len(h.Counts). Three more varints follow for each element of h.Counts: the shard, the shard's number of parts in
// this batch, and its number of parts since the process started.
func appendBatchHead(b []byte, h walcheck.BatchHead) []byte {
	body := make([]byte, 0, 16+8*len(h.Counts))
	body = append(body, batchHeadMagic)
	body = binary.AppendUvarint(body, h.Start)
	body = binary.AppendUvarint(body, h.Number)
	body = binary.AppendUvarint(body, uint64(len(h.Counts)))
	for _, c := range h.Counts {
		body = binary.AppendUvarint(body, uint64(c.Shard))
		body = binary.AppendUvarint(body, c.Held)
		body = binary.AppendUvarint(body, c.Total)
	}

	return appendBytes(append(b, tagLogData), body)
}

// decodeBatchHead decodes the first record of a batch. ok is false unless the record is a well-formed head.
func decodeBatchHead(r record) (h walcheck.BatchHead, ok bool) {
	if r.tag != tagLogData || len(r.key) == 0 || r.key[0] != batchHeadMagic {
		return h, false
	}

	var numbers []uint64
	for body := r.key[1:]; len(body) > 0; {
		value, n := binary.Uvarint(body)
		if n <= 0 {
			return h, false
		}
		numbers = append(numbers, value)
		body = body[n:]
	}
	if len(numbers) < 3 || numbers[2] > math.MaxInt16 || uint64(len(numbers)) != 3+3*numbers[2] {
		return h, false
	}

	h.Start = numbers[0]
	h.Number = numbers[1]
	for rest := numbers[3:]; len(rest) > 0; rest = rest[3:] {
		h.Counts = append(h.Counts, walcheck.PartCount{Shard: int(rest[0]), Held: rest[1], Total: rest[2]})
	}

	return h, true
}
