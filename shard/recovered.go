package shard

import (
	"fmt"
	"slices"
)

// After "node recover" has picked the winners, the functions here give the cluster its new state.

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
	hasLeavingNode := SlotWith(t.Slots, SlotLeaving) != NoNode
	if t.Operation.Kind == NoOperation && (moves > 0 || hasLeavingNode) {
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
