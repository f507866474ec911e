package admin

import (
	"errors"
	"fmt"
	"time"

	"tandem/shard"
	"tandem/shard/space"
	"tandem/wire/api"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

const (
	// purgeUnreachable is the state of a node that did not respond.
	purgeUnreachable = "unreachable"

	// purgeTimeout is how long a node may take to respond.
	purgeTimeout = 2 * time.Second
)

// purgeReport is a node's progress, and the cluster state as that node knows it.
type purgeReport struct {
	api.NodePurge
	nodes textapi.Nodes
}

// Purge sends PURGE to all nodes concurrently, and returns the progress that each reports. That includes the nodes
// that have left (rule R117). It also returns those of their stores that are now known to have no user.
func Purge(cluster Cluster, id string) (progress api.ClusterPurge, emptied []textapi.RemovedStore) {
	var latest textapi.Nodes
	purge := func(slot shard.Slot) purgeReport { return purgeNode(cluster, slot, id) }
	for _, r := range askEach(usedSlots(cluster.Router.Views.Load().Topology.Slots), purge) {
		progress.Nodes = append(progress.Nodes, r.NodePurge)
		if r.nodes.Index > latest.Index {
			latest = r.nodes
		}
	}

	progress.Removed = askEach(latest.Removed, func(store textapi.RemovedStore) api.NodePurge {
		slot := shard.Slot{Name: store.Name, Address: store.Address, Status: shard.SlotLeaving}
		if p := unpurgeable(store, queryCopies(cluster, slot, nil)); p != nil {
			return *p
		}
		return purge(slot).NodePurge
	})
	for i, p := range progress.Removed {
		if p.State == space.PurgeDone && len(p.NotCovered) == 0 {
			emptied = append(emptied, latest.Removed[i])
		}
	}

	return progress, emptied
}

// unpurgeable returns the result for a removed store that a purge cannot empty, or nil. r is the report of whatever
// runs at its address.
func unpurgeable(store textapi.RemovedStore, r copyReport) *api.NodePurge {
	const leftAt = "it has left the cluster, and its store at %s %s; once that directory is deleted or its disk is " +
		"destroyed, run `tandem nodes forget %s`"

	switch {
	case !isRemovedStore(r) || shard.StoreOf(r.Member) != store.Store:
		return &api.NodePurge{Name: store.Name, State: purgeUnreachable,
			Detail: fmt.Sprintf(leftAt, store.Address, "does not respond", store.Name)}
	case len(holdings(r)) > 0:
		return &api.NodePurge{Name: store.Name, State: space.PurgeFailed,
			Detail: fmt.Sprintf(leftAt, store.Address, "keeps copies, which `tandem nodes list --removed` shows", store.Name)}
	}

	return nil
}

// purgeNode sends PURGE to one node, and returns what the node reports.
func purgeNode(cluster Cluster, slot shard.Slot, id string) purgeReport {
	// The gateway cannot tell a joining node that has never run from one that stopped while it was receiving a replica.
	// So an unreachable joining node never counts as purged, and the operator gets a hint instead.
	var hint string
	if slot.Status == shard.SlotJoining {
		hint = "; the node is joining, and has nothing to purge if it has never received a replica"
	}

	var p purgeReport
	var status textapi.Status
	answered, err := exchange(cluster, peer.RouteTo(cluster.Router.Book, slot), purgeTimeout,
		[]string{"PURGE " + id, "STATUS", "NODES"}, &p.NodePurge, &status, &p.nodes)
	if answered == 2 && errors.Is(err, errRejected) { // a node that has left does not know the others
		err = nil
	}

	wrong := shard.WrongOccupant(occupant(status), expectedOccupant(cluster, slot.Name))
	switch {
	case errors.Is(err, errRejected): // the node has not opened its data yet
		p.State, p.Detail = space.PurgeFailed, err.Error()+hint
	case err != nil:
		p.State, p.Detail = purgeUnreachable, err.Error()+hint
	case p.State == "": // a node always reports a state, so this JSON came from another kind of server
		p.State, p.Detail = space.PurgeFailed, errNotNode.Error()
	case wrong != "":
		p = purgeReport{NodePurge: api.NodePurge{State: purgeUnreachable,
			Detail: "another process is at its address: " + wrong}}
	}
	p.Name = slot.Name

	return p
}
