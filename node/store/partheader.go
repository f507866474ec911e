package store

import (
	"encoding/binary"
	"fmt"

	"tandem/shard"
)

// A Part that holds log entries begins with a header, stored as a LogData record. The header has what the records of
// the users lack, so that ReadBatch can restore the entries. Its numbers are big-endian:
//
//	once:               version (1 byte), shard (4), epoch (8), first LSN (8), timestamp (8), entry count (4)
//	for each entry:     request id (16), result (1), wall time in Unix ms (8); from version 4, its Before (13);
//	                    from version 6, its Edits (4)
//	then for each one:  from version 5, its Replaced, with a varint length
//
// A part has the lowest version that can hold its entries, which is also the shortest.
const (
	partHeaderVersion     = 3
	indexedHeaderVersion  = 4 // an entry has a shard.Before: the user's email hash and group before the write
	replacedHeaderVersion = 5 // an entry has a Replaced: the previous values of other indexed fields
	editedHeaderVersion   = 6 // an entry has the digest of its edits
)

// Offsets within a header, and the size of its fixed start.
const (
	headerShardAt    = 1
	headerEpochAt    = 5
	headerFirstLSNAt = 13
	headerStampAt    = 21
	headerCountAt    = 29
	partHeaderSize   = 33
)

// Offsets within a header's entry, and its size without a Before.
const (
	entryResultAt = 16
	entryWallAt   = 17
	partEntrySize = 25
)

// Offsets within a stored Before, whose first byte says whether it is known, and its size.
const (
	beforeEmailAt = 1
	beforeGroupAt = 5
	beforeSize    = 13
)

// editsSize is the size of an entry's Edits, which follows its Before.
const editsSize = 4

// noShard is what checkPartHeader returns for the head of a batch.
const noShard = -1

// encodePartHeader returns the header record for entries of shard s, with spare capacity for their other records.
// There must be at least one entry. All must have the same epoch and consecutive LSNs, because the header stores only
// one epoch and the first LSN.
func encodePartHeader(s int, entries []shard.Entry, now int64) []byte {
	version := byte(partHeaderVersion)
	for i := range entries {
		switch e := &entries[i]; {
		case e.Edits != 0:
			version = editedHeaderVersion
		case e.Replaced != "":
			version = max(version, replacedHeaderVersion)
		case e.Before.Known:
			version = max(version, indexedHeaderVersion)
		}
	}

	var replaced []byte
	if version >= replacedHeaderVersion {
		for i := range entries {
			replaced = appendBytes(replaced, []byte(entries[i].Replaced))
		}
	}

	headerSize := partHeaderSize + headerEntrySize(version)*len(entries) + len(replaced)
	size := headerSize
	for i := range entries {
		size += entryOverhead + len(entries[i].ID) + shard.EntryText(&entries[i])
	}

	b := append(make([]byte, 0, size), tagLogData)
	b = binary.AppendUvarint(b, uint64(headerSize))
	b = append(b, version)
	b = binary.BigEndian.AppendUint32(b, uint32(s))
	b = binary.BigEndian.AppendUint64(b, entries[len(entries)-1].Epoch)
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
		if version >= editedHeaderVersion {
			b = binary.BigEndian.AppendUint32(b, entries[i].Edits)
		}
	}

	return append(b, replaced...)
}

// headerEntrySize returns the bytes that each entry takes in a part header of the given version.
func headerEntrySize(version byte) int {
	switch {
	case version >= editedHeaderVersion:
		return partEntrySize + beforeSize + editsSize
	case version >= indexedHeaderVersion:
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
	return shard.Before{
		Known:     b[0] == 1,
		EmailHash: binary.BigEndian.Uint32(b[beforeEmailAt:]),
		Group:     int64(binary.BigEndian.Uint64(b[beforeGroupAt:])),
	}
}

// checkPartHeader validates the version and size of a LogData record. It returns the part's shard, or noShard if the
// record is the head of the whole batch.
func checkPartHeader(header []byte) (int, error) {
	switch {
	case len(header) > 0 && header[0] == batchHeadMagic:
		return noShard, nil
	case len(header) > 0 && (header[0] < partHeaderVersion || header[0] > editedHeaderVersion):
		return 0, fmt.Errorf("%w: a shard's header in the batch has version %d, expected version %d to %d",
			ErrBatch, header[0], partHeaderVersion, editedHeaderVersion)
	case len(header) < partHeaderSize:
		return 0, fmt.Errorf("%w: a shard's header in the batch is truncated to %d bytes", ErrBatch, len(header))
	}

	version := header[0]
	count := int(binary.BigEndian.Uint32(header[headerCountAt:]))
	size := partHeaderSize + headerEntrySize(version)*count

	hasReplaced := version >= replacedHeaderVersion
	for i := 0; hasReplaced && i < count && size <= len(header); i++ {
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

	return int(binary.BigEndian.Uint32(header[headerShardAt:])), nil
}

// decodePartHeader decodes a header that passed checkPartHeader. The returned entries have no user yet; ReadBatch fills
// that in.
func decodePartHeader(header []byte, sequence uint64) Logged {
	version := header[0]
	epoch := binary.BigEndian.Uint64(header[headerEpochAt:])
	firstLSN := binary.BigEndian.Uint64(header[headerFirstLSNAt:])
	part := Logged{
		Shard:    int(binary.BigEndian.Uint32(header[headerShardAt:])),
		Sequence: sequence,
		Stamp:    int64(binary.BigEndian.Uint64(header[headerStampAt:])),
		Entries:  make([]shard.Entry, binary.BigEndian.Uint32(header[headerCountAt:])),
	}

	entries, entrySize := header[partHeaderSize:], headerEntrySize(version)
	replaced := entries[entrySize*len(part.Entries):] // empty before replacedHeaderVersion
	for i := range part.Entries {
		b := entries[entrySize*i:]
		part.Entries[i] = shard.Entry{
			Request: shard.RequestID(b[:entryResultAt]),
			Result:  b[entryResultAt],
			Wall:    int64(binary.BigEndian.Uint64(b[entryWallAt:])),
			Epoch:   epoch,
			LSN:     firstLSN + uint64(i),
		}
		if version >= indexedHeaderVersion {
			part.Entries[i].Before = readBefore(b[partEntrySize:])
		}
		if version >= editedHeaderVersion {
			part.Entries[i].Edits = binary.BigEndian.Uint32(b[partEntrySize+beforeSize:])
		}
		if length, n := binary.Uvarint(replaced); n > 0 {
			replaced = replaced[n:]
			part.Entries[i].Replaced = string(replaced[:length])
			replaced = replaced[length:]
		}
	}

	return part
}
