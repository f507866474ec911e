package format

import (
	"cmp"
	"fmt"
	"slices"
)

// Note is the database's record of its log. It is made durable before its Flushed value is copied into a segment
// header, and before the first segment of a newly started process receives a batch.
type Note struct {
	LogID   uint64 // 0 if the database never had a log
	Flushed uint64 // sequence number up to which the database has durably flushed all batches
	Void    uint64 // number of the last obsolete segment; recovery ignores defects in it and all before it
	Begun   uint64 // number of a segment known to exist; each later one is recorded by its predecessor's footer
}

// Segment is a segment file as recovery finds it.
type Segment struct {
	Number uint64
	Bytes  int64  // size of the file
	Header Header // the zero value if the segment's header is unreadable
	Odd    string // what is wrong with the file as a whole, such as "is empty"; "" if nothing
	Content
}

// Read decodes the file of a segment. The header serves only to recognize a wrong or truncated file; the batches are
// readable without it.
func Read(logID, number uint64, data []byte) Segment {
	s := Segment{Number: number, Bytes: int64(len(data))}

	h, hasHeader := ReadHeader(data)
	switch {
	case len(data) < BlockSize:
		s.Odd = "is empty"
	case hasHeader && h.LogID != logID:
		s.Odd = "belongs to another WAL"
	case hasHeader && h.Segment != number:
		s.Odd = fmt.Sprintf("has the header of segment %d", h.Segment)
	case hasHeader && h.Blocks*BlockSize > len(data):
		s.Header = h
		s.Odd = "is truncated"
	case hasHeader:
		s.Header = h
	case Classify(data[:BlockSize], logID, number, 1).states[0] == unwritten:
		s.Odd = "has no header"
	}

	s.Content = Scan(data, Classify(data, logID, number, s.Header.Blocks))

	if hasHeader && h.LogID == logID && onlyHeaderRecycled(s, h) {
		s.Header = h
		s.Odd = ""
	}

	return s
}

// onlyHeaderRecycled reports whether s is a pruned segment whose file had just begun to be reused: it has the header h
// of a later segment, but still has its old name and batches. Earlier releases wrote the new header before the file's
// rename was synced, so a power loss could restore the old name.
//
// Such a file is harmless. None of its old batches is needed, because h shows that the database has flushed them all.
// No batch of the later segment is lost either: the first one would have overwritten the first old batch, which is
// still intact.
func onlyHeaderRecycled(s Segment, h Header) bool {
	hasDefect := slices.ContainsFunc(s.Pieces, func(p Piece) bool { return p.Kind != Whole })
	intact := s.Closed && !hasDefect
	flushed := s.Last <= h.Flushed

	return h.Segment > s.Number && intact && flushed
}

// Found summarizes a segment that recovery has read.
type Found struct {
	Number uint64
	Last   uint64 // upper bound on the sequence numbers of the segment's batches
	Bytes  int64  // size of the file
}

// Recovery is the result of reading a log. Call Begin, then Add for each segment in order, then End.
type Recovery struct {
	Note     Note
	Last     uint64  // the highest known sequence number
	Segments []Found // in order
	Pieces   []Piece // the batches after Note.Flushed, and the defects where such a batch may have been lost
	// Damage explains why the log does not match the database, or has lost its end. Any shard may then be missing
	// writes. Damage is "" if there is no sign of either problem.
	Damage string

	next      uint64 // sequence number that the next unflushed batch should have
	confirmed int    // number of Pieces up to and including the last intact batch
	closed    bool   // the last segment has a footer
}

// Begin starts the recovery of a log, given its database's note.
func Begin(note Note) Recovery {
	return Recovery{Note: note, Last: note.Flushed, next: note.Flushed + 1}
}

// Add adds the next segment to a recovery. An obsolete segment (see Note.Void) is listed in Segments, but not checked.
func Add(r Recovery, s Segment) Recovery {
	r.Last = max(r.Last, s.Last)

	if s.Number > r.Note.Void {
		r = checkFile(r, s)
		r = addPieces(r, s)
		r = checkEnd(r, s)
		r.closed = s.Closed
	}

	r.Segments = append(r.Segments, Found{Number: s.Number, Last: r.Last, Bytes: s.Bytes})

	return r
}

