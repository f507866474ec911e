package router

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"tandem/shard"
	"tandem/wire"
)

// maxRemoved limits the length of ViewSet.Removed.
const maxRemoved = 16

// errInvalidRoster marks a list of nodes that no cluster can have.
var errInvalidRoster = errors.New("received an invalid list of nodes")

// Node holds the name of a node and the connections to it. ViewSet.Nodes has one for each node number (slot).
type Node struct {
	Name  string  // for an unused number, a placeholder such as "node 3"
	Links []*Link // nil for an unused number
}

// IsStandby reports whether a node is joining or leaving, and is neither the leader nor the backup of any shard. No
// request needs such a node, and it is normal for it to be stopped or not ready.
func IsStandby(set *ViewSet, node int) bool {
	status := shard.SlotAt(set.Topology.Slots, node).Status
	hasRole := slices.ContainsFunc(set.Views, func(v shard.View) bool { return shard.HasRole(v, node) })

	return !hasRole && (status == shard.SlotJoining || status == shard.SlotLeaving)
}

// DropsLargePackets reports whether large packets between this gateway and a node are known to vanish (rule R19).
func DropsLargePackets(node *Node) bool {
	return node.Links != nil && node.Links[0].dropsLarge.Load()
}

// checkRoster validates the roster (list of nodes) that a node has sent. A valid roster is either empty, or has at
// least shard.MinNodes nodes with distinct names.
func checkRoster(roster shard.Roster) error {
	if roster.Revision == 0 {
		return nil
	}

	seen := map[string]bool{}
	for node, slot := range roster.Slots {
		switch {
		case slot.Status == shard.SlotEmpty:
			continue
		case slot.Name == "":
			return fmt.Errorf("%w: node number %d is in use but has no name", errInvalidRoster, node)
		case seen[slot.Name]:
			return fmt.Errorf("%w: two nodes are named %q", errInvalidRoster, slot.Name)
		}
		seen[slot.Name] = true
	}

	if len(seen) < shard.MinNodes {
		return fmt.Errorf("%w: expected at least %d nodes, found %d", errInvalidRoster, shard.MinNodes, len(seen))
	}
	return nil
}

// isNewTopology reports whether a wire.Cluster frame is from the served cluster and has a newer topology than set. The
// same revision counts as newer if set has only its roster, from a handshake, because the frame adds the placement of
// the shards.
func isNewTopology(set *ViewSet, incarnation [16]byte, frame *wire.Message) bool {
	known := set.Topology.Revision
	isServed := incarnation == set.Cluster && incarnation != noCluster
	addsPlacement := frame.Revision == known && set.rosterOnly
	return isServed && (frame.Revision > known || addsPlacement)
}

// publishNodes fills in set.Nodes from the set's topology, which may have changed, and publishes the set. It stops
// (retires) the links of each node number that has lost its node, and starts links for each number that has a new one.
// running counts, by node name, the links that have been started and have not ended.
func publishNodes(router *Router, set ViewSet, running map[string]int) {
	old := router.Views.Load()
	tick := max(router.Config.Silence/silenceTicks, time.Millisecond)

	// After a recovery, every link is replaced, so that each node is checked in a new handshake.
	startsOver := set.forgotAt > old.forgotAt || set.recovered > old.recovered

	if set.Cluster == old.Cluster {
		set.Removed = removedNodes(old, set.Topology.Slots)
	}

	// Give each node number its links. A node that has kept its number keeps them too.
	var started, retired []*Link
	set.Nodes = make([]Node, shard.MaxNodes)
	for node := range set.Nodes {
		var before Node
		if node < len(old.Nodes) {
			before = old.Nodes[node]
		}

		slot := shard.SlotAt(set.Topology.Slots, node)
		switch {
		case slot.Status == shard.SlotEmpty:
			set.Nodes[node].Name = "node " + strconv.Itoa(node)
		case before.Links != nil && before.Name == slot.Name && !startsOver:
			set.Nodes[node] = before
			continue
		default:
			set.Nodes[node].Name = slot.Name
			for range router.Config.Links {
				link := newLink(slot.Name, tick, router.viewReports)
				set.Nodes[node].Links = append(set.Nodes[node].Links, link)
				link.dropsLarge = set.Nodes[node].Links[0].dropsLarge
			}
		}

		started = append(started, set.Nodes[node].Links...)
		retired = append(retired, before.Links...)
	}

	// Close the retired channels before old.Changed, because closing old.Changed is what makes a connected link check
	// whether it is retired.
	for _, link := range retired {
		close(link.retired)
	}
	publishViews(router, set)

	for _, link := range started {
		running[link.name]++
		go runLink(router, link)
	}
}

// removedNodes returns ViewSet.Removed for the set that follows old, and has the given slots. A node is forgotten once
// another has its name, because advice could not tell the two apart.
func removedNodes(old *ViewSet, slots []shard.Slot) []shard.Slot {
	removed := slices.DeleteFunc(slices.Concat(old.Removed, old.Topology.Slots), func(slot shard.Slot) bool {
		return slot.Status == shard.SlotEmpty || shard.SlotOf(slots, slot.Name) != shard.NoNode
	})

	return removed[max(0, len(removed)-maxRemoved):]
}

// countEndedLink records that a retired link has stopped.
func countEndedLink(running map[string]int, name string) {
	running[name]--
	if running[name] == 0 {
		delete(running, name)
	}
}

// stopLinks retires all links, and waits until they have closed their connections. Meanwhile it discards their reports.
func stopLinks(router *Router, running map[string]int) {
	set := router.Views.Load()
	for _, node := range set.Nodes {
		for _, link := range node.Links {
			close(link.retired)
		}
		nudge(node.Links)
	}

	for len(running) > 0 {
		select {
		case report := <-router.clusterReports:
			report.done <- struct{}{}
		case <-router.viewReports:
		case name := <-router.endedLinks:
			countEndedLink(running, name)
		}
	}
}

// logNodes logs the cluster's nodes if they differ from those of an earlier topology.
func logNodes(router *Router, before, after *shard.Topology) {
	if slices.Equal(before.Slots, after.Slots) {
		return
	}

	var nodes []string
	for _, slot := range after.Slots {
		if slot.Status != shard.SlotEmpty {
			nodes = append(nodes, slot.Name+"="+slot.Address+" ("+shard.SlotStatusNames[slot.Status]+")")
		}
	}
	router.log.Info("the cluster's nodes changed", "revision", after.Revision, "nodes", nodes)
}
