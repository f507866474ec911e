package admit

import (
	"math"
	"time"
)

const (
	// Waited is the latency, in ns, from which a read or write has waited for other work.
	Waited = int64(40 * time.Millisecond)

	// CutEvery is the least time between two cuts of a Duty, so that one stall counts once. It is also the usual period
	// of a CPU quota.
	CutEvery = int64(100 * time.Millisecond)

	cutTo       = 0.75                   // a cut leaves this fraction of the share
	doubleEvery = int64(3 * time.Second) // how fast the share grows back
	leastDuty   = 0.2                    // of the limit, so that bulk work never starves
	maxPause    = int64(time.Second)     // a step that hung says nothing about the cost of the next one

	// quotaPerJob lets a flush and a compaction run together within a CPU quota. A process that exceeds its quota is
	// stopped for the rest of the period, with its requests and lease renewals.
	quotaPerJob = 0.4
)

// Duty is the share of its time for which a bulk job may work. The zero value has never been cut.
type Duty struct {
	share float64 // just after the last cut
	cutAt int64
}

// ShareAt returns a duty's share, which grows back to limit after a cut.
func ShareAt(d Duty, limit float64, now int64) float64 {
	if d.share == 0 {
		return limit
	}
	doublings := float64(now-d.cutAt) / float64(doubleEvery)

	return min(d.share*math.Exp2(doublings), limit)
}

// Cut returns the duty after a request has waited.
func Cut(d Duty, limit float64, now int64) Duty {
	if now-d.cutAt < CutEvery {
		return d
	}
	least := leastDuty * min(limit, 1)

	return Duty{share: max(cutTo*ShareAt(d, limit, now), least), cutAt: now}
}

// Pause returns how many ns a job with the given share rests after a step that took worked ns.
func Pause(share float64, worked int64) int64 {
	return int64(min(float64(worked)*max(1/share-1, 0), float64(maxPause)))
}

// JobLimit returns the highest share of a job on a node with a quota of so many CPUs. A quota of 0 means none.
func JobLimit(quota float64) float64 {
	if quota == 0 {
		return 1
	}
	return min(quotaPerJob*quota, 1)
}

// CompactionShare returns the share of compactions, given how many flushes have begun since they last had nothing to
// do. Each flush adds old versions, so compactions yield to requests only until the first, and get all of a quota from
// the third on.
func CompactionShare(share, limit float64, flushes int) float64 {
	if flushes == 0 {
		return share
	}
	return min(limit*float64(flushes), 1)
}
