package shard

const (
	// OverlapEvery is the time between two calls of JudgeOverlap, in ns.
	OverlapEvery = 100 * millisecond

	overlapFor = 10 * OverlapEvery // how long reads count as waiting after the last sign of it

	// waitedFrom is the duration from which a read has waited. One from the kernel's page cache takes a tenth of that.
	waitedFrom = 300 * microsecond

	// A slow read may just have been preempted. So a period may have fewWaits of them, or one in every fewWaits reads.
	fewWaits = 8

	// fewBytes is about how much a file system reads in a period for its own needs.
	fewBytes = 256 << 10
)

// Overlap tracks whether a node's reads wait for the disk, and so gain from running side by side.
type Overlap struct {
	reads, waits int    // the reads of this period, and how many of them have waited
	loaded       uint64 // the bytes that the process had read from block devices when the period began
	until        int64  // reads count as waiting until this time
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
