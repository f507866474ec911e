package shard

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
)

// ErrUncovered means that neither replica of some shard can serve a count or a list.
var ErrUncovered = errors.New("no replica can be reached")

// nodeSet has a bit for each node. MaxNodes is 64.
type nodeSet = uint64

func hasNode(set nodeSet, node int) bool { return set>>node&1 == 1 }

// Cover chooses, for each shard, the node that a count or a list queries. The node must be up, must lead the shard or
// be its in-sync backup, and must not have rejected a query for that shard. views is indexed by shard, down by node,
// and rejected by {node, shard}. turn may be any number; varying it spreads the load. The only error is ErrUncovered.
//
// Cover uses as few nodes as possible: it finds a minimum vertex cover of the pairs in use. Call a node impaired if it
// cannot serve one of its shards; such nodes are avoided if possible. With N nodes and at most one of them impaired,
// Cover uses at most floor(N/2)+1; with two that are not neighbours, at most one more. If it uses both nodes of a shard
// anyway, it assigns the shard to the leader.
func Cover(_ Layout, views []View, down []bool, rejected map[[2]int]bool, turn int) ([]int, error) {
	canServe := func(node, s int) bool {
		complete := views[s].Leader == node || views[s].InSync
		return !down[node] && complete && !rejected[[2]int{node, s}]
	}

	// Build the graph whose edges are the shards' pairs. If only one node can serve a shard, that node is required.
	var used, impaired, required nodeSet
	var neighbours [MaxNodes]nodeSet
	for s, v := range views {
		leader, backup := nodeSet(1)<<v.Leader, nodeSet(1)<<v.Backup
		used |= leader | backup
		neighbours[v.Leader] |= backup
		neighbours[v.Backup] |= leader

		switch byLeader, byBackup := canServe(v.Leader, s), canServe(v.Backup, s); {
		case !byLeader && !byBackup:
			return nil, fmt.Errorf("%w: shard %d: neither node %d nor node %d can serve it", ErrUncovered, s, v.Leader,
				v.Backup)
		case !byLeader:
			impaired |= leader
			required |= backup
		case !byBackup:
			impaired |= backup
			required |= leader
		}
	}

	// An impaired node can be left out only if its neighbours serve all its shards. So require its neighbours, provided
	// that none of them is impaired too.
	var order []int // the nodes in use
	for node := range bits.Len64(used) {
		if hasNode(used, node) {
			order = append(order, node)
		}
		if hasNode(impaired&^required, node) && neighbours[node]&impaired == 0 {
			required |= neighbours[node]
		}
	}

	// Search depth first for the smallest set of nodes that includes a node of every pair. The pairs form a ring with
	// few extra edges, so the search branches only a few times.
	best := used
	for stack := []nodeSet{required}; len(stack) > 0; {
		chosen := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if bits.OnesCount64(chosen) >= bits.OnesCount64(best) {
			continue
		}

		// A pair is uncovered while neither of its nodes is chosen. Find the first node that is in an uncovered pair,
		// and the last node that is in exactly one (a leaf).
		first, leaf := NoNode, NoNode
		for i := range order {
			node := order[(turn+i)%len(order)]
			if hasNode(chosen, node) {
				continue
			}

			uncovered := bits.OnesCount64(neighbours[node] &^ chosen)
			if uncovered > 0 && first == NoNode {
				first = node
			}
			if uncovered == 1 {
				leaf = node
			}
		}

		switch {
		case first == NoNode: // every pair is covered
			best = chosen
		case leaf != NoNode: // choose the leaf's neighbour: it covers the leaf's only pair, and possibly others
			stack = append(stack, chosen|neighbours[leaf])
		default: // a cover has either the node or all its neighbours
			stack = append(stack, chosen|neighbours[first], chosen|1<<first)
		}
	}

	// Give each shard to a node of that set.
	nodes := make([]int, len(views))
	for s, v := range views {
		nodes[s] = v.Backup
		if hasNode(best, v.Leader) && canServe(v.Leader, s) {
			nodes[s] = v.Leader
		}
	}

	return nodes, nil
}

// Spread returns a result of Cover with the shards shared more evenly among the same nodes. A scan of all users takes
// as long as its busiest node.
func Spread(cover []int, views []View, rejected map[[2]int]bool) []int {
	var load [MaxNodes]int
	for _, node := range cover {
		load[node]++
	}

	spread := slices.Clone(cover)
	for s, node := range cover {
		other := views[s].Backup
		canServe := views[s].InSync && !rejected[[2]int{other, s}]
		inCover := load[other] > 0
		if canServe && inCover && load[other]+1 < load[node] {
			spread[s] = other
			load[other]++
			load[node]--
		}
	}

	return spread
}
