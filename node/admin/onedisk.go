package admin

import (
	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/wire/textapi"
)

// handleAlone lets the shards that this node leads, and that wait for a second disk, continue on one (rule R50).
func handleAlone(wiring *bus.Wiring, _ []string) any {
	waiting := textapi.OneDisk{Shards: []int{}}
	for _, info := range bus.InspectReplicas(&wiring.Replicas) {
		if replica.LacksSecondDisk(&info.State, host.Clock()) {
			waiting.Shards = append(waiting.Shards, info.State.Shard)
		}
	}

	switch views := bus.InspectViews(&wiring.Peers); {
	case len(waiting.Shards) == 0:
	case views.Unhealthy != "":
		return ErrorResponse{Error: "its own disk is faulty, so nothing has changed: " + views.Unhealthy}
	case views.Lead == 0:
		return ErrorResponse{Error: "this needs more than half of the nodes, so start or cure one; nothing has changed"}
	default:
		wiring.Log.Warn("an operator lets shards continue on one disk", "shards", waiting.Shards)
		wiring.Leases.Commands <- lease.OneDiskAllowed
	}

	return waiting
}
