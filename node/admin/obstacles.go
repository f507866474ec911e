package admin

import (
	"sync"
	"time"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/shard"
)

// defaultDeadline is the gateways'. Writes fail if a shard waits that long for a witness.
const defaultDeadline = 5 * time.Second

// handleObstacles asks the other nodes how they are, and says which nodes must not stop now.
func handleObstacles(wiring *bus.Wiring, _ []string) any {
	state := withTopology(wiring, *wiring.State.Load())
	nodes := make([]shard.Standing, shard.MaxNodes)

	var queries sync.WaitGroup
	for node, slot := range state.Topology.Slots {
		n := &nodes[node]
		n.Slot = slot

		switch {
		case slot.Name == wiring.Config.Name: // its address may work only for others, and READY has its own checks
			n.Ready = true
			n.Free, n.Size = store.DiskSpace(wiring.DB)
		case slot.Status != shard.SlotEmpty:
			queries.Add(1)
			go queryStanding(wiring, n, queries.Done)
		}
	}
	queries.Wait()

	needsWitness := config.LeaseTiming(wiring.Config).AloneAfter >= int64(defaultDeadline)

	return status.Obstacles{Obstacles: shard.StopObstacles(nodes, state.Views, needsWitness)}
}

func queryStanding(wiring *bus.Wiring, n *shard.Standing, done func()) {
	defer done()

	if s, err := bus.QueryPeer(wiring, n.Slot); err == nil {
		n.Ready = s.Ready
		n.Free, n.Size = s.Disk.Free, s.Disk.Size
	}
}
