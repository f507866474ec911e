package admin

import (
	"errors"
	"time"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/space"
	"tandem/wire/peer"
)

const (
	// purgeUnreachable is the state of a node that did not respond.
	purgeUnreachable = "unreachable"

	// purgeTimeout is how long a node may take to respond.
	purgeTimeout = 2 * time.Second
)

// Purge sends PURGE to all nodes concurrently, and returns the progress that each reports.
func Purge(cluster Cluster, id string) api.ClusterPurge {
	purge := func(slot shard.Slot) api.NodePurge { return purgeNode(cluster, slot, id) }
	return api.ClusterPurge{Nodes: askEach(usedSlots(cluster.Router.Views.Load().Topology.Slots), purge)}
}

// purgeNode sends PURGE to one node, and returns the progress that the node reports.
func purgeNode(cluster Cluster, slot shard.Slot, id string) api.NodePurge {
	// The gateway cannot tell a joining node that has never run from one that stopped while it was receiving a replica.
	// So an unreachable joining node never counts as purged, and the operator gets a hint instead.
	var hint string
	if slot.Status == shard.SlotJoining {
		hint = "; the node is joining, and has nothing to purge if it has never received a replica"
	}

	var p api.NodePurge
	_, err := exchange(cluster, peer.RouteTo(cluster.Router.Book, slot), purgeTimeout, []string{"PURGE " + id}, &p)
	switch {
	case errors.Is(err, errRejected): // the node has not opened its data yet, or its release has no PURGE
		p.State, p.Detail = space.PurgeFailed, err.Error()+hint
	case err != nil:
		p.State, p.Detail = purgeUnreachable, err.Error()+hint
	case p.State == "": // a node always reports a state, so this JSON came from another kind of server
		p.State, p.Detail = space.PurgeFailed, errNotNode.Error()
	}
	p.Name = slot.Name

	return p
}
