package bus

import (
	"time"

	"tandem/shard/admit"
)

// CPU describes a node's CPU quota and the pace of its bulk work.
type CPU struct {
	Quota     float64 `json:"quota,omitempty"`               // in CPUs
	Throttled []int64 `json:"throttledSecondsAgo,omitempty"` // when the quota ran out, within the last minute
	BulkShare float64 `json:"bulkShare"`                     // see admit.Duty
	Rested    int64   `json:"restedMs"`                      // by flushes and compactions, since the start
}

// BulkPause returns how long a bulk job must rest after a step, so that it yields to requests.
func BulkPause(node *Node, worked time.Duration) time.Duration {
	return time.Duration(admit.Pause(node.CPU.Load().BulkShare, int64(worked)))
}
