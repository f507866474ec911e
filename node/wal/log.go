package wal

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"

	"tandem/node/internal/durable"
	"tandem/node/wal/format"
	"tandem/shard/walcheck"
)

// Database is what a WAL needs of the database that it belongs to. Any goroutine may call its functions.
type Database struct {
	Dir      string                      // the data directory, which contains the WAL's directory
	ReadNote func() (format.Note, error) // returns the zero value if the database never had a WAL
	SaveNote func(format.Note) error     // durably replaces the note
}

// Log is the state of the WAL's single writer. Each batch passes through three steps, in this order: store.EncodeBatch,
// NextSegment if NeedsSegment says so, and Append or Submit.
//
// Use only the Log that was returned last. Copies share the file, the buffer and the totals, so a write through an
// older one would overwrite a later batch. The one exception is SaveFlush, which uses none of these.
//
// After an error, do not write again, because a part of the failed write may be on disk.
type Log struct {
	// The encoder advances these two for each batch.
	Sequence uint64 // sequence number of the last batch that was encoded
	Tally    Tally

	db               Database
	note             format.Note // what the database knows of this WAL: its id, which segments count, and the last flush
	nextSegmentBytes int64       // the size to give later segments; 0 for the smallest
	buffer           []byte      // write buffer, aligned for direct I/O

	// The current segment. Its first block is the header, and one block after the batches stays free for the footer.
	file          file
	open          bool   // file is valid; otherwise the next batch needs a new segment
	direct        bool   // file was opened with directFlags; otherwise each write must be followed by a sync
	segment       uint64 // the segment's number
	blocks        int    // the segment's size in blocks
	next          int    // index of the block to write next
	headerFlushed uint64 // the last batch that RocksDB had flushed, as the segment's header records it
}

// Tally counts what this process has written. The heads of later batches repeat these counts, a few shards at a time,
// so that recovery can tell which shards a missing batch belonged to.
type Tally struct {
	Start   uint64   // the store's start number, which identifies this run of the process
	Batches uint64   // number of batches written
	Held    []int    // the shards that the store had at start-up, and those written since
	Totals  []uint64 // number of parts written, indexed by shard; Raft's are at walcheck.RaftShard
}

// Begin prepares the WAL for writing. start is the store's start number, and held lists the store's shards. The
// database must have flushed the batches of r. Begin records in it that all existing segments are obsolete, so that
// later recoveries ignore whatever is torn or corrupt in them. The first batch goes into a new segment.
func Begin(db Database, r format.Recovery, start uint64, held []int) (Log, error) {
	// The old note may name a segment whose file is gone, and no number may be used twice.
	lastSegment := max(r.Note.Begun, r.Note.Void)
	if n := len(r.Segments); n > 0 {
		lastSegment = max(lastSegment, r.Segments[n-1].Number)
	}

	note := format.Note{
		LogID:   r.Note.LogID,
		Flushed: r.Last,      // RocksDB's files have all batches up to this one
		Void:    lastSegment, // the segments up to this one are obsolete
		Begun:   lastSegment, // the newest segment that is known to have been started
	}
	isNew := note.LogID == 0
	if isNew {
		note.LogID = rand.Uint64() | 1 // never 0, which means that there is no WAL
	}

	l := Log{
		db:       db,
		note:     note,
		segment:  lastSegment,
		Sequence: r.Last,
		Tally:    Tally{Start: start, Held: held, Totals: make([]uint64, walcheck.RaftShard+1)},
	}

	logDir := filepath.Join(db.Dir, DirName)
	if err := os.MkdirAll(logDir, 0o755); err != nil {
		return l, err
	}

	// The previous process may have been killed between renaming a file and syncing its directory. Sync the directories
	// now, because this process relies on the file names that it found.
	if err := errors.Join(durable.SyncDir(logDir), durable.SyncDir(db.Dir)); err != nil {
		return l, err
	}
	if isNew {
		if err := durable.SyncParents(db.Dir); err != nil {
			return l, err
		}
	}

	return l, db.SaveNote(note)
}

// NeedsSegment reports whether NextSegment must be called before batch can be appended, and with how many blocks.
func NeedsSegment(l Log, batch []byte) (blocks int, needed bool) {
	n := format.BlocksOf(len(batch))
	fits := l.open && l.next+n+footerBlocks <= l.blocks

	return headerBlocks + n + footerBlocks, !fits
}

// Append durably writes the batch that was encoded last to the current segment, which must have room for it.
func Append(l Log, batch []byte) (Log, error) {
	const ahead = 0 // no earlier batch is still in flight
	l.buffer = format.AppendBatch(roomFor(l.buffer, BytesOf(batch)), l.note.LogID, l.segment, l.Sequence, ahead, batch)
	offset := int64(l.next) * format.BlockSize
	l.next += len(l.buffer) / format.BlockSize

	if err := writeAt(l.file, l.buffer, offset); err != nil {
		return l, err
	}
	if l.direct { // the write was durable when it returned
		return l, nil
	}

	return l, syncFile(l.file)
}

// roomFor returns an empty, aligned buffer for size bytes. It reuses buffer if that is large enough.
func roomFor(buffer []byte, size int64) []byte {
	if int64(cap(buffer)) < size {
		return alignedBuffer(2 * int(size))
	}

	return buffer[:0]
}

// WithSegmentBytes sets the size that NextSegment aims for. The current segment keeps its size, and so does a
// preallocated file that is at most twice as large.
func WithSegmentBytes(l Log, bytes int64) Log {
	l.nextSegmentBytes = bytes
	return l
}

// SaveFlush is the first of two steps after RocksDB has durably flushed all batches up to sequence: it records that in
// the database. It takes several syncs, so it may run on a copy of the log while the original is written.
func SaveFlush(l Log, sequence uint64) error {
	if sequence == l.note.Flushed { // always so before the first segment, for which NextSegment writes the note
		return nil
	}

	l.note.Flushed = sequence
	l.note.Begun = l.segment

	return l.db.SaveNote(l.note)
}

// AdoptSavedFlush is the second step: the headers of later segments will record the flush too. SaveFlush must have
// succeeded, because if a header had the higher number, recovery would mistake the database for an outdated copy.
func AdoptSavedFlush(l Log, sequence uint64) Log {
	l.note.Flushed = sequence
	return l
}

// State describes the last batch and the current segment of a Log.
type State struct {
	Sequence uint64 // sequence number of the last batch
	Segment  uint64 // number of the current segment; 0 if the store never had one
	Flushed  uint64 // the segment header's record of the last batch that RocksDB had flushed
	Bytes    int64  // size of the segment
	Outdated bool   // RocksDB has flushed more since the segment was started
	Direct   bool   // the segment is written with direct I/O
}

// StateOf returns the state of a log.
func StateOf(l Log) State {
	return State{
		Sequence: l.Sequence,
		Segment:  l.segment,
		Flushed:  l.headerFlushed,
		Bytes:    int64(l.blocks) * format.BlockSize,
		Outdated: l.open && l.note.Flushed > l.headerFlushed,
		Direct:   l.direct,
	}
}

// BytesOf returns the number of bytes that a batch takes in the WAL.
func BytesOf(batch []byte) int64 { return int64(format.BlocksOf(len(batch))) * format.BlockSize }
