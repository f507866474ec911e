package shard

const (
	// OverlapEvery is the time between two calls of JudgeOverlap, in ns.
	OverlapEvery = 100 * millisecond

	overlapFor = 10 * OverlapEvery // how long reads count as waiting after the last sign of it

	waitedFrom = 300 * microsecond // a read from the kernel's page cache takes a tenth of that
	fewWaits   = 8                 // so many reads of a period, and one in so many, may just have been preempted
	fewBytes   = 256 << 10         // a file system reads about that much for its own needs
)

// Overlap tracks whether a node's reads wait for the disk, and so gain from running side by side.
type Overlap struct {
	reads, waits int    // in this period
	loaded       uint64 // at its start
	until        int64
}

// NoteWait records a read that took so many ns.
func NoteWait(o Overlap, took int64) Overlap {
	o.reads++
	if took >= waitedFrom {
		o.waits++
	}

	return o
}

// JudgeOverlap ends a period, and reports whether reads wait. loaded is the total of bytes that the process has read
// from block devices. It reveals the waits of scans, whose duration says little, but not those on other storage.
func JudgeOverlap(o Overlap, loaded uint64, now int64) (_ Overlap, waiting bool) {
	if o.waits > max(fewWaits, o.reads/fewWaits) || loaded > o.loaded+fewBytes {
		o.until = now + overlapFor
	}

	return Overlap{loaded: loaded, until: o.until}, now < o.until
}
