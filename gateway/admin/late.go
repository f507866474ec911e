package admin

import (
	"fmt"
	"slices"
	"strings"
)

const (
	// minDelays is how often a cause must have coincided with late requests. A single pause counts once, or twice if
	// the work behind it is slow too.
	minDelays = 3

	coincideWithin = 2 // seconds
)

// lateHints says why requests are late, if the machines are the cause. late and gatewayWaits say how many seconds ago
// requests were late, and this gateway waited long for a CPU. These are hints, not findings: the cluster is intact.
func lateHints(late, gatewayWaits []int64, reports []nodeReport) (hints []string) {
	const because = "requests were late in the last minute, because "

	var busyCPU, slowDisk []string
	for _, r := range reports {
		node := r.Status
		switch {
		case node.CPU.Quota > 0 && explains(node.CPU.ThrottledSecondsAgo, late):
			hints = append(hints, fmt.Sprintf(because+"%s was throttled by its quota of %.3g CPUs: raise or remove "+
				"the quota", node.Node, node.CPU.Quota))
		case explains(node.Delays.CPUSecondsAgo, late):
			busyCPU = append(busyCPU, node.Node)
		}

		// A sync needs a CPU too, so one that was slow while the node waited for a CPU says nothing about the disk.
		syncs := apartFrom(node.Delays.DiskSecondsAgo, node.Delays.CPUSecondsAgo)
		if explains(syncs, late) {
			slowDisk = append(slowDisk, node.Node)
		}
	}
	if explains(gatewayWaits, late) {
		busyCPU = append(busyCPU, "this gateway")
	}

	if len(busyCPU) > 0 {
		hints = append(hints, because+strings.Join(busyCPU, ", ")+" waited for a CPU: reduce other work on the "+
			"machine, or add CPUs")
	}
	if len(slowDisk) > 0 {
		hints = append(hints, because+"disk syncs were slow on "+strings.Join(slowDisk, ", ")+": reduce other work on "+
			"the disk, or use a faster one")
	}

	return hints
}

// explains reports whether a cause and late requests have repeatedly coincided. Both lists have ages in seconds.
func explains(cause, late []int64) bool {
	causesAtLateTimes := len(cause) - len(apartFrom(cause, late))
	lateWithCause := len(late) - len(apartFrom(late, cause))

	return min(causesAtLateTimes, lateWithCause) >= minDelays
}

// apartFrom returns the ages that coincide with none of the others.
func apartFrom(ages, others []int64) (apart []int64) {
	for _, age := range ages {
		if !slices.ContainsFunc(others, func(other int64) bool { return max(age-other, other-age) <= coincideWithin }) {
			apart = append(apart, age)
		}
	}

	return apart
}
