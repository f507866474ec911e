package verdict

import (
	"net/http"
	"slices"
	"time"

	"tandem/bench/load"
	"tandem/bench/target"
)

// probeAfter is how long after a disk stall late requests are still attributed to it.
const probeAfter = 250 * time.Millisecond

// struck tells whether a request that was late or got 503 was under way while the disk stood still, or soon after.
func struck(syncs []load.Stall, s target.Sample) bool {
	if s.Failed && !s.Timeout && s.Status != http.StatusServiceUnavailable {
		return false
	}
	for _, one := range syncs {
		if s.Intended < one.To+probeAfter && s.Done > one.From {
			return true
		}
	}
	return false
}

// overlap returns how much of the time from one moment to another lies in stalls, which are in order and apart.
func overlap(stalls []load.Stall, from, to time.Duration) time.Duration {
	sum := time.Duration(0)
	first, _ := slices.BinarySearchFunc(stalls, from, func(s load.Stall, at time.Duration) int { return int(s.To - at) })
	for _, s := range stalls[first:] {
		if s.From >= to {
			break
		}
		sum += max(0, min(s.To, to)-max(s.From, from))
	}
	return sum
}
