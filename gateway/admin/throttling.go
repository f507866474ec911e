package admin

import (
	"fmt"
	"time"
)

// cpuStatus is a node's CPU quota, and for how long it was throttled in the worst second of the last minute.
type cpuStatus struct {
	Quota       float64
	ThrottledMs int64
}

// minThrottledMs is the least throttling that is blamed: three nodes' worth of it can use up a request's time.
const minThrottledMs = 80

// throttlingHints blames a node's CPU quota if it was throttled in the same minute in which a request timed out.
func throttlingHints(status nodeStatus, sinceTimeout time.Duration) []string {
	if sinceTimeout > time.Minute || status.CPU.ThrottledMs < minThrottledMs {
		return nil
	}

	return []string{fmt.Sprintf("requests timed out in the last minute, and %s was throttled for up to %d ms a second "+
		"by its CPU quota of %.3g: raise or remove the quota", status.Node, status.CPU.ThrottledMs, status.CPU.Quota)}
}
