package shard

import "tandem/shard/internal/base"

// Units for durations in ns.
const (
	microsecond = base.Microsecond
	millisecond = base.Millisecond
	second      = base.Second
	minute      = base.Minute
	hour        = base.Hour
)

// Durations that several packages share, in ns.
const (
	// PauseGap is the longest normal gap between two iterations of a loop. A longer gap means that this process was
	// paused.
	PauseGap = 50 * millisecond

	// HeldFor is how long a replica loop may leave a lease event unread before the loop counts as hung (rule R26).
	HeldFor = 40 * millisecond

	// RememberFor is how long a request id stays in the request-id window. It is far longer than any deadline.
	RememberFor = base.RememberFor

	// StuckFor is how long a replica must have been unable to serve before it reports that retries are futile.
	StuckFor = base.StuckFor
)

// Since returns the time at which a condition became true, or 0 while it is false. The caller passes the previous
// result as before.
func Since(before int64, condition bool, now int64) int64 {
	switch {
	case !condition:
		return 0
	case before > 0:
		return before
	}

	return now
}
