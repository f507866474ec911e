package bus

import (
	"sync/atomic"

	"tandem/internal/host"
	"tandem/shard"
)

// ClusterClock returns this node's reading of the clock that the nodes share, in ns (rule R118).
func ClusterClock(node *Node) int64 { return host.Clock() + node.Ahead.Load() }

// HearClock moves the cluster's clock forward to a reading from a peer, unless it is there already. ahead is
// Cluster.Ahead. It must be called before anything acts on the frame that has brought the reading.
func HearClock(ahead *atomic.Int64, reading int64) {
	if reading < shard.ClockOrigin { // the frame has none
		return
	}

	heard := reading - host.Clock()
	for old := ahead.Load(); old < heard; old = ahead.Load() {
		ahead.CompareAndSwap(old, heard)
	}
}
