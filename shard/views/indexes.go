package views

import (
	"fmt"
	"math/bits"
	"slices"

	"tandem/shard"
	"tandem/shard/index"
)

// EnabledIndexes returns the indexes of both kinds that a cluster has.
func EnabledIndexes(state *State) index.Enabled {
	return index.Enable(state.Indexes, state.IndexedFields)
}

// HasIndex reports whether a cluster has the index with a valid name.
func HasIndex(state *State, name string) bool {
	if i := slices.Index(shard.IndexNames[:], name); i >= 0 {
		return shard.HasIndex(state.Indexes, shard.Index(i))
	}

	return slices.Contains(state.IndexedFields[:], name)
}

// IndexEntry returns the Raft log entry that enables or disables one index. It is a compare-and-set: it applies only if
// State.IndexRevision still equals revision, so a late copy cannot undo a later change.
func IndexEntry(revision uint64, i shard.Index, enable bool) []byte {
	return packNumbers(entryNumbers(EntryIndex, revision, uint64(i), numberOf(enable)))
}

// FieldIndexEntry is like IndexEntry, for the field index with a valid name.
func FieldIndexEntry(revision uint64, name string, enable bool) []byte {
	numbers := entryNumbers(EntryFieldIndex, revision, numberOf(enable))

	return packNumbers(appendText(numbers, name))
}

// applyIndex applies an IndexEntry. It raises the revision even if the index is already in the requested state, so that
// a delayed entry with the opposite request has no effect.
func applyIndex(state State, numbers []uint64) (State, error) {
	r := &reader{rest: numbers}
	revision, i := next(r), next(r)
	enable := next(r)
	if !isExact(r) || i >= uint64(shard.NumIndexes) || enable > 1 {
		return state, fmt.Errorf("%w: the Raft entry that changes an index is %v, expected a revision, an index below %d, "+
			"and 0 or 1", ErrState, numbers, shard.NumIndexes)
	}
	if revision != state.IndexRevision {
		return state, nil
	}

	state.IndexRevision++
	if enable == 1 {
		state.Indexes |= shard.IndexBit(shard.Index(i))
	} else {
		state.Indexes &^= shard.IndexBit(shard.Index(i))
	}

	return state, nil
}

// applyFieldIndex is like applyIndex. Without a free slot, it only raises the revision.
func applyFieldIndex(state State, numbers []uint64) (State, error) {
	r := &reader{rest: numbers}
	revision, enable := next(r), next(r)
	name := textOf(r.rest)
	if name == "" || enable > 1 {
		return state, fmt.Errorf("%w: the Raft entry that changes a field's index is %v, expected a revision, 0 or 1, "+
			"and a name", ErrState, numbers)
	}
	if revision != state.IndexRevision {
		return state, nil
	}

	state.IndexRevision++
	if enable == 1 {
		state.IndexedFields, _ = index.WithField(state.IndexedFields, name)
	} else if slot := slices.Index(state.IndexedFields[:], name); slot >= 0 {
		state.IndexedFields[slot] = ""
	}

	return state, nil
}

// PendingIndexes returns those of a new cluster's first indexes that have yet to be enabled.
func PendingIndexes(state *State, first shard.IndexSet) shard.IndexSet {
	if hasDroppedIndex(state) {
		return 0
	}

	return first &^ state.Indexes
}

// hasDroppedIndex reports whether an operator may have dropped one of the first indexes, which must not come back.
// IndexRevision counts all changes, so after a drop it never again equals the number of enabled indexes.
func hasDroppedIndex(state *State) bool {
	enabled := uint64(bits.OnesCount8(uint8(state.Indexes)))
	for _, name := range state.IndexedFields {
		enabled += numberOf(name != "")
	}

	return state.IndexRevision != enabled
}

// enableFirstIndexes makes a founder propose Service.FirstIndexes and then Service.FirstFields, one at a time. If a
// proposal is lost, a later call repeats it.
func enableFirstIndexes(c Service, now int64) Service {
	state := &c.State
	mayPropose := now >= c.nextIndexProposal && !c.Unhealthy && !c.CatchingUp
	if !mayPropose || hasDroppedIndex(state) {
		return c
	}

	missing := c.FirstIndexes &^ state.Indexes
	field := slices.IndexFunc(c.FirstFields, func(name string) bool { return !HasIndex(state, name) })

	switch {
	case missing != 0 && state.Version >= shard.IndexesSince:
		lowest := shard.Index(bits.TrailingZeros8(uint8(missing)))
		_ = c.Raft.Propose(IndexEntry(state.IndexRevision, lowest, true))
	case field >= 0 && state.Version >= shard.FieldIndexesSince:
		_ = c.Raft.Propose(FieldIndexEntry(state.IndexRevision, c.FirstFields[field], true))
	default:
		return c
	}
	c.nextIndexProposal = now + plannerEvery

	return c
}
