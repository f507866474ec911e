package shard

import (
	"errors"
	"fmt"
	"slices"
)

// ErrUncovered means that neither replica of some shard can serve a count or a list.
var ErrUncovered = errors.New("no replica can be reached")

// Cover chooses, for each shard, the node that a count or a list queries. The node must be up, must lead the shard or
// be its in-sync backup, and must not have rejected a query for that shard. views is indexed by shard, down by node,
// and rejected by {node, shard}. turn may be any number; varying it spreads the load. The only error is ErrUncovered.
//
// Cover uses few of the N nodes. Call a node impaired if it cannot serve one of its shards. With at most one impaired
// node, Cover uses at most floor(N/2)+1; with two that are not neighbours, at most one more. If it uses both nodes of a
// shard anyway, it assigns the shard to the leader.
func Cover(l Layout, views []View, down []bool, rejected map[[2]int]bool, turn int) ([]int, error) {
	canServe := func(node, s int) bool {
		return !down[node] && (views[s].Leader == node || views[s].InSync) && !rejected[[2]int{node, s}]
	}

	impaired := slices.Clone(down) // by node: whether it cannot serve at least one of its shards
	for s, v := range views {
		impaired[v.Leader] = impaired[v.Leader] || !canServe(v.Leader, s)
		impaired[v.Backup] = impaired[v.Backup] || !canServe(v.Backup, s)
	}

	// First try to cover the ring without the impaired nodes, then with every node that is up.
	var chosen []bool
	var err error
	for _, excluded := range [][]bool{impaired, down} {
		chosen = make([]bool, l.Nodes)
		err = nil

		// Starting at an excluded node turns the ring into a path, on which the greedy choice below is optimal.
		start := turn % l.Nodes
		for node := range excluded {
			if excluded[node] {
				start = node
			}
		}

		// Each pair of neighbours needs one chosen node. Prefer the pair's second node, because it also covers the next
		// pair.
		for step := range l.Nodes {
			near := (start + step) % l.Nodes
			far := (near + 1) % l.Nodes

			switch {
			case chosen[near] || chosen[far]:
				// This pair already has a chosen node.
			case !excluded[far]:
				chosen[far] = true
			case !excluded[near]:
				chosen[near] = true
			default:
				err = fmt.Errorf("%w: nodes %d and %d are both down", ErrUncovered, near, far)
			}
		}
		if err == nil {
			break
		}
	}
	if err != nil {
		return nil, err
	}

	// If the chosen node cannot serve a shard, use the shard's other node.
	nodes := make([]int, l.Shards)
	for s, v := range views {
		node, other := v.Leader, v.Backup
		if !chosen[node] {
			node, other = other, node
		}
		if !canServe(node, s) {
			node = other
		}
		if !canServe(node, s) {
			return nil, fmt.Errorf("%w: shard %d: neither node %d nor node %d can serve it", ErrUncovered, s, v.Leader,
				v.Backup)
		}
		nodes[s] = node
	}

	return nodes, nil
}
