package space

import (
	"math"

	"tandem/shard/internal/base"
)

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
	minTrimInterval = 1 * base.Second
	maxTrimInterval = 10 * base.Second
)

// TrimInterval returns the time between two trims of a replica's event log, in ns.
func TrimInterval(r Retention) int64 { return min(max(r.For/8, minTrimInterval), maxTrimInterval) }

// ExpiredBefore returns the time before which events have expired. Both times are in ms since 1970.
func ExpiredBefore(r Retention, wall int64) int64 {
	if r.For == Forever {
		return math.MinInt64
	}

	return wall - r.For/base.Millisecond
}

// EventShare returns how many bytes the event log of each of a node's replicas may take.
func EventShare(r Retention, replicas int) uint64 {
	if r.MaxBytes == 0 {
		return math.MaxUint64
	}

	return r.MaxBytes / uint64(max(replicas, 1))
}

// EventSizes says how many of the bytes in a replica's RocksDB files (Files) belong to its event log. The rest are
// users and metadata.
type EventSizes struct {
	Files   uint64
	Live    uint64 // events that are retained
	Trimmed uint64 // events that are trimmed, and wait for a compaction
}

// WithoutEvents adjusts the garbage estimate of a replica that has an event log. It removes the events' share from
// g.Bytes, so that they are not mistaken for deleted users.
//
// It also recomputes g.Refilled. Any range deletion sets that flag, so every small trim of the event log would cause a
// compaction. Here the flag is set only once trimmed events make up a quarter of the files.
func WithoutEvents(g Garbage, e EventSizes) Garbage {
	others := e.Files - min(e.Files, e.Live+e.Trimmed)
	g.Bytes = uint64(float64(g.Bytes) * float64(others) / float64(max(e.Files, 1)))
	g.Refilled = e.Trimmed >= toleratedBytes && 4*e.Trimmed >= e.Files

	return g
}

// RoomWithEvents returns the free bytes that a compaction needs, like CompactionRoom, for a replica that may have an
// event log. Retained events are rewritten in full, however many users are deleted.
func RoomWithEvents(g Garbage, e EventSizes) uint64 {
	return e.Live + CompactionRoom(g, e.Files-min(e.Files, e.Live+e.Trimmed))
}
