package wal

import (
	"fmt"
	"slices"
)

// Note is what the tables say of the log that belongs to them. It is in one of their files before a segment's header
// says the same, and before anything is written to the first segment of a start.
type Note struct {
	LogID   uint64 // 0: they know of no log
	Flushed uint64 // they have all batches up to this sequence, for good
	Void    uint64 // and all that segments up to this number hold, be it torn or damaged: a start begins behind it
	Begun   uint64 // a segment with this number was begun; those after it are named by footers
}

// Segment is a segment as a recovery finds it.
type Segment struct {
	Number uint64
	Bytes  int64
	Header Header // zero if none can be read
	Odd    string // why the file is not this segment; "" if nothing says so
	Content
}

// reading is a segment that is being read.
type reading struct {
	logID   uint64
	bytes   []byte
	segment Segment
}

// readSteps find out what a file is: whether it is the segment that its name says, and what that holds.
var readSteps = [...]func(reading) reading{identify, scan}

// Read returns what the bytes of the file of a segment are. Its header is needed to tell the file from another one, and
// how long it was; what it holds is read without.
func Read(logID, number uint64, segment []byte) Segment {
	r := reading{logID, segment, Segment{Number: number, Bytes: int64(len(segment))}}
	for _, step := range readSteps {
		r = step(r)
	}
	return r.segment
}

func identify(r reading) reading {
	s, size := &r.segment, len(r.bytes)
	h, whole := ReadHeader(r.bytes)
	switch {
	case size < BlockSize:
		s.Odd = "is empty"
	case whole && h.LogID != r.logID:
		s.Odd = "belongs to another log"
	case whole && h.Segment != s.Number:
		s.Odd = fmt.Sprintf("was written as segment %d", h.Segment)
	case whole && h.Blocks*BlockSize > size: // nobody ever cuts it
		s.Header, s.Odd = h, "has lost its end"
	case whole:
		s.Header = h
	case Classify(r.bytes[:BlockSize], r.logID, s.Number, 1).states[0] == unwritten:
		s.Odd = "was not begun"
	}
	return r
}

func scan(r reading) reading {
	s := &r.segment
	s.Content = Scan(r.bytes, Classify(r.bytes, r.logID, s.Number, s.Header.Blocks))

	h, whole := ReadHeader(r.bytes)
	if whole && h.LogID == r.logID && onlyHeaderRecycled(*s, h) {
		s.Header = h
		s.Odd = ""
	}
	return r
}

// onlyHeaderRecycled tells whether a file with a later segment's header is still the pruned segment that its name says.
// Earlier versions wrote that header before the file's rename was synced, so a power loss could restore the old name.
// Nothing is lost then: every batch up to the footer is intact, and the header says that the tables have them all. The
// first batch of the later segment would have overwritten the first of these.
func onlyHeaderRecycled(s Segment, h Header) bool {
	broken := slices.ContainsFunc(s.Pieces, func(p Piece) bool { return p.Kind != Whole })
	return h.Segment > s.Number && s.Closed && !broken && s.Last <= h.Flushed
}

// Found is a segment that a recovery has found.
type Found struct {
	Number uint64
	Last   uint64 // the tables have, or lack, nothing of it behind this sequence
	Bytes  int64
}

// Recovery is what the segments tell of a log. Begin makes one, Add takes a segment after another, in order, and End
// ends it.
type Recovery struct {
	Note     Note
	Last     uint64  // the greatest sequence that is known
	Segments []Found // in order
	Pieces   []Piece // what lies behind Flushed; batches up to it are left out, and what is bad among them
	// why log and tables do not belong together, or the end of the log is gone: whatever the log covers may lack
	// something; "" if nothing says so
	Damage string

	next   uint64 // sequence of the next batch that is not flushed
	whole  int    // how many of the pieces lie before the last batch, that one included
	closed bool   // the last segment has a footer
}

// Begin begins the recovery of the log that belongs to tables with a note.
func Begin(note Note) Recovery {
	return Recovery{Note: note, Last: note.Flushed, next: note.Flushed + 1}
}

