package shard

// HoldFor is how long a LogHold lasts, in ns. A repair renews its hold only while it makes progress.
const HoldFor = 10 * 1000 * 1000 * 1000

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
