package views

import (
	"fmt"
	"math/bits"

	"tandem/shard"

	"go.etcd.io/raft/v3"
)

// IndexEntry returns the Raft log entry that enables or disables one index. It is a compare-and-set: it applies only if
// State.IndexRevision still equals revision, so a late copy cannot undo a later change.
func IndexEntry(revision uint64, i shard.Index, enable bool) []byte {
	enabled := uint64(0)
	if enable {
		enabled = 1
	}

	return packNumbers([]uint64{entryFormat, EntryIndex, revision, uint64(i), enabled})
}

// applyIndex applies an IndexEntry. It raises the revision even if the index is already in the requested state, so that
// a delayed entry with the opposite request has no effect.
func applyIndex(state State, numbers []uint64) (State, error) {
	if len(numbers) != 3 || numbers[1] >= uint64(shard.NumIndexes) || numbers[2] > 1 {
		return state, fmt.Errorf("%w: the Raft entry that changes an index is %v, expected a revision, an index below %d, and 0 or 1",
			ErrState, numbers, shard.NumIndexes)
	}
	if numbers[0] != state.IndexRevision {
		return state, nil
	}

	state.IndexRevision++
	state.Indexes &^= 1 << numbers[1]
	state.Indexes |= shard.IndexSet(numbers[2] << numbers[1])

	return state, nil
}

// enableFirstIndexes makes the Raft leader propose the indexes in Service.FirstIndexes, one at a time. It must not
// bring back an index that an operator has dropped. So it acts only while IndexRevision, which counts all changes,
// equals the number of enabled indexes. After a drop that is never true again.
func enableFirstIndexes(c Service, now int64) Service {
	state := &c.State
	missing := c.FirstIndexes &^ state.Indexes
	onlyEnabled := state.IndexRevision == uint64(bits.OnesCount8(uint8(state.Indexes)))
	if missing == 0 || !onlyEnabled || state.Version < shard.IndexesSince || now < c.nextIndexProposal ||
		c.Unhealthy || c.Raft.BasicStatus().RaftState != raft.StateLeader {
		return c
	}

	c.nextIndexProposal = now + plannerEvery
	next := uint64(bits.TrailingZeros8(uint8(missing)))
	// If the proposal is lost, a later call repeats it.
	_ = c.Raft.Propose(packNumbers(entryNumbers(EntryIndex, state.IndexRevision, next, 1)))

	return c
}
