package bus

import (
	"tandem/shard"
)

// RoleNames gives the name of a replica's role. The key is whether the replica leads its shard.
var RoleNames = map[bool]string{true: "leader", false: "backup"}

// ShardsOf returns the shards of which a node holds a replica in a new cluster.
func ShardsOf(l shard.Layout, node int) []int {
	held := []int{}
	for s := range l.Shards {
		first, second := shard.Pair(l, s)
		if first == node || second == node {
			held = append(held, s)
		}
	}

	return held
}

// InRequestWindow reports whether a request that was recorded at time stamp (ns on the node's clock) may still be
// retried. A stamp later than now was taken before a reboot, so that request has expired.
func InRequestWindow(stamp, now int64) bool { return stamp <= now && stamp > now-shard.RememberFor }
