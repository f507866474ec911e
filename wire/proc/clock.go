package proc

import "time"

// UntilBeat returns the time from now until the clock next reaches a multiple of interval. Loops that schedule their
// ticks this way fire together, so an idle process wakes up once for all of them.
func UntilBeat(now int64, interval time.Duration) time.Duration {
	return interval - time.Duration(now)%interval
}
