package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"tandem/node/wal"
)

const (
	logFolder     = "wal"                   // of the data folder: the segments of the WAL
	segmentSuffix = ".wal"                  // of a segment's name
	segmentFormat = "%010d" + segmentSuffix // makes its name of its number
	// a segment that nobody needs any more, to be written over; pruning leaves or removes it
	spareName    = "spare.wal"
	fillingName  = "filling.wal" // a spare that is not ready: being filled, or just pruned
	makingName   = "new.wal"     // the segment that is being begun: nobody but who writes the log touches it
	SegmentBytes = 4 << 20       // of a segment, but for one with a batch that is larger
	spareFlags   = unix.O_CREAT | unix.O_EXCL | unix.O_WRONLY
	// a write goes past the page cache, and is on the disk when it returns (open(2))
	directFlags = unix.O_RDWR | unix.O_DIRECT | unix.O_DSYNC
	cachedFlags = unix.O_RDWR // and is synced after it
)

// ownNames are the files among the segments that a process which was killed may leave, and the next one uses.
var ownNames = [...]string{spareName, fillingName, makingName}

// Log is the WAL as the one who writes it knows it. Store takes and returns it.
type Log struct {
	folder   string
	tables   DB       // which note what belongs to them
	note     wal.Note // as they have it
	flushed  uint64   // they have all batches up to it, for good, and may not say so yet
	file     file
	open     bool   // file is the segment that is written; else the next append begins one
	direct   bool   // the file takes direct writes that are synced by themselves; else each is followed by a sync
	segment  uint64 // number of the last segment
	blocks   int    // that the segment has
	next     int    // block of it that is written next
	sequence uint64 // of the last batch
	header   uint64 // up to which batch the header of the segment says that the tables have all
	buffer   []byte // aligned
	written  Written
}

// SegmentPath is where the segment with a number lies in a data folder.
func SegmentPath(folder string, number uint64) string {
	return filepath.Join(folder, logFolder, fmt.Sprintf(segmentFormat, number))
}

// Storing is a group of parts on its way into the log and the tables.
type Storing struct {
	Later bool // the tables get it later, by somebody else
	DB    DB
	Log   Log
	Parts []Part
	Batch []byte // made of them; its memory is used again
	Err   error
}

// storeStages bring a group of parts into the log and the tables.
var storeStages = [...]func(Storing) Storing{makeBatch, makeRoom, appendBatch, applyBatch}

// Store makes a batch of parts and writes it to the log, behind the last one, and then to the tables, unless they get
// it later. When it returns
// the batch is on the disk. After an error nothing more may be written: what the log took of the batch is not known.
// Errors: ErrStore, or of the file system.
func Store(s Storing) Storing {
	for _, stage := range storeStages {
		if s.Err == nil {
			s = stage(s)
		}
	}
	return s
}

// makeBatch makes a batch of the parts, with the next sequence.
func makeBatch(s Storing) Storing {
	s.Log.sequence++
	written, head := headPart(s.Log.written, s.Parts)
	group := append(append(make([]Part, 0, len(s.Parts)+2), head), s.Parts...)
	s.Batch = JoinParts(s.Batch, append(group, AppliedPart(s.DB, s.Parts, s.Log.sequence)))
	binary.LittleEndian.PutUint64(s.Batch, s.Log.sequence)
	s.Log.written = written
	return s
}

// makeRoom begins a segment if the batch does not fit into the one that is written.
func makeRoom(s Storing) Storing {
	need := wal.BlocksOf(len(s.Batch))
	if !s.Log.open || s.Log.next+need+1 > s.Log.blocks { // the last block is the footer's
		s.Log, s.Err = NextSegment(s.Log, need+2)
	}
	return s
}

// appendBatch writes the batch to the log.
func appendBatch(s Storing) Storing {
	l, need := s.Log, wal.BlocksOf(len(s.Batch))
	if size := need * wal.BlockSize; cap(l.buffer) < size {
		l.buffer = alignedBytes(2 * size)
	}
	l.buffer = wal.AppendBatch(l.buffer[:0], l.note.LogID, l.segment, l.sequence, s.Batch)
	s.Err = writeTo(l.file, l.buffer, int64(l.next)*wal.BlockSize)
	if s.Err == nil && !l.direct {
		s.Err = syncFile(l.file)
	}
	l.next += need
	s.Log = l
	return s
}

// applyBatch writes the batch to the tables.
func applyBatch(s Storing) Storing {
	if !s.Later {
		s.Err = WriteBatch(s.DB, s.Batch)
	}
	return s
}

// BeginLog returns the log of a data folder as this start of the store, which holds some shards, writes it: behind what
// was recovered, of which the tables have everything by now. They note that, so that whatever is left of it is void, be
// it torn or damaged. The first append begins a segment. Errors: ErrStore, or of the file system.
func BeginLog(db DB, r wal.Recovery, start uint64, held []int) (Log, error) {
	l := Log{folder: db.folder, tables: db, note: r.Note, sequence: r.Last, flushed: r.Last,
		segment: max(r.Note.Begun, r.Note.Void), written: firstWritten(start, held)}
	if l.note.LogID == 0 {
		l.note.LogID = rand.Uint64() | 1
	}
	if n := len(r.Segments); n > 0 {
		l.segment = max(l.segment, r.Segments[n-1].Number)
	}
	l.note.Flushed, l.note.Begun, l.note.Void = r.Last, l.segment, l.segment

	dir := filepath.Join(db.folder, logFolder)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return l, err
	}

	// The previous process may have been killed between a rename and its sync. This one relies on the names it found.
	if err := errors.Join(SyncFolder(dir), SyncFolder(db.folder)); err != nil {
		return l, err
	}
	if r.Note.LogID == 0 {
		if err := syncParents(db.folder); err != nil {
			return l, err
		}
	}

	return l, PutLocal(db, logNoteKey, noteBytes(l.note))
}

// LogState is what others may know of the log.
type LogState struct {
	Sequence uint64 // of the last batch
	Segment  uint64 // number of the segment that is written; 0 before the first append
	Flushed  uint64 // the header of that segment says that the tables have all batches up to it
	Bytes    int64  // of the segment
	Unused   bool   // no batch is in it yet
}

// StateOf returns what others may know of the log.
func StateOf(l Log) LogState {
	return LogState{l.sequence, l.segment, l.header, int64(l.blocks) * wal.BlockSize, l.next <= 1}
}

// LogBytes returns how many bytes of the log a batch takes.
func LogBytes(batch []byte) int64 { return int64(wal.BlocksOf(len(batch))) * wal.BlockSize }

// NoteFlushed returns the log that knows that the tables have all batches up to a sequence, for good. They note it
// before the next segment says so.
func NoteFlushed(l Log, sequence uint64) Log {
	l.flushed = sequence
	return l
}
