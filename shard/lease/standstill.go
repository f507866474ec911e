package lease

import (
	"time"

	"tandem/shard"
)

// A hypervisor can stop a guest's clock, which lets a lease outlast its grant. The guest cannot prevent that, but finds
// out afterwards: all other boot-time clocks have leapt ahead of its own.

const (
	// minLeap is the default grace period's margin over the lease. A shorter standstill is harmless.
	minLeap = int64(20 * time.Millisecond)
	// leapWindow is how long a node may take to reach a second peer after a standstill.
	leapWindow = int64(10 * time.Second)
)

// Leap says that a peer's clock was found at the local time At to have gained By ns.
type Leap struct {
	Peer   int
	At, By int64
}

// LeapBetween returns how much a peer's clock has certainly gained between two samples, or 0 if the rates of the clocks
// can explain it. Delays only widen a sample, so neither a busy machine nor a suspended process causes a leap.
func LeapBetween(before, after shard.ClockSample) int64 {
	asked := before.At - (before.Most - before.Least) // a sample is as wide as the round trip that took it
	drift := (after.At - asked) / 5                   // the local clock may run at five sixths of the peer's rate
	gain := after.Least - before.Most
	if before.Process != after.Process || after.At < before.At || gain <= drift+minLeap {
		return 0
	}

	return gain
}

// Standstill returns for how long the local clock must have stood still to explain two consecutive leaps, or 0. It
// takes two peers, because one may be at fault itself, and could not have taken over without another.
func Standstill(first, second Leap) int64 {
	if first.Peer == second.Peer || second.At-first.At > leapWindow {
		return 0
	}

	return min(first.By, second.By)
}
