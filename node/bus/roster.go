package bus

import (
	"slices"

	"tandem/shard"
)

// AdoptRoster publishes a list of nodes, unless the node already has a later one. Rosters come from the cluster state,
// and from handshakes, because a node that was down must learn of a new Raft leader before it can follow it.
func AdoptRoster(node *Node, roster shard.Roster) {
	for {
		old := node.Roster.Load()
		if roster.Revision <= old.Revision {
			return
		}
		if node.Roster.CompareAndSwap(old, &roster) {
			break
		}
	}

	select {
	case node.RosterChanged <- struct{}{}:
	default:
	}
}

// SharesRoster reports whether the roster in a peer's handshake may be adopted. The handshake must have passed
// shard.Fits, which rejects a peer that is known to belong to another cluster.
func SharesRoster(theirs *shard.Greeting) bool {
	return theirs.Role == shard.RoleNode && theirs.Incarnation != [16]byte{}
}

// NodeName returns the name of node n, or "" if there is no such node.
func NodeName(node *Node, n int) string { return shard.SlotAt(node.Roster.Load().Slots, n).Name }

// Drained reports whether this node has been removed from the cluster.
func Drained(node *Node) bool {
	state := node.State.Load()
	return node.Self < len(state.Members) && state.Members[node.Self] == 0 && slices.Contains(state.Replaced, node.Member)
}

// KnowsHolders reports whether Holders can be used. It cannot while the node has heard of a change of the nodes, but
// has no cluster state that shows one.
func KnowsHolders(node *Node) bool {
	return node.Roster.Load().Revision == 0 || node.State.Load().Topology.Revision > 0
}

// Holders returns the two nodes that hold shard s, in the order of their numbers in a new cluster or else leader first.
func Holders(node *Node, s int) [2]int {
	state := node.State.Load()
	if state.Topology.Revision == 0 {
		return shard.TargetOf(node.Layout, &state.Topology, s)
	}

	return [2]int{state.Views[s].Leader, state.Views[s].Backup}
}
