package admin

import (
	"fmt"
	"slices"
	"time"
)

// cpuStatus is a node's CPU quota, and when in the last minute it was throttled.
type cpuStatus struct {
	Quota               float64
	ThrottledSecondsAgo []int64
}

// throttlingHints blames a node's CPU quota if the node was throttled when a request last timed out.
func throttlingHints(status nodeStatus, sinceTimeout time.Duration) []string {
	coincides := func(ago int64) bool { return (sinceTimeout - time.Duration(ago)*time.Second).Abs() < 3*time.Second }
	if status.CPU.Quota == 0 || !slices.ContainsFunc(status.CPU.ThrottledSecondsAgo, coincides) {
		return nil
	}

	return []string{fmt.Sprintf("requests timed out while %s was throttled by its quota of %.3g CPUs: raise or remove "+
		"the quota", status.Node, status.CPU.Quota)}
}
