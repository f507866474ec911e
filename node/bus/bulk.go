package bus

import (
	"time"

	"tandem/shard/admit"
)

// BulkPause returns how long a bulk job must rest after a step, so that it yields to requests.
func BulkPause(node *Node, worked time.Duration) time.Duration {
	return time.Duration(admit.Pause(node.CPU.Load().BulkShare, int64(worked)))
}