// harm returns the recovery of a log with damage. What was found first counts.
func harm(r Recovery, format string, args ...any) Recovery {
	if r.Damage == "" {
		r.Damage = fmt.Sprintf(format, args...)
	}
	return r
}

// liveSteps take a segment that may hold what the tables lack.
var liveSteps = [...]func(Recovery, Segment) Recovery{checkFile, takePieces, checkEnd}

// Add takes a segment. Nothing is asked of one that is void.
func Add(r Recovery, s Segment) Recovery {
	r.Last = max(r.Last, s.Last)
	for _, step := range liveSteps {
		if s.Number > r.Note.Void {
			r = step(r, s)
		}
	}
	r.Segments = append(r.Segments, Found{s.Number, r.Last, s.Bytes})
	return r
}

// checkFile looks whether the file is a segment of the log that belongs to the tables.
func checkFile(r Recovery, s Segment) Recovery {
	switch {
	case r.Note.LogID == 0:
		return harm(r, "the tables know of no log, and there is segment %d", s.Number)
	case s.Odd != "":
		return harm(r, "the file of segment %d %s", s.Number, s.Odd)
	case s.Header.Flushed > r.Note.Flushed:
		return harm(r, "the tables are older than the log: they have the batches up to %d, and had those up to %d when "+
			"segment %d was begun", r.Note.Flushed, s.Header.Flushed, s.Number)
	}
	return r
}

// takePieces takes what a segment holds. One process has written all that is not void, so its batches follow one
// another by their sequences. What is bad between two that do is void, as nothing is missing there; what is bad or
// missing else leaves a bad place.
func takePieces(r Recovery, s Segment) Recovery {
	if n := len(r.Segments); n > 0 && r.Segments[n-1].Number+1 != s.Number {
		r.Pieces = append(r.Pieces, Piece{Kind: Bad})
	}
	for _, p := range s.Pieces {
		if p.Kind != Whole {
			r.Pieces = append(r.Pieces, p)
			continue
		}
		if p.Sequence <= r.next {
			r.Pieces = r.Pieces[:r.whole]
		} else if len(r.Pieces) == r.whole {
			r.Pieces = append(r.Pieces, Piece{Kind: Bad})
		}
		if p.Sequence >= r.next {
			r.Pieces, r.next = append(r.Pieces, p), p.Sequence+1
		}
		r.whole = len(r.Pieces)
	}
	return r
}

// checkEnd tells an end that was stored, and cannot be read, from one that may be torn.
func checkEnd(r Recovery, s Segment) Recovery {
	stored := s.Closed // before a footer is written, all before it is stored
	if !stored && s.Header.LogID == 0 {
		stored = !slices.ContainsFunc(s.Pieces, func(p Piece) bool { return p.Kind == Whole }) // no append spoils a header
	}
	if r.closed = s.Closed; stored && len(r.Pieces) > r.whole {
		r = harm(r, "the end of segment %d cannot be read", s.Number)
	}
	return r
}

// Tables is what a look into the tables tells of the log.
type Tables struct {
	Last   uint64 // they have something of this batch, which the log had before them
	Lacked bool   // the log has a part of something that they never had, as a newer copy of a shard
}

// End returns the recovery of a log of which all segments were added.
func End(r Recovery, tables Tables) Recovery {
	last := uint64(0)
	if n := len(r.Segments); n > 0 {
		last = r.Segments[n-1].Number
	}
	switch {
	case r.closed:
		r = harm(r, "segment %d is missing", last+1)
	case r.Note.Begun > max(r.Note.Void, last):
		r = harm(r, "segment %d is missing", r.Note.Begun)
	case tables.Last > r.Last:
		r = harm(r, "it ends at batch %d, and the tables have batch %d", r.Last, tables.Last)
	case tables.Lacked:
		r = harm(r, "the tables are older than the log: it speaks of copies of shards that they never had")
	}
	r.Last = max(r.Last, tables.Last) // what is written from now on lies behind all data
	return r
}
