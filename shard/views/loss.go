package views

import (
	"fmt"
	"slices"

	"tandem/shard"
)

// LossEntry returns the Raft log entry with which an operator lets the copy on the node keep lead shard s, although it
// may lack acknowledged writes (rule R75). It applies only in the epoch in which the copies were compared.
func LossEntry(s int, epoch uint64, keep int) []byte {
	return packNumbers(entryNumbers(EntryLoss, uint64(s), epoch, uint64(keep)))
}

// MayHaveFormerCopies reports whether a node without a role in a shard may have a copy of it. One that was away when
// its replica moved keeps it, also after the operation has finished (rule R75).
func MayHaveFormerCopies(state *State) bool { return state.Topology.Revision > 0 }

// applyLoss applies a LossEntry. The chosen node leads the shard in the next epoch, without a backup in sync.
func applyLoss(state State, numbers []uint64) (State, error) {
	r := &reader{rest: numbers}
	s, epoch := next(r), next(r)
	node := next(r)
	if !isExact(r) || s >= uint64(len(state.Views)) || node >= shard.MaxNodes {
		return state, fmt.Errorf("%w: the Raft entry that accepts a loss is %v, expected a shard, an epoch and a node",
			ErrState, numbers)
	}

	before := state.Views
	v, keep := before[s], int(node)
	outside := !shard.HasRole(v, keep) // the chosen copy is a former replica
	hasStore := keep < len(state.Members) && state.Members[keep] != 0
	if v.Epoch != epoch || !hasStore || (outside && state.Topology.Revision == 0) {
		return state, nil
	}

	pair := shard.RecoveredPair([2]int{v.Leader, v.Backup}, shard.Winner{Node: keep})
	state.Views = slices.Clone(before)
	state.Views[s] = shard.View{Epoch: v.Epoch + 1, Leader: pair[0], Backup: pair[1]}
	state.Tenures = withLoss(state.Tenures, int(s), v.Epoch+1)
	state.Constraints = recheck(&state, state.Constraints.Revision)
	state.Topology = clearLearners(state.Topology, before, state.Views)

	if t := &state.Topology; outside { // begin an operation that moves the shard back to its targets
		t.Revision++ // invalidates a proposal to finish the running operation
		if t.Operation.Kind == shard.NoOperation {
			t.Operation = shard.Operation{Kind: shard.Rebalance, Replicas: 1, FormerRing: t.Ring, FormerTargets: t.Targets}
		}
	}

	return state, nil
}
