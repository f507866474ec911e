package shard

import (
	"fmt"
	"slices"

	"tandem/shard/space"
)

// Ages records how long a node has kept the things that it deletes when they are old (rule R80). It counts the node's
// running time, which nobody can set. Every age is a lower bound, so an outdated or lost record only delays a deletion.
// A value is immutable, and the zero value knows nothing.
type Ages struct {
	Run   int64            `json:"run"`   // the running time in ns, added up over restarts
	Since map[string]int64 `json:"since"` // by name: Run when the thing was first seen
	Logs  map[int]LogAge   `json:"logs"`  // by shard
}

// LogAge records when the events of a replica's log were there.
type LogAge struct {
	Marks []LogMark `json:"marks"` // oldest first; never empty

	// Date is LogTail.Date at the first mark. It dates the events that were there already, as after a move.
	Date int64 `json:"date"`
}

// LogMark says that a log had reached an LSN, in an epoch or before it, at a running time.
type LogMark struct {
	Position
	Run int64
}

// LogTail is where an event log ends now.
type LogTail struct {
	Position

	// Date is the node's wall clock or the time of the newest event, whichever is earlier, in ms since 1970. It is
	// needed only for a log that Ages does not have yet.
	Date int64
}

const (
	// maxAgeStep limits what one call of GrowOlder counts, in ns. A longer step may be wrong, because the boot-time
	// clock takes the length of a suspension from the hardware's wall clock.
	maxAgeStep = 1 * minute

	// markPrecision limits the number of marks: an event's age is known to one part in so many.
	markPrecision = 32
)

// GrowOlder returns the ages after elapsed ns on the boot-time clock. names and logs are what the node had at the end
// of that time; everything else is forgotten. A name must never be reused for another thing.
func GrowOlder(a Ages, elapsed int64, names []string, logs map[int]LogTail) Ages {
	next := Ages{Run: a.Run + min(elapsed, maxAgeStep), Since: map[string]int64{}, Logs: map[int]LogAge{}}

	for _, name := range names {
		since, known := a.Since[name]
		if !known {
			since = next.Run
		}
		next.Since[name] = since
	}

	for s, end := range logs {
		log, known := a.Logs[s]
		if !known {
			log.Date = end.Date
		}
		if !known || log.Marks[len(log.Marks)-1].Position != end.Position {
			log.Marks = addMark(log.Marks, LogMark{Position: end.Position, Run: next.Run})
		}
		next.Logs[s] = log
	}

	return next
}

// addMark returns a copy of marks with a new one. It thins out the old marks: without a mark, its events count as only
// as old as the next one, and the older they are, the less that error matters.
func addMark(marks []LogMark, added LogMark) (kept []LogMark) {
	for i, mark := range marks {
		if i == 0 || i == len(marks)-1 {
			kept = append(kept, mark)
			continue
		}

		previous, next := kept[len(kept)-1], marks[i+1]
		gapWithout := next.Run - previous.Run
		age := added.Run - next.Run
		if gapWithout > age/markPrecision {
			kept = append(kept, mark)
		}
	}

	return append(kept, added)
}

// AgeOf returns how long the node has kept a thing at least, in ns.
func AgeOf(a Ages, name string) int64 {
	if since, known := a.Since[name]; known {
		return a.Run - since
	}

	return 0
}

// SuffixName returns the name in Ages of the suffix that a witness stores for a shard.
func SuffixName(shard int, s Suffix) string { return fmt.Sprintf("suffix/%d/%d", shard, s.Named) }

// Expiry says which events of a log have expired. The zero value expires none.
type Expiry struct {
	Kept Position // the node itself has kept the events up to here for the whole retention

	// The events up to Inherited were there before the node began to count. They also expire if they are dated before
	// Before, in ms since 1970. Otherwise each move would begin their retention again.
	Inherited Position
	Before    int64
}

// ExpiryOf returns which events of a shard have expired.
func ExpiryOf(a Ages, shard int, r space.Retention) (x Expiry) {
	log := a.Logs[shard]
	if len(log.Marks) == 0 {
		return x
	}

	first := log.Marks[0]
	today := log.Date + (a.Run-first.Run)/millisecond // by the running time, so that setting the clock expires nothing
	x.Inherited = first.Position
	x.Before = space.ExpiredBefore(r, today)

	for _, mark := range slices.Backward(log.Marks) {
		if a.Run-mark.Run >= r.For {
			x.Kept = mark.Position
			break
		}
	}

	return x
}

// IsExpired reports whether an event has expired. The epoch matters because a loss can make a log reuse LSNs.
func IsExpired(x Expiry, e *Entry) bool {
	kept := e.Epoch <= x.Kept.Epoch && e.LSN <= x.Kept.LSN
	inherited := e.Epoch <= x.Inherited.Epoch && e.LSN <= x.Inherited.LSN

	return kept || (inherited && e.Wall < x.Before)
}
