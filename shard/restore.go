package shard

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// ErrRestore means that no cluster can be recovered from the given stores.
var ErrRestore = errors.New("cannot recover")

// ColdStore is a stopped node's store, as "node recover" found it.
type ColdStore struct {
	Name     string // identifies the store in messages to the operator
	Node     int
	Joined   bool                // the store was a member of the cluster, not a new one waiting to join
	Replicas map[int]ColdReplica // by shard; covers each shard in which the store has a role or any writes
}

// ColdReplica is a store's copy of one shard.
type ColdReplica struct {
	At     Position // position of the copy's last write; zero if the copy is empty, or was still being rebuilt
	Users  uint64
	InSync bool   // in the last view that the store knew, this copy was the leader or the in-sync backup
	Defect string // why the copy failed verification; "" if it passed

	Learner bool // in the store's last view, this copy was a learner, so it may be incomplete
}

// noStore is the result of ChooseStores for a node without a store.
const noStore = -1

// ChooseStores returns, for each node, the index of the store that the node continues with, or -1 if it has none. A
// node has several stores if it has set an old one aside at start-up. On a tie, the first store wins. It returns
// ErrRestore if any choice would lose data, because two stores of one node each have the only newest copy of some
// shard.
func ChooseStores(l Layout, stores []ColdStore) ([]int, error) {
	newest := make([][]int, l.Shards) // by shard: the stores with its newest copy
	for s := range newest {
		newest[s] = newestHolders(stores, s)
	}

	scores := scoreStores(stores, newest)
	chosen := slices.Repeat([]int{noStore}, l.Nodes)
	for i, store := range stores {
		if best := chosen[store.Node]; best == noStore || compareScores(scores[i], scores[best]) > 0 {
			chosen[store.Node] = i
		}
	}

	// Each shard's newest copy must be in one of the chosen stores.
	isChosen := func(i int) bool { return slices.Contains(chosen, i) }
	for s, holding := range newest {
		if len(holding) > 0 && !slices.ContainsFunc(holding, isChosen) {
			skipped := stores[holding[0]]
			return nil, fmt.Errorf("%w: %s has the newest copy of shard %d, and %s, another store of the same node, "+
				"has the newest copies of other shards; move the set-aside store that you do not want out of the "+
				"data directory", ErrRestore, skipped.Name, s, stores[chosen[skipped.Node]].Name)
		}
	}

	return chosen, nil
}

// storeScore says how much a recovery gains from a store. The fields are in order of importance.
type storeScore struct {
	irreplaceable int    // the shards whose newest copy is in this store, and on no other node
	newest        int    // all shards whose newest copy is in this store
	writes        uint64 // the writes in its intact copies
}

func compareScores(a, b storeScore) int {
	return cmp.Or(a.irreplaceable-b.irreplaceable, a.newest-b.newest, cmp.Compare(a.writes, b.writes))
}

// scoreStores returns the score of each store. newest has, by shard, the result of newestHolders.
func scoreStores(stores []ColdStore, newest [][]int) []storeScore {
	scores := make([]storeScore, len(stores))
	for i, store := range stores {
		for _, r := range store.Replicas {
			if r.Defect == "" {
				scores[i].writes += r.At.LSN
			}
		}
	}

	for _, holding := range newest {
		for _, i := range holding {
			scores[i].newest++
			onOtherNode := func(j int) bool { return stores[j].Node != stores[i].Node }
			if !slices.ContainsFunc(holding, onOtherNode) {
				scores[i].irreplaceable++
			}
		}
	}

	return scores
}

// newestHolders returns the indexes of the stores that have the newest complete copy of a shard. An empty copy does not
// count if its store never joined the cluster.
func newestHolders(stores []ColdStore, s int) []int {
	var holders []int
	var newest Position

	for i, store := range stores {
		r, held := store.Replicas[s]
		neverUsed := r.At.LSN == 0 && !store.Joined
		if !held || r.Defect != "" || neverUsed {
			continue
		}

		switch order := ComparePositions(r.At, newest); {
		case order > 0:
			holders = []int{i}
			newest = r.At
		case order == 0:
			holders = append(holders, i)
		}
	}

	return holders
}
