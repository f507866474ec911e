package store

import (
	"encoding/binary"
	"fmt"
	"slices"

	"tandem/node/wal"
	"tandem/node/wal/format"
	"tandem/shard/walcheck"
)

// ForWAL returns what package wal needs of a database.
func ForWAL(db DB) wal.Database {
	return wal.Database{
		Dir: db.dir,
		ReadNote: func() (format.Note, error) {
			value, err := GetLocal(db, logNoteKey)
			if err != nil {
				return format.Note{}, err
			}
			return decodeLogNote(value)
		},
		SaveNote: func(note format.Note) error { return PutLocal(db, logNoteKey, encodeLogNote(note)) },
	}
}

// BeginLog is wal.Begin for the WAL of db. Replay must already have been called with r.
func BeginLog(db DB, r format.Recovery, start uint64, held []int) (wal.Log, error) {
	return wal.Begin(ForWAL(db), r, start, held)
}

// Commit durably appends parts to the WAL as one batch, then applies the batch to RocksDB.
//
// Commit is for start-up code and tools. A serving node takes the three steps of a wal.Log itself, and writes to
// RocksDB on another goroutine.
func Commit(db DB, l wal.Log, parts ...Part) (wal.Log, error) {
	l, batch := EncodeBatch(db, l, parts, nil)

	var err error
	if blocks, needed := wal.NeedsSegment(l, batch); needed {
		l, err = wal.NextSegment(l, blocks)
		if err != nil {
			return l, err
		}
	}
	l, err = wal.Append(l, batch)
	if err != nil {
		return l, err
	}

	return l, WriteBatch(db, batch)
}

// EncodeBatch builds the log's next batch from parts, reusing the memory of buffer. The batch must be passed to
// wal.Append or wal.Submit before another one is encoded.
func EncodeBatch(db DB, l wal.Log, parts []Part, buffer []byte) (wal.Log, []byte) {
	l.Sequence++
	tally := &l.Tally
	tally.Batches++

	// Count each part towards its shard.
	shards := make([]int, len(parts))
	for i := range parts {
		if parts[i].Raft {
			shards[i] = walcheck.RaftShard
			continue
		}

		s := parts[i].Shard
		shards[i] = s
		if isFirstWrite := tally.Totals[s] == 0; isFirstWrite && !slices.Contains(tally.Held, s) {
			tally.Held = append(slices.Clip(tally.Held), s) // a copy, because BeginLog's caller shares the array
		}
	}
	head := walcheck.CountParts(tally.Start, tally.Batches, shards, tally.Held, tally.Totals)

	// A batch is its head, the parts, and the batch's sequence number for each column family that they touch.
	all := make([]Part, 0, len(parts)+2)
	all = append(all, Part{Bytes: appendBatchHead(nil, head)})
	all = append(all, parts...)
	all = append(all, AppliedPart(db, parts, l.Sequence))

	batch := JoinParts(buffer, all)
	binary.LittleEndian.PutUint64(batch, l.Sequence) // RocksDB's format begins with a field for a sequence number

	return l, batch
}

// logNoteKey is the local key that stores a format.Note, the database's record of its WAL. Each field of the note
// takes 8 bytes.
const (
	logNoteKey  = "log"
	logNoteSize = 4 * 8
)

// decodeLogNote decodes the value of logNoteKey, which is nil if the database never had a WAL.
func decodeLogNote(value []byte) (format.Note, error) {
	if value == nil {
		return format.Note{}, nil
	}
	if len(value) != logNoteSize {
		return format.Note{}, fmt.Errorf("%w: its record of the WAL's position is corrupt: it has %d bytes, expected "+
			"32", ErrDataDir, len(value))
	}

	return format.Note{
		LogID:   binary.BigEndian.Uint64(value),
		Flushed: binary.BigEndian.Uint64(value[8:]),
		Void:    binary.BigEndian.Uint64(value[16:]),
		Begun:   binary.BigEndian.Uint64(value[24:]),
	}, nil
}

// encodeLogNote returns the value of logNoteKey.
func encodeLogNote(note format.Note) []byte {
	value := binary.BigEndian.AppendUint64(nil, note.LogID)
	value = binary.BigEndian.AppendUint64(value, note.Flushed)
	value = binary.BigEndian.AppendUint64(value, note.Void)

	return binary.BigEndian.AppendUint64(value, note.Begun)
}
