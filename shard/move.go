package shard

import "slices"

// Move transfers one replica of a shard from one node to another.
type Move struct{ Shard, From, To int }

// NextMove returns the move that brings shard s closer to its target pair. ok is false if the view already has that
// pair. The result does not depend on which node leads.
//
// If both replicas must move, the first move goes to a joining node, and the last move comes from a leaving node. The
// shard's temporary pair then includes that node, which keeps down the number of nodes that a count or list must query
// (see Cover).
func NextMove(t *Topology, v View, s int) (m Move, ok bool) {
	if t.Targets == nil {
		return Move{}, false
	}

	m = Move{Shard: s, From: NoNode, To: NoNode}
	target := t.Targets[s]
	for _, node := range [2]int{min(v.Leader, v.Backup), max(v.Leader, v.Backup)} {
		misplaced := node != target[0] && node != target[1]
		if misplaced && (m.From == NoNode || t.Slots[m.From].Status == SlotLeaving) {
			m.From = node
		}
	}
	for _, node := range target {
		if !HasRole(v, node) && (m.To == NoNode || t.Slots[node].Status == SlotJoining) {
			m.To = node
		}
	}

	return m, m.From != NoNode
}

// Moves lists the moves that remain, in the order in which they are made: first the shard whose learner is already
// being filled, then the shards that need one move, then those that need two. A node that a healing has taken out of
// the ring keeps the replicas that it has in sync (rule R97).
func Moves(t *Topology, views []View) []Move {
	var begun, single, double []Move

	for s, v := range views {
		first, ok := NextMove(t, v, s)
		bothInRing := slices.Contains(t.Ring, v.Leader) && slices.Contains(t.Ring, v.Backup)
		kept := t.Operation.Healing && v.InSync && !bothInRing
		if !ok || kept {
			continue
		}

		moves := []Move{first}
		between := View{Leader: PeerIn(v, first.From), Backup: first.To}
		if second, ok := NextMove(t, between, s); ok {
			moves = append(moves, second)
		}

		switch {
		case t.Learners[s] != NoNode:
			begun = append(begun, moves...)
		case len(moves) == 1:
			single = append(single, moves...)
		default:
			double = append(double, moves...)
		}
	}

	return slices.Concat(begun, single, double)
}

// PreferredLeaders returns the node that should lead each shard, given the current views. That is normally the first
// node of the shard's target pair, with two exceptions:
//
//   - A node that has taken over shards from its failed predecessor in the ring hands half of its own shards to the
//     second node. Provided that each pair has several shards, no node's load then grows by more than about half
//     (chained declustering, ICDE 1990).
//   - A shard that has to move prefers the node that keeps its replica, because only a backup can be replaced.
func PreferredLeaders(l Layout, t *Topology, views []View) []int {
	var standsIn [MaxNodes]bool // by node: it leads a shard alone, in place of that shard's preferred leader
	for s, v := range views {
		if !v.InSync && v.Leader == TargetOf(l, t, s)[1] {
			standsIn[v.Leader] = true
		}
	}

	var seen [MaxNodes]int // by node: the number of shards so far whose target pair begins with it
	leaders := make([]int, len(views))
	for s, v := range views {
		target := TargetOf(l, t, s)
		first := target[0]
		leaders[s] = first
		if standsIn[first] && seen[first]%2 == 1 { // every second one of its own shards
			leaders[s] = target[1]
		}
		seen[first]++

		if m, ok := NextMove(t, v, s); ok {
			leaders[s] = PeerIn(v, m.From)
		}
	}

	return leaders
}
