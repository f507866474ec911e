package shard

import (
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"
)

// Unsettled takes the place of the LSN of a bucket's last write while a snapshot is being received. It means that the
// bucket's user count in memory may not match the disk.
const Unsettled = math.MaxUint64

// SkipBuckets locates the user at an offset in a shard, ordered by (bucket, id). counts has the number of users in each
// bucket. It returns the user's bucket, how many users of that bucket precede the user, and the total number of users.
// The bucket is 256 if the offset is past the end.
func SkipBuckets(counts *[256]uint64, offset uint64) (bucket int, skip, users uint64) {
	for _, n := range counts {
		users += n
	}

	skip = offset
	for bucket < len(counts) && skip >= counts[bucket] {
		skip -= counts[bucket]
		bucket++
	}

	return bucket, skip, users
}

// Segment is a run of Limit users of one shard, starting at Offset.
type Segment struct {
	Shard         int
	Offset, Limit uint64
}

// PlanOffset splits a page of limit users into one segment per shard. The page starts at offset in the global order
// (shard, bucket, id). counts has the number of users in each shard, so earlier shards are skipped without a scan.
func PlanOffset(counts []uint64, offset, limit uint64) []Segment {
	plan := []Segment{}
	for s, users := range counts {
		if limit == 0 {
			break
		}
		if offset >= users {
			offset -= users
			continue
		}

		take := min(users-offset, limit)
		plan = append(plan, Segment{Shard: s, Offset: offset, Limit: take})
		offset = 0
		limit -= take
	}

	return plan
}

// PlanAfter splits a page of limit users into one segment per shard. The page starts after a cursor, which lies in the
// shard numbered first. The number of users after the cursor in that shard is unknown and may be 0, so the plan
// includes enough later shards to fill the page on their own.
func PlanAfter(counts []uint64, first int, limit uint64) []Segment {
	plan := []Segment{{Shard: first, Limit: limit}}
	for s := first + 1; s < len(counts) && limit > 0; s++ {
		take := min(counts[s], limit)
		if take > 0 {
			plan = append(plan, Segment{Shard: s, Limit: take})
			limit -= take
		}
	}

	return plan
}

// ErrUncovered means that neither replica of some shard can serve a count or a list.
var ErrUncovered = errors.New("no replica can be reached")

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

	// Sets of nodes are bit masks; MaxNodes is 64.
	var used, impaired, required uint64
	var neighbours [MaxNodes]uint64
	for s, v := range views {
		leader, backup := uint64(1)<<v.Leader, uint64(1)<<v.Backup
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

	// An impaired node (one that cannot serve all its shards) can be left out only if its neighbours serve those shards
	// instead. So require its neighbours, provided that none of them is impaired too.
	var order []int // the nodes in use
	for node := range bits.Len64(used) {
		if used>>node&1 == 1 {
			order = append(order, node)
		}
		if (impaired&^required)>>node&1 == 1 && neighbours[node]&impaired == 0 {
			required |= neighbours[node]
		}
	}

	// Search depth first for the smallest set of nodes that includes a node of every pair. The pairs form a ring with
	// few extra edges, so the search branches only a few times.
	best := used
	for partial := []uint64{required}; len(partial) > 0; {
		chosen := partial[len(partial)-1]
		partial = partial[:len(partial)-1]

		// A pair is uncovered while neither of its nodes is chosen. Find the first node that is in an uncovered pair,
		// and the last node that is in exactly one (a leaf).
		first, leaf := NoNode, NoNode
		for i := range order {
			node := order[(turn+i)%len(order)]
			open := bits.OnesCount64(neighbours[node] &^ chosen)
			if chosen>>node&1 == 0 && open > 0 && first == NoNode {
				first = node
			}
			if chosen>>node&1 == 0 && open == 1 {
				leaf = node
			}
		}

		switch {
		case bits.OnesCount64(chosen) >= bits.OnesCount64(best):
		case first == NoNode:
			best = chosen
		case leaf != NoNode: // choose the leaf's neighbour: it covers the leaf's only pair, and possibly others
			partial = append(partial, chosen|neighbours[leaf])
		default:
			partial = append(partial, chosen|neighbours[first], chosen|1<<first)
		}
	}

	nodes := make([]int, len(views))
	for s, v := range views {
		nodes[s] = v.Backup
		if best>>v.Leader&1 == 1 && canServe(v.Leader, s) {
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
		if views[s].InSync && !rejected[[2]int{other, s}] && load[other] > 0 && load[other]+1 < load[node] {
			spread[s] = other
			load[other]++
			load[node]--
		}
	}

	return spread
}
