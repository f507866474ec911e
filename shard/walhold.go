package shard

// HoldFor is how long a LogHold lasts, in ns. A repair that makes no progress does not renew it.
const HoldFor = 10 * 1000 * 1000 * 1000

// LogHold is the part of the WAL that the repairs of one neighbour still need. Times are in ns on the node's clock.
type LogHold struct {
	After uint64 // the batches after this sequence number are needed
	Since int64  // the segments that were closed at or after this time are needed too
	Until int64  // when the hold expires
}

// GrantHold returns the hold, or none if less than a tenth of the disk is free.
func GrantHold(hold LogHold, free, size uint64) LogHold {
	if free < size/10 {
		return LogHold{}
	}

	return hold
}

// Unheld returns how many of the oldest segments no repair needs. A repair that lost its part of the WAL would have to
// restart with a snapshot, so holds override the configured size limit (rule R17).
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
