package reserve

import (
	"tandem/node/bus"
)

// Wiring is what a job needs to reach the leader of any shard, on this node or through a relay.
type Wiring struct {
	*bus.Node
	*bus.Replicas
	Links bus.Links
	Pace  bus.Pace
}

// Wire selects a Wiring from the node's wiring.
func Wire(w *bus.Wiring) *Wiring {
	return &Wiring{
		Node:     &w.Node,
		Replicas: &w.Replicas,
		Links:    w.Links,
		Pace:     bus.ReadOnly(w.CPU),
	}
}
