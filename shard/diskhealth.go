package shard

// DiskState is a node's assessment of its disk (rule R12).
type DiskState uint8

// The states of a disk.
const (
	DiskHealthy    DiskState = iota
	DiskDistrusted           // the disk was slow less than DiskHealth.TrustAfter ago
	DiskSlow                 // the operation in flight is taking too long, or the disk is full
	DiskStalled              // a write is taking long, but no neighbour's disk is known to be faster (rule R29)
)

// DiskHealth tracks the latency of a disk's writes or reads (rules R12, R26). Times are in ns on the node's clock.
type DiskHealth struct {
	SlowAfter  int64 // the disk counts as slow if an operation takes longer than this duration
	LookedAt   int64 // when the disk's latency was last checked
	Write      int64 // when the operation in flight began; 0 if there is none
	Waited     int64 // how long the operation in flight has taken, not counting pauses of this process
	SlowAt     int64 // when an operation was last slow; 0 if never
	TrustAfter int64 // how long after SlowAt the disk stays in the state DiskDistrusted
	State      DiskState
}

// Intervals of the disk check, in ns.
const (
	// DiskLookEvery is the time between two checks.
	DiskLookEvery = 5 * 1000 * 1000

	// maxCheckGap is the max time that one check adds to an operation's duration. A longer gap between two checks means
	// that this process was paused, which is not the disk's fault.
	maxCheckGap = 3 * DiskLookEvery

	// A disk that was slow once counts as healthy again after minTrustAfter. That delay doubles whenever the disk is
	// slow again, up to maxTrustAfter. It returns to minTrustAfter once no operation has been slow for forgetSlowAfter.
	minTrustAfter   = 60 * 1000 * 1000
	maxTrustAfter   = 16 * minTrustAfter
	forgetSlowAfter = 5 * 1000 * 1000 * 1000
)

// timeOperation updates how long the operation in flight has taken. began is when it started, or 0 if there is none.
func timeOperation(p DiskHealth, began, now int64) DiskHealth {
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

// JudgeDisk updates a disk's state by a timeout alone, without comparing it with the neighbours' disks. A node uses it
// for reads. began is when the operation in flight started, or 0 if there is none.
func JudgeDisk(p DiskHealth, began, now int64) DiskHealth {
	p = timeOperation(p, began, now)

	slow := began > 0 && p.Waited > p.SlowAfter
	if slow && p.State == DiskHealthy {
		if p.SlowAt == 0 || now-p.SlowAt > forgetSlowAfter {
			p.TrustAfter = minTrustAfter
		} else {
			p.TrustAfter = min(2*p.TrustAfter, maxTrustAfter)
		}
	}

	switch {
	case slow:
		p.State = DiskSlow
		p.SlowAt = now
	case p.SlowAt > 0 && now-p.SlowAt < p.TrustAfter:
		p.State = DiskDistrusted
	default:
		p.State = DiskHealthy
	}

	return p
}
