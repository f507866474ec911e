package space

import (
	"math"

	"tandem/shard/internal/base"
)

// Bounds of the free space that optional data must leave. It covers the reserve below which writes wait, a flush, an
// automatic compaction, and the writes that arrive until the optional data is gone.
const (
	minHeadroom = 96 << 20
	maxHeadroom = 1 << 30
)

// Room returns how many more bytes of optional data fit on a disk with the given free and total bytes. If the result is
// negative, that much optional data must be given up. Data is optional if a node can serve without it: WAL that is kept
// for a peer, a spare segment, or a snapshot that is being received beside the old copy.
//
// Optional data leaves an eighth of the disk free, within the bounds above, but never more than a third. A file system
// that reports no size sets no limit.
func Room(free, total uint64) int64 {
	if total == 0 {
		return math.MaxInt64 / 2 // leaves callers room to add to it
	}

	headroom := min(max(total/8, minHeadroom), maxHeadroom, total/3)

	return int64(min(free, math.MaxInt64/2)) - int64(headroom)
}

// YieldLog returns how many of the oldest WAL segments to delete in order to free the given number of bytes, and their
// size. It gives up what PruneLog and a LogHold keep for repairs, but never what a restart needs: the writes that are
// not in RocksDB's files, and the request ids that have not expired (rule R18).
func YieldLog(segments []LogSegment, flushed uint64, now, bytes int64) (pruned int, freed int64) {
	for _, s := range segments {
		if freed >= bytes || s.Last > flushed || now-s.Closed < base.RememberFor {
			break
		}
		freed += s.Bytes
		pruned++
	}

	return pruned, freed
}

// FlushEarly reports whether RocksDB must be flushed before NeedsFlush says so, while the disk still has space for the
// new files. unflushed is how much of the WAL is not in RocksDB's files yet. Until it is, it cannot be given up.
func FlushEarly(unflushed int64, free, total uint64) bool {
	return total > 0 && unflushed > int64(free/4)
}

// stagingMargin covers the WAL segments at both ends of a snapshot, and the new column family's small files.
const stagingMargin = 8 << 20

// StagingNeeds returns the room that staging a snapshot needs. stored and raw are the shard's size on disk and
// uncompressed, and perSecond the rate at which it is sent, all in bytes. The snapshot also passes through the WAL,
// which yields only once it is flushed and its request ids have expired.
func StagingNeeds(stored, raw, perSecond uint64) uint64 {
	const seconds = base.RememberFor/base.Second + 2 // the WAL is pruned once a second, by whole segments

	return stored + min(max(raw, stored), seconds*perSecond+FlushBytes) + stagingMargin
}

// NoRoomToStage begins the reason that a backup gives for postponing a snapshot until an operator frees disk space.
const NoRoomToStage = "its disk has no room for a new copy beside the old one"

// HoldFor is how long a LogHold lasts, in ns. A repair renews its hold only while it makes progress.
const HoldFor = 10 * base.Second

// LogHold is the part of the WAL that the repairs of one neighbour still need. Times are in ns on the node's clock.
type LogHold struct {
	After uint64 // a sequence number; the WAL batches after it must be kept
	Since int64  // a time; the WAL segments that were closed then or later must be kept too
	Until int64  // when the hold expires
}

// Unheld returns how many of the oldest WAL segments are not needed by any repair. Holds override the configured size
// limit of the WAL, because a repair that lost its part of the WAL would have to restart with a snapshot (rule R17).
// They do not override YieldLog.
func Unheld(segments []LogSegment, holds []LogHold, now int64) int {
	for i, s := range segments {
		for _, h := range holds {
			if now < h.Until && (s.Last > h.After || s.Closed >= h.Since) {
				return i
			}
		}
	}

	return len(segments)
}
