package shard

import (
	"cmp"
	"slices"
)

// ShardSource says where the data of a recovered shard comes from.
type ShardSource uint8

// The sources of a recovered shard, from the best to the worst.
const (
	FromComplete ShardSource = iota + 1 // a verified copy
	FromCorrupt                         // a corrupt copy, which is not served before "node accept-loss"
	FromNothing                         // the shard begins empty
)

// Winner is the node that leads a recovered shard. The other replica is then repaired to match it.
type Winner struct {
	Node   int // NoNode if no store has a copy
	Source ShardSource
}

// PickWinner decides which replica of shard s a recovered cluster continues with. stores is indexed by node, with a
// zero value for a node that has none. The winner is the complete copy with the later position. At the same position,
// the copy with more users wins, since the smaller copy may come from an incomplete snapshot. If they are still tied,
// the first node of the pair wins.
//
// An empty copy is ambiguous: the shard may have no writes, or the copy may not have been rebuilt yet. It counts as
// complete if it was in sync, or if the other member's copy is empty too.
func PickWinner(l Layout, s int, stores []ColdStore) Winner {
	first, second := Pair(l, s)
	return pickAmong([]int{first, second}, s, stores)
}

// PickMovedWinner is like PickWinner, for a cluster whose nodes have changed. It considers every store, because the
// directories may have been copied at different moments of a move. Ties go to the nodes in pair, the result of
// LastPair.
//
// A learner's copy may be incomplete. It wins only if its position is later than that of a complete copy, which shows
// that it is complete too.
func PickMovedWinner(pair [2]int, s int, stores []ColdStore) Winner {
	nodes := pair[:]
	for node := range stores {
		if !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}

	best := pickAmong(nodes, s, stores)
	for _, node := range nodes {
		r := stores[node].Replicas[s]
		intactLearner := r.Learner && r.Defect == ""
		if best.Source != FromComplete || !intactLearner {
			continue
		}

		if ComparePositions(r.At, stores[best.Node].Replicas[s].At) > 0 {
			best.Node = node
		}
	}

	return best
}

// pickAmong returns the best copy of shard s that is not a learner's. nodes is in order of preference, and begins with
// the shard's pair.
func pickAmong(nodes []int, s int, stores []ColdStore) Winner {
	neverWritten := hasEmptyReplica(stores[nodes[0]], s) && hasEmptyReplica(stores[nodes[1]], s)

	best := Winner{Node: NoNode, Source: FromNothing}
	var winning ColdReplica
	for _, node := range nodes {
		r, held := stores[node].Replicas[s]
		if !held || r.Learner {
			continue
		}

		source := FromNothing
		switch {
		case r.Defect != "":
			source = FromCorrupt
		case r.At.LSN > 0, r.InSync, neverWritten:
			source = FromComplete
		}

		bySource := cmp.Compare(best.Source, source) // the lower source is the better one
		byPosition := ComparePositions(r.At, winning.At)
		byUsers := cmp.Compare(r.Users, winning.Users)
		if best.Node == NoNode || cmp.Or(bySource, byPosition, byUsers) > 0 {
			best = Winner{Node: node, Source: source}
			winning = r
		}
	}

	return best
}

// hasEmptyReplica reports whether a store was a member, and has an intact replica of shard s without any write.
func hasEmptyReplica(store ColdStore, s int) bool {
	r, held := store.Replicas[s]
	isReplica := held && store.Joined && !r.Learner

	return isReplica && r.Defect == "" && r.At.LSN == 0
}

// NeedsSuffix reports whether a recovery of shard s may lose acknowledged writes if it cannot append a witness's suffix
// that reaches beyond the winning copy. v is the last view that the witness's store knows, or zero if it knows none.
// stores is indexed by node.
//
// A suffix only stands in for a replica, so it is not needed in two cases. Its extra writes were then made after the
// replicas' directories were copied, or were never acknowledged:
//
//   - The backup has been in sync again since the witness was named. The witness was about to delete the suffix.
//   - Both replicas have a complete copy. One of them led, and a leader has every acknowledged write.
func NeedsSuffix(s int, suffix *Suffix, v View, stores []ColdStore) bool {
	if v.Epoch == 0 {
		return true
	}
	if v.InSync && v.Epoch > suffix.Named {
		return false
	}

	isIncomplete := func(node int) bool {
		if node >= len(stores) {
			return true
		}
		r := stores[node].Replicas[s]
		unfilled := r.At.LSN == 0 && !r.InSync
		return r.Defect != "" || r.Learner || unfilled
	}

	return isIncomplete(v.Leader) || isIncomplete(v.Backup)
}
