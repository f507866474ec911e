package views

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"tandem/shard"
)

// CheckStep asserts the invariants that are stated at the fields of Service and State, and returns the first violation.
// before is a shallow copy of the service that went into Step, and after is the service that Step returned. Only the
// scalar fields of before and its immutable State are read.
//
// The simulator calls it after every step. A node does not.
func CheckStep(before, after *Service) error {
	// The other checks index the state's slices.
	if err := checkShape(&after.State, after.Layout); err != nil {
		return err
	}

	return cmp.Or(checkStateChange(&before.State, &after.State), checkService(before, after))
}

// checkShape asserts that a cluster state fits the cluster's layout.
func checkShape(state *State, l shard.Layout) error {
	if state.Index == 0 { // the store has not joined yet
		return nil
	}

	if len(state.Views) != l.Shards || len(state.Members) != l.Nodes || len(state.Starts) != l.Nodes ||
		len(state.Speaks) != l.Nodes {
		return fmt.Errorf("the state has %d views, %d members, %d starts and %d versions for %d shards on %d nodes",
			len(state.Views), len(state.Members), len(state.Starts), len(state.Speaks), l.Shards, l.Nodes)
	}

	for s, v := range state.Views {
		first, second := shard.Pair(l, s)
		inPair := v.Leader == first && v.Backup == second || v.Leader == second && v.Backup == first
		if !inPair {
			return fmt.Errorf("shard %d: view %+v does not pair nodes %d and %d", s, v, first, second)
		}
	}

	for node, id := range state.Members {
		if shard.NodeOf(id) != node {
			return fmt.Errorf("member %x of node %d belongs to node %d", id, node, shard.NodeOf(id))
		}
		if slices.Contains(state.Replaced, id) {
			return fmt.Errorf("R13: replaced store %x is a member", id)
		}
	}

	return nil
}

// checkStateChange asserts that a cluster state only moves forward. One step may apply many entries, or a snapshot.
func checkStateChange(old, state *State) error {
	if old.Index == 0 {
		return nil
	}

	switch {
	case state.Index < old.Index:
		return fmt.Errorf("the state's index went back from %d to %d", old.Index, state.Index)
	case state.Index == old.Index && !sameContent(old, state):
		return fmt.Errorf("the state changed at index %d", state.Index)
	case state.Version < old.Version:
		return fmt.Errorf("R22: the version went back from %d to %d", old.Version, state.Version)
	case state.Incarnation != old.Incarnation:
		return fmt.Errorf("R14: the incarnation changed from %x to %x", old.Incarnation, state.Incarnation)
	case len(state.Replaced) < len(old.Replaced) || !slices.Equal(state.Replaced[:len(old.Replaced)], old.Replaced):
		return fmt.Errorf("R13: the replaced stores changed from %x to %x", old.Replaced, state.Replaced)
	}

	for node, id := range old.Members {
		stays := state.Members[node] == id
		if !stays && !slices.Contains(state.Replaced, id) {
			return fmt.Errorf("R13: member %x left without being recorded as replaced", id)
		}
		if stays && state.Starts[node].Number < old.Starts[node].Number {
			return fmt.Errorf("R23: the start of member %x went back from %d to %d",
				id, old.Starts[node].Number, state.Starts[node].Number)
		}
	}

	for s, was := range old.Views {
		v := state.Views[s]
		if v != was && v.Epoch <= was.Epoch {
			return fmt.Errorf("R6: shard %d: view changed from %+v to %+v without a later epoch", s, was, v)
		}

		leaderReplaced := state.Members[was.Leader] != old.Members[was.Leader]
		if v.Epoch == was.Epoch+1 && v.Leader != was.Leader && !was.InSync && !leaderReplaced {
			return fmt.Errorf("R6: shard %d: the out-of-sync backup became leader in epoch %d", s, v.Epoch)
		}
	}

	return nil
}

// sameContent reports whether two states are equal, apart from their indexes.
func sameContent(a, b *State) bool {
	return a.Version == b.Version && a.Incarnation == b.Incarnation && slices.Equal(a.Views, b.Views) &&
		slices.Equal(a.Members, b.Members) && slices.Equal(a.Starts, b.Starts) && slices.Equal(a.Speaks, b.Speaks) &&
		slices.Equal(a.Replaced, b.Replaced)
}

// checkService asserts the invariants of a node's own part of the service.
func checkService(before, after *Service) error {
	state := &after.State
	startMissing := isMember(state.Members, after.Node, after.Self) &&
		state.Starts[after.Node].Number < after.Mine.Start.Number

	switch {
	case after.Term < before.Term:
		return fmt.Errorf("the Raft term went back from %d to %d", before.Term, after.Term)
	case before.Over && (!after.Over || state.Index != before.State.Index):
		return errors.New("R22: the service continued after it had stopped")
	case after.CatchingUp && !before.CatchingUp:
		return errors.New("R8: the service is catching up again")
	case !after.CatchingUp && startMissing:
		return fmt.Errorf("R8: the service has caught up, but the state does not have start %d", after.Mine.Start.Number)
	case after.CatchingUp && after.published != 0:
		return fmt.Errorf("R8: state %d was published while catching up", after.published)
	case after.published < before.published || after.published > state.Index:
		return fmt.Errorf("state %d was published after state %d, at index %d", after.published, before.published, state.Index)
	case after.saving > len(after.queue):
		return fmt.Errorf("%d writes are being saved, but only %d are queued", after.saving, len(after.queue))
	case after.snapshotIndex < before.snapshotIndex || after.snapshotIndex > after.lastIndex:
		return fmt.Errorf("the snapshot moved from index %d to %d, and the log ends at %d",
			before.snapshotIndex, after.snapshotIndex, after.lastIndex)
	}

	return nil
}
