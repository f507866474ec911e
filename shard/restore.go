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

// ShardSource says where the data of a recovered shard comes from.
type ShardSource uint8

// The sources of a recovered shard.
const (
	FromComplete ShardSource = iota + 1 // a verified copy
	FromCorrupt                         // a corrupt copy, which is not served before "node accept-loss"
	FromNothing                         // the shard begins empty
)

// Winner is the node that leads a recovered shard. The other replica is then repaired to match it.
type Winner struct {
	Node   int // -1 if no store has a copy
	Source ShardSource
}

// ComparePositions orders two positions in a shard's history. It compares epochs before LSNs. The leader of a later
// epoch had every acknowledged write of earlier epochs, so a write that only the earlier log has was never
// acknowledged.
func ComparePositions(a, b Position) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.LSN, b.LSN))
}

// ChooseStores returns, for each node, the index of the store that the node continues with, or -1 if it has none. A
// node has several stores if it has set an old one aside at start-up. On a tie, the first store wins. It returns
// ErrRestore if any choice would lose data, because two stores of one node each have the only newest copy of some
// shard.
func ChooseStores(l Layout, stores []ColdStore) ([]int, error) {
	holders := make([][]int, l.Shards)
	for s := range holders {
		holders[s] = newestHolders(stores, s)
	}

	// Score each store by three counts, in order of importance: (1) the shards whose newest copy is in this store and
	// on no other node, (2) all shards whose newest copy is in this store, (3) the writes in its intact copies.
	scores := make([][3]uint64, len(stores))
	for i, store := range stores {
		for _, r := range store.Replicas {
			if r.Defect == "" {
				scores[i][2] += r.At.LSN
			}
		}
	}
	for _, newest := range holders {
		for _, i := range newest {
			elsewhere := slices.ContainsFunc(newest, func(j int) bool { return stores[j].Node != stores[i].Node })
			if !elsewhere {
				scores[i][0]++
			}
			scores[i][1]++
		}
	}

	chosen := slices.Repeat([]int{-1}, l.Nodes)
	for i, store := range stores {
		if best := chosen[store.Node]; best < 0 || slices.Compare(scores[i][:], scores[best][:]) > 0 {
			chosen[store.Node] = i
		}
	}

	for s, newest := range holders {
		if len(newest) > 0 && !slices.ContainsFunc(newest, func(i int) bool { return slices.Contains(chosen, i) }) {
			skipped := stores[newest[0]]
			return nil, fmt.Errorf("%w: %s has the newest copy of shard %d, and %s, another store of the same node, "+
				"has the newest copies of other shards; move the set-aside store that you do not want out of the "+
				"data directory", ErrRestore, skipped.Name, s, stores[chosen[skipped.Node]].Name)
		}
	}

	return chosen, nil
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
		if best.Source == FromComplete && r.Learner && r.Defect == "" &&
			ComparePositions(r.At, stores[best.Node].Replicas[s].At) > 0 {
			best.Node = node
		}
	}

	return best
}

// pickAmong returns the best copy of shard s that is not a learner's. nodes is in order of preference, and begins with
// the shard's pair.
func pickAmong(nodes []int, s int, stores []ColdStore) Winner {
	bothEmpty := true
	for _, node := range nodes[:2] {
		r, held := stores[node].Replicas[s]
		bothEmpty = bothEmpty && held && stores[node].Joined && r.Defect == "" && r.At.LSN == 0 && !r.Learner
	}

	best := Winner{Node: -1, Source: FromNothing}
	var bestCopy ColdReplica
	for _, node := range nodes {
		r, held := stores[node].Replicas[s]
		if !held || r.Learner {
			continue
		}

		source := FromNothing
		if r.Defect != "" {
			source = FromCorrupt
		} else if r.At.LSN > 0 || r.InSync || bothEmpty {
			source = FromComplete
		}

		order := cmp.Or(cmp.Compare(best.Source, source), ComparePositions(r.At, bestCopy.At),
			cmp.Compare(r.Users, bestCopy.Users))
		if best.Node < 0 || order > 0 {
			best = Winner{Node: node, Source: source}
			bestCopy = r
		}
	}

	return best
}

