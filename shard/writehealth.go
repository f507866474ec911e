package shard

// Intervals of the write latency check, in ns.
const (
	comparisonTakes = 50 * 1000 * 1000  // a stall is reported this long before SlowAfter, to compare disks
	outrunFor       = 50 * 1000 * 1000  // how long a neighbour's report that its disk is faster stays valid
	nextWriteWithin = 2 * DiskLookEvery // max gap after a slow write for the next to count as queued behind it
)

// JudgeWrites assesses a disk by its writes. Unlike in JudgeDisk, the disk counts as slow only while a neighbour's disk
// is faster (rule R29). write is when the write in flight began, or 0 if there is none. outrunAt is when a neighbour
// last reported that its disk is faster, or 0 if none has.
func JudgeWrites(p DiskHealth, write, outrunAt, now int64) DiskHealth {
	p = timeOperation(p, write, now)

	outrun := outrunAt > 0 && now-outrunAt < outrunFor
	slow := outrun && write > 0 && p.Waited > p.SlowAfter
	if slow {
		p.SlowAt = now
	}

	// Requests that queued behind a slow write cannot afford to wait for another one, so the disk keeps counting as
	// slow until the write for those requests is done too.
	next := p.SlowAt + nextWriteWithin
	unproven := outrun && p.State == DiskSlow && (now < next || write > 0 && write < next)

	switch {
	case slow, unproven:
		p.State = DiskSlow
	case write > 0 && p.Waited > max(p.SlowAfter-comparisonTakes, p.SlowAfter/4):
		p.State = DiskStalled
	default:
		p.State = DiskHealthy
	}

	return p
}
