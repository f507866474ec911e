package space

import (
	"math/bits"

	"tandem/shard/internal/base"
)

// WAL retention, and when RocksDB is flushed.
const (
	KeepLogFor    = 2 * base.RememberFor // ns to keep a closed segment, since start-up reads its request ids
	FlushBytes    = 32 << 20             // unflushed bytes of the WAL that trigger a flush of a small store
	MaxFlushBytes = 128 << 20            // the threshold for a large store; it bounds the replay after a crash
	FlushIdle     = 5 * base.Second      // ns without a write that trigger a flush
)

// The sizes of WAL segments. Only a single larger batch gets more than MaxSegmentBytes.
const (
	MinSegmentBytes = 64 << 10
	MaxSegmentBytes = 4 << 20

	// lightSegmentBytes is the least size while users write. A write waits for the start of a segment, which
	// must be too rare to show in the 99th percentile. The smallest segment holds 14 writes, and this one 254.
	lightSegmentBytes = 1 << 20

	segmentSpan   = 2 * base.Second // ns of writes that a segment should hold; starting one costs three syncs
	segmentGrowth = 4               // a few quick writes must not get the largest segments
)

// NextSegmentBytes returns the size of the segment that follows one of current bytes, if the WAL has just filled the
// given bytes in took ns. Sizes are powers of two, so that a steady load can reuse its files.
func NextSegmentBytes(current, filled, took int64) int64 {
	size := min(filled*segmentSpan/max(took, 1), segmentGrowth*current, MaxSegmentBytes)

	return 1 << (bits.Len64(uint64(max(size, MinSegmentBytes))) - 1) // rounds down to a power of two
}

// LeastSegmentBytes returns the least size of the segment that follows a full one, idle ns after a user's last write.
// Only those writes have an allowance in Limit, so Raft's alone must not enlarge the WAL of a cluster at rest.
func LeastSegmentBytes(idle int64) int64 {
	if idle >= KeepLogFor {
		return MinSegmentBytes
	}

	return lightSegmentBytes
}

// EndsSegmentEarly reports whether an oversized WAL (see LogIsOversized) should replace its current segment by the
// smallest one, before it is full. age is that of the segment in ns, and flushedSince means that RocksDB was flushed
// since it began. The WAL can be pruned up to a flush only once the header of a new segment has recorded it.
func EndsSegmentEarly(age int64, flushedSince bool) bool { return flushedSince && age >= FlushIdle }

// LogIsOversized reports whether the WAL must shrink to stay within Limit, because writes have stopped or slowed
// down. Steady writes never cause that, or they would keep waiting for new segments. idle is the time in ns since a
// user's last write. overhead is the size of the current segment, the spare, and those that OverdueLog counts.
func LogIsOversized(idle, overhead int64) bool {
	return idle >= KeepLogFor || overhead > MaxSegmentBytes
}

// NeedsFlush reports whether RocksDB should be flushed. bytes is how much of the WAL is not in RocksDB's files yet,
// stored is the size of those files, and idle is the time in ns since the last write.
//
// Every few flushes of a shard start a compaction that rewrites its first level, which for all but the largest shards
// is the whole shard. So a larger store flushes less often, which keeps the compaction cost per write from growing.
func NeedsFlush(bytes, stored, idle int64) bool {
	threshold := min(max(FlushBytes, stored/3), MaxFlushBytes)

	return bytes >= threshold || (bytes > 0 && idle >= FlushIdle)
}

// FlushFreesLog reports whether to flush under writes that are too light for NeedsFlush. age is that of the oldest
// unflushed write, in ns. The flush comes in time for KeepLogFor, unless the WAL is negligible beside the store.
func FlushFreesLog(bytes, stored, age int64) bool {
	return bytes > stored/UntidyShare && age >= KeepLogFor-FlushIdle
}

// LogSegment is a closed segment of the WAL.
type LogSegment struct {
	Last   uint64 // sequence number of its last batch
	Bytes  int64
	Closed int64 // time of its last write, in ns
}

// PruneLog returns how many of the oldest segments may be deleted (rule R17). A segment may be deleted once its writes
// are in RocksDB's files and its request ids have expired. While some backup is out of sync, up to keep bytes of WAL
// are also retained for its repair.
func PruneLog(segments []LogSegment, flushed uint64, now int64, inSync bool, keep int64) (pruned int) {
	total := int64(0)
	for _, s := range segments {
		total += s.Bytes
	}

	for _, s := range segments {
		keptForRepair := !inSync && total <= keep
		if s.Last > flushed || now-s.Closed < KeepLogFor || keptForRepair {
			break
		}
		total -= s.Bytes
		pruned++
	}

	return pruned
}

// OverdueLog returns the size of the segments that are old enough to be deleted, but are not known to be flushed.
func OverdueLog(segments []LogSegment, flushed uint64, now int64) (bytes int64) {
	for _, s := range segments {
		if s.Last > flushed && now-s.Closed >= KeepLogFor {
			bytes += s.Bytes
		}
	}

	return bytes
}