// withDamage sets r.Damage, unless an earlier finding has set it.
func withDamage(r Recovery, format string, args ...any) Recovery {
	r.Damage = cmp.Or(r.Damage, fmt.Sprintf(format, args...))

	return r
}

// checkFile checks that a file is a segment of the database's log.
func checkFile(r Recovery, s Segment) Recovery {
	switch {
	case r.Note.LogID == 0:
		return withDamage(r, "segment %d exists, but the database has no record of a WAL", s.Number)
	case s.Odd != "":
		return withDamage(r, "the file of segment %d %s", s.Number, s.Odd)
	case s.Header.Flushed > r.Note.Flushed:
		return withDamage(r, "the database is older than the WAL: it has flushed up to batch %d, "+
			"but had reached batch %d when segment %d was created", r.Note.Flushed, s.Header.Flushed, s.Number)
	}

	return r
}

// addPieces adds the pieces of a segment to the recovery. The segments after Note.Void were all written by one process,
// so their batches have consecutive sequence numbers. A defect between two batches is therefore kept only if an
// unflushed batch is missing between them. A missing batch or segment adds a Bad piece.
func addPieces(r Recovery, s Segment) Recovery {
	if n := len(r.Segments); n > 0 && r.Segments[n-1].Number+1 != s.Number {
		r.Pieces = append(r.Pieces, Piece{Kind: Bad})
	}

	for _, p := range s.Pieces {
		// The batches from an unfinished one on were in flight together, and count as one.
		inTail := r.next > s.Proven && len(r.Pieces) > r.confirmed
		if p.Kind == Begun && inTail {
			continue
		}
		if p.Kind != Whole {
			r.Pieces = append(r.Pieces, p)
			continue
		}

		switch {
		case p.Sequence <= r.next: // no batch is missing, so the defects since the last batch are harmless
			r.Pieces = r.Pieces[:r.confirmed]
		case len(r.Pieces) == r.confirmed: // batches are missing, although no defect was found before p
			r.Pieces = append(r.Pieces, Piece{Kind: Bad})
		}

		if p.Sequence >= r.next {
			r.Pieces = append(r.Pieces, p)
			r.next = p.Sequence + 1
		}
		r.confirmed = len(r.Pieces)
	}

	return r
}

// checkEnd reports damage if a segment ends in a defect that cannot be a torn append.
func checkEnd(r Recovery, s Segment) Recovery {
	if len(r.Pieces) == r.confirmed {
		return r
	}

	// Two cases rule out a torn append. One is a footer after the defect, because everything before a footer was
	// durable. The other is a segment with no readable header and no batch, because a torn append cannot destroy the
	// header.
	hasBatch := slices.ContainsFunc(s.Pieces, func(p Piece) bool { return p.Kind == Whole })
	unreadable := s.Header.LogID == 0 && !hasBatch
	if s.Closed || unreadable {
		return withDamage(r, "the end of segment %d is unreadable", s.Number)
	}

	return r
}

// Tables holds the facts from the database that End checks the log against.
type Tables struct {
	Last   uint64 // sequence number of the newest batch with data in the database; the log must reach it
	Lacked bool   // the log refers to something that the database never had, such as a newer replica of a shard
}

// End completes a recovery after the last segment, and checks it against the database.
func End(r Recovery, tables Tables) Recovery {
	var lastSegment uint64
	if n := len(r.Segments); n > 0 {
		lastSegment = r.Segments[n-1].Number
	}

	switch {
	case r.closed: // a footer is written only after the next segment exists
		r = withDamage(r, "segment %d is missing", lastSegment+1)
	case r.Note.Begun > max(r.Note.Void, lastSegment): // the same for a process's first segment, which follows no footer
		r = withDamage(r, "segment %d is missing", r.Note.Begun)
	case tables.Last >= r.next: // the database receives a batch only after the log has stored it
		r = withDamage(r, "the WAL ends at batch %d, but the database has batch %d", r.next-1, tables.Last)
	case tables.Lacked:
		r = withDamage(r, "the database is older than the WAL, which refers to replicas that the database never had")
	}

	r.Last = max(r.Last, tables.Last) // new batches must be numbered after all existing data

	return r
}