// NeedsSuffix reports whether a recovery of shard s may lose acknowledged writes if it cannot append a witness's suffix
// that reaches beyond the winning copy. v is the last view that the witness's store knows, or zero if it knows none.
// stores is indexed by node.
//
// A suffix only stands in for a replica, so it is not needed in two cases. Its extra writes were then made after the
// replicas' directories were copied, or were never acknowledged:
//
//   - The backup has been in sync again since the naming. The witness was about to delete the suffix.
//   - Both replicas have a complete copy. One of them led, and a leader has every acknowledged write.
func NeedsSuffix(s int, suffix *Suffix, v View, stores []ColdStore) bool {
	if v.Epoch == 0 {
		return true
	}
	if v.InSync && v.Epoch > suffix.Named {
		return false
	}

	return slices.ContainsFunc([]int{v.Leader, v.Backup}, func(node int) bool {
		if node >= len(stores) {
			return true
		}
		r := stores[node].Replicas[s]
		unfilled := r.At.LSN == 0 && !r.InSync
		return r.Defect != "" || r.Learner || unfilled
	})
}

// LastPair returns the two nodes of v, the last known view of shard s. The first is the shard's preferred leader or, if
// the shard has to move, the node that keeps its replica.
func LastPair(t *Topology, v View, s int) [2]int {
	first := t.Targets[s][0]
	if m, ok := NextMove(t, v, s); ok {
		first = PeerIn(v, m.From)
	}

	return [2]int{first, PeerIn(v, first)}
}

// RecoveredPair returns the leader and the backup of a recovered shard, given its pair before the recovery. A winner
// from outside the pair takes the place of the second node.
func RecoveredPair(pair [2]int, winner Winner) [2]int {
	if winner.Node == NoNode || winner.Node == pair[0] {
		return pair
	}

	return [2]int{winner.Node, pair[0]}
}

// RecoveredTopology returns the topology of a recovered cluster, given the last known one and the recovered views. If
// some shard is not on its target pair, or a node has to leave, the result has a running operation that fixes that.
//
// The topology's revision is set to the epoch of the recovery, which exceeds any earlier revision (see RecoveryEpoch).
// A gateway may know a roster that is newer than the one in the restored copies, and must still adopt this one.
func RecoveredTopology(t Topology, views []View, epoch uint64) Topology {
	t.Revision = epoch
	t.Learners = slices.Repeat([]int{NoNode}, len(views))

	moves := len(Moves(&t, views))
	if t.Operation.Kind == NoOperation && (moves > 0 || SlotWith(t.Slots, SlotLeaving) != NoNode) {
		t.Operation = Operation{Kind: Rebalance, FormerRing: t.Ring, FormerTargets: t.Targets}
	}
	t.Operation.Replicas = max(t.Operation.Replicas, moves)

	return t
}

// earliestRecovery is 2025-01-01 in ms since 1970. A clock that shows an earlier time is assumed not to be set.
const earliestRecovery = 1_735_689_600_000

// FollowsRecovery reports whether an epoch is so high that its cluster must have been recovered at some time.
func FollowsRecovery(epoch uint64) bool { return epoch >= earliestRecovery }

// RecoveryEpoch returns the epoch in which a recovered cluster continues, given the highest epoch that its stores know
// and the wall time in ms since 1970.
//
// The result must be above every epoch that was ever used, or an entity tag could be issued again for other content.
// The restored copies do not show which epochs were used: the cluster kept running after they were taken, and may have
// been recovered from them before. But each view change takes a synced Raft commit, so epochs grow by less than one per
// ms. The wall time in ms is therefore above every epoch used, and becomes the new epoch. RecoveryEpoch returns
// ErrRestore if the clock is not set.
func RecoveryEpoch(highest uint64, now int64) (uint64, error) {
	if now < earliestRecovery {
		return 0, fmt.Errorf("%w: the system clock shows a time before 2025, and the new epochs are taken from it: "+
			"set the clock", ErrRestore)
	}

	// If highest is not below the current time, an earlier recovery took its epoch from a clock that was ahead. The sum
	// of highest and now exceeds highest, and still grows each time that the same copies are recovered.
	if uint64(now) <= highest {
		return highest + uint64(now), nil
	}

	return uint64(now), nil
}

// lsnJump is the minimum by which an accepted loss advances a shard's LSN.
const lsnJump = 1 << 20

// AcceptedPosition returns where the log of a corrupt replica on the given node ends after "node accept-loss". last is
// its last known write. After the jump the other replica's log cannot match this one, so that replica gets a snapshot.
// The jump differs by node: if both nodes of a pair accept the loss, their replicas may hold different users, and must
// not end up at the same position.
func AcceptedPosition(last Position, node int) Position {
	return Position{Epoch: max(last.Epoch, 1), LSN: last.LSN + lsnJump*uint64(max(node, 0)+1)}
}

// IsSalvaged reports whether a log that ends at the LSN last has had no write since "node accept-loss".
func IsSalvaged(history []Position, last uint64) bool {
	return len(history) == 1 && history[0].LSN == last && last >= lsnJump
}
