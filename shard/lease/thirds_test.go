package lease

import (
	"testing"

	"tandem/shard"
)

// Node 3 shares shards only with node 0. So nodes 3 and 1 open an extra session, which lets node 3 name node 1 as a
// witness when node 0 fails (rule R50).
func TestNodeWithOneNeighbourGetsAThird(t *testing.T) {
	views := []shard.View{{Leader: 0, Backup: 1}, {Leader: 1, Backup: 2}, {Leader: 2, Backup: 0}, {Leader: 3, Backup: 0}}
	topology := shard.Topology{Ring: []int{0, 1, 2, 3}}

	for _, c := range []struct {
		self, peer int
		aloneAfter int64
		want       bool
	}{{3, 1, 1, true}, {1, 3, 1, true}, {3, 2, 1, false}, {2, 3, 1, false}, {3, 1, 0, false}, {1, 3, 0, false}} {
		timing := DefaultTiming()
		timing.AloneAfter = c.aloneAfter
		sessions := NewSessions(Config{Nodes: 4, Self: c.self, Shards: []int{0, 1, 2, 3},
			LastEntries: make([]shard.Position, len(views)), Timing: timing}, 0)

		Assign(sessions, c.self, views, &topology, 0)
		if got := sessions[c.peer] != nil; got != c.want {
			t.Errorf("AloneAfter %d: node %d has a session with node %d: got %v, want %v", c.aloneAfter, c.self, c.peer, got, c.want)
		}
	}
}
