package bus

import (
	"slices"

	"tandem/shard"
	"tandem/shard/views"
)

// Vacant returns the nodes that the latest recovery has left without a store, and that have had none since.
func Vacant(node *Node) (names []string) {
	epoch := node.Origin.Load().Recovered
	for n, member := range node.State.Load().Members {
		if member == shard.PlaceholderMember(n, epoch) {
			names = append(names, NodeName(node, n))
		}
	}

	return names
}

// NodeName returns the name of node n, or "" if there is no such node.
func NodeName(node *Node, n int) string { return shard.SlotAt(node.Roster.Load().Slots, n).Name }

// Drained reports whether this node has been removed from the cluster.
func Drained(node *Node) bool { return isDrainedIn(node, node.State.Load()) }

func isDrainedIn(node *Node, state *views.State) bool {
	numberIsVacant := node.Self < len(state.Members) && state.Members[node.Self] == 0

	return numberIsVacant && slices.Contains(state.Replaced, node.Member)
}

// KnowsHolders reports whether Holders can be used. It cannot if a handshake has shown that the cluster's nodes have
// changed, and the cluster state with that change has not arrived yet.
func KnowsHolders(node *Node) bool {
	return node.Roster.Load().Revision == 0 || node.State.Load().Topology.Revision > 0
}

// Holders returns the two nodes that hold shard s. If the cluster's nodes have never changed, the shard's initial
// leader comes first. Otherwise its current leader does.
func Holders(node *Node, s int) [2]int {
	state := node.State.Load()
	if state.Topology.Revision == 0 {
		return shard.TargetOf(node.Layout, &state.Topology, s)
	}

	return [2]int{state.Views[s].Leader, state.Views[s].Backup}
}

// The names of a replica's roles.
const (
	RoleLeader = "leader"
	RoleBackup = "backup"
)

// RoleName returns the name of a replica's role, given whether it leads its shard.
func RoleName(leads bool) string {
	if leads {
		return RoleLeader
	}

	return RoleBackup
}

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
