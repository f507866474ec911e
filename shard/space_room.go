package shard

import "math"

// Bounds of the free space that optional data must leave. It covers the reserve below which writes wait, a flush, an
// automatic compaction, and the writes that arrive until the optional data is gone.
const (
	minHeadroom = 96 << 20
	maxHeadroom = 1 << 30
)

// Room returns how many more bytes of optional data fit on a disk with the given free and total bytes. If the result is
// negative, that much optional data must be given up. Data is optional if a node can serve without it: WAL that is kept
// for a peer, a spare segment, a witness's suffix, or a snapshot that is being received beside the old copy.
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
		if freed >= bytes || s.Last > flushed || now-s.Closed < RememberFor {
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
	const seconds = RememberFor/second + 2 // the WAL is pruned once a second, by whole segments

	return stored + min(max(raw, stored), seconds*perSecond+FlushBytes) + stagingMargin
}

// NoRoomToStage begins the reason that a backup gives for postponing a snapshot until an operator frees disk space.
const NoRoomToStage = "its disk has no room for a new copy beside the old one"

// HoldFor is how long a LogHold lasts, in ns. A repair renews its hold only while it makes progress.
const HoldFor = 10 * second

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

// A replica may keep its writes in an event log, for consumers of the change feed that are further behind than the
// request-id window. The functions here decide what is trimmed from that log, and how it affects compactions.

// Forever is the Retention.For of events that never expire.
const Forever = math.MaxInt64

// Retention says which events a node keeps.
type Retention struct {
	For      int64  // how long, in ns; 0 if the node has no event log
	MaxBytes uint64 // limit for the event logs of all its replicas together; 0 for none
}

// LongestRetention returns what a node with an empty data directory inherits from the other nodes: the longest time and
// the largest size limit of those that keep events. So it deletes no event that one of them would keep.
func LongestRetention(others []Retention) Retention {
	var longest Retention
	unlimited := false
	for _, r := range others {
		if r.For > 0 {
			longest = Retention{For: max(longest.For, r.For), MaxBytes: max(longest.MaxBytes, r.MaxBytes)}
			unlimited = unlimited || r.MaxBytes == 0
		}
	}

	if unlimited {
		longest.MaxBytes = 0
	}
	return longest
}

// The bounds of TrimInterval, in ns.
const (
	minTrimInterval = 1 * second
	maxTrimInterval = 10 * second
)

// TrimInterval returns the time between two trims of a replica's event log, in ns.
func TrimInterval(r Retention) int64 { return min(max(r.For/8, minTrimInterval), maxTrimInterval) }

// ExpiredBefore returns the time before which events have expired. Both times are in ms since 1970.
func ExpiredBefore(r Retention, wall int64) int64 {
	if r.For == Forever {
		return math.MinInt64
	}

	return wall - r.For/millisecond
}

// EventShare returns how many bytes the event log of each of a node's replicas may take.
func EventShare(r Retention, replicas int) uint64 {
	if r.MaxBytes == 0 {
		return math.MaxUint64
	}

	return r.MaxBytes / uint64(max(replicas, 1))
}

// EventSpace says how many of the bytes in a replica's RocksDB files (Files) belong to its event log. The rest are
// users and metadata.
type EventSpace struct {
	Files   uint64
	Live    uint64 // events that are retained
	Trimmed uint64 // events that are trimmed, and wait for a compaction
}

// WithoutEvents adjusts the garbage estimate of a replica that has an event log. It removes the events' share from
// g.Bytes, so that they are not mistaken for deleted users.
//
// It also recomputes g.Refilled. Any range deletion sets that flag, so every small trim of the event log would cause a
// compaction. Here the flag is set only once trimmed events make up a quarter of the files.
func WithoutEvents(g Garbage, e EventSpace) Garbage {
	others := e.Files - min(e.Files, e.Live+e.Trimmed)
	g.Bytes = uint64(float64(g.Bytes) * float64(others) / float64(max(e.Files, 1)))
	g.Refilled = e.Trimmed >= toleratedBytes && 4*e.Trimmed >= e.Files

	return g
}

// RoomWithEvents returns the free bytes that a compaction needs, like CompactionRoom, for a replica that may have an
// event log. Retained events are rewritten in full, however many users are deleted.
func RoomWithEvents(g Garbage, e EventSpace) uint64 {
	return e.Live + CompactionRoom(g, e.Files-min(e.Files, e.Live+e.Trimmed))
}
