package bus

import (
	"tandem/shard"
)

// RoleNames names what a replica is, by whether its node leads the shard.
var RoleNames = map[bool]string{true: "leader", false: "backup"}

// ShardsOf returns the shards of which a node holds a replica.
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

// PeerOf returns the node that holds the other replica of a shard.
func PeerOf(l shard.Layout, s, self int) int {
	first := s % l.Nodes // as shard.Pair says
	return first + (first+1)%l.Nodes - self
}

// InRequestWindow tells whether a request id of a stamp, in ns on the node's clock, may still be sent again. A stamp after now
// was made before the machine restarted, when every deadline of then was over.
func InRequestWindow(stamp, now int64) bool { return stamp <= now && stamp > now-shard.RememberFor }
