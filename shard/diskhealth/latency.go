package diskhealth

import "tandem/shard/internal/base"

// State is a node's assessment of its disk (rule R12).
type State uint8

// The states of a disk.
const (
	Healthy    State = iota
	Distrusted       // the disk was slow less than Tracker.TrustAfter ago
	Slow             // the operation in flight is taking too long, or the disk is full
	Stalled          // a write is taking long, but no neighbour's disk is known to be faster (rule R29)
)

// Tracker tracks the latency of a disk's writes or reads (rules R12, R26). Times are in ns on the node's clock.
type Tracker struct {
	SlowAfter  int64 // the disk counts as slow if an operation takes longer than this duration
	LookedAt   int64 // when the disk's latency was last checked
	Write      int64 // when the operation in flight began; 0 if there is none
	Waited     int64 // how long the operation in flight has taken, not counting pauses of this process
	SlowAt     int64 // when an operation was last slow; 0 if never
	TrustAfter int64 // how long after SlowAt the disk stays in the state Distrusted
	State      State
}

// Intervals of the disk check, in ns.
const (
	// LookEvery is the time between two checks.
	LookEvery = 5 * base.Millisecond

	// maxCheckGap is the max time that one check adds to an operation's duration. A longer gap between two checks means
	// that this process was paused, which is not the disk's fault.
	maxCheckGap = 3 * LookEvery

	// A disk that was slow once counts as healthy again after minTrustAfter. That delay doubles whenever the disk is
	// slow again, up to maxTrustAfter. It returns to minTrustAfter once no operation has been slow for forgetSlowAfter.
	minTrustAfter   = 60 * base.Millisecond
	maxTrustAfter   = 16 * minTrustAfter
	forgetSlowAfter = 5 * base.Second
)

// timeOperation updates how long the operation in flight has taken. began is when it started, or 0 if there is none.
func timeOperation(p Tracker, began, now int64) Tracker {
	elapsed := min(now-p.LookedAt, maxCheckGap)
	p.LookedAt = now

	if began != p.Write {
		p.Write = began
		p.Waited = 0
		elapsed = min(elapsed, now-began)
	}
	if began > 0 {
		p.Waited += elapsed
	}

	return p
}

// Judge updates a disk's state by a timeout alone, without comparing it with the neighbours' disks. A node uses it
// for reads. began is when the operation in flight started, or 0 if there is none.
func Judge(p Tracker, began, now int64) Tracker {
	p = timeOperation(p, began, now)

	slow := began > 0 && p.Waited > p.SlowAfter
	if slow && p.State == Healthy {
		if p.SlowAt == 0 || now-p.SlowAt > forgetSlowAfter {
			p.TrustAfter = minTrustAfter
		} else {
			p.TrustAfter = min(2*p.TrustAfter, maxTrustAfter)
		}
	}

	switch {
	case slow:
		p.State = Slow
		p.SlowAt = now
	case p.SlowAt > 0 && now-p.SlowAt < p.TrustAfter:
		p.State = Distrusted
	default:
		p.State = Healthy
	}

	return p
}

// Intervals of the write latency check, in ns.
const (
	comparisonTakes = 50 * base.Millisecond // a stall is reported this long before SlowAfter, to compare disks
	outrunFor       = 50 * base.Millisecond // how long a neighbour's report that its disk is faster stays valid
	nextWriteWithin = 2 * LookEvery         // max gap after a slow write for the next to count as queued behind it
)

// JudgeWrites assesses a disk by its writes. Unlike in Judge, the disk counts as slow only while a neighbour's disk
// is faster (rule R29). write is when the oldest write in flight began, or 0 if there is none. outrunAt is when a
// neighbour last reported that its disk is faster, or 0 if none has.
func JudgeWrites(p Tracker, write, outrunAt, now int64) Tracker {
	// If this write was in flight beside the previous one, it has already waited for a part of that one's time.
	if p.Write > 0 && p.Write < write && write < p.LookedAt {
		p.Waited = max(0, p.Waited-(write-p.Write))
		p.Write = write
	}
	p = timeOperation(p, write, now)

	outrun := outrunAt > 0 && now-outrunAt < outrunFor
	slow := outrun && write > 0 && p.Waited > p.SlowAfter
	if slow {
		p.SlowAt = now
	}

	// Requests that queued behind a slow write cannot afford to wait for another one, so the disk keeps counting as
	// slow until the write for those requests is done too.
	next := p.SlowAt + nextWriteWithin
	awaitsNext := now < next || (write > 0 && write < next)
	unproven := outrun && p.State == Slow && awaitsNext

	stalledAfter := max(p.SlowAfter-comparisonTakes, p.SlowAfter/4)
	switch {
	case slow, unproven:
		p.State = Slow
	case write > 0 && p.Waited > stalledAfter:
		p.State = Stalled
	default:
		p.State = Healthy
	}

	return p
}
