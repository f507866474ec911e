package views

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"tandem/internal/capability"
	"tandem/shard"
)

// CheckStep checks the invariants that are documented at the fields of Service and State, and returns the first
// violation. before is a shallow copy of the service that went into Step, and after is the service that Step returned.
// Only the scalar fields of before and its immutable State are read. An error names the rule of docs/internals/rules.md
// that was violated, if there is one.
//
// Only the simulator calls CheckStep, after every step. Production nodes do not.
// accepted lists the shards and epochs for which an operator has proposed a LossEntry.
func CheckStep(before, after *Service, accepted ...shard.Proposal) error {
	// Check the lengths of the state's slices first, because the other checks index them.
	if err := checkShape(&after.State, after.Layout); err != nil {
		return err
	}

	old, state := &before.State, &after.State
	err := cmp.Or(checkViews(state, after.Layout), checkMembers(state))
	if old.Index > 0 { // one step may apply many entries, or a snapshot
		err = cmp.Or(err, checkStateChange(old, state))
		if err == nil {
			err = cmp.Or(checkMemberChanges(old, state), checkViewChanges(old, state, accepted))
		}
	}

	return cmp.Or(err, checkService(before, after))
}

// checkShape checks that a cluster state fits the cluster's layout.
func checkShape(state *State, l shard.Layout) error {
	if state.Index == 0 { // the store has not joined the cluster yet, so its state is empty
		return nil
	}

	if t := &state.Topology; t.Revision > 0 {
		l.Nodes = len(t.Slots)
	}

	nodesFit := len(state.Members) == l.Nodes && len(state.Starts) == l.Nodes && len(state.Speaks) == l.Nodes
	if len(state.Views) != l.Shards || !nodesFit {
		return fmt.Errorf("the cluster state has %d views, %d members, %d starts and %d versions, but needs a view for each of %d shards and the rest for each of %d nodes",
			len(state.Views), len(state.Members), len(state.Starts), len(state.Speaks), l.Shards, l.Nodes)
	}

	return nil
}

// checkViews checks that each shard's roles are on distinct members.
func checkViews(state *State, l shard.Layout) error {
	t := &state.Topology
	for s, v := range state.Views {
		first, second := shard.Pair(l, s)
		inPair := shard.HasRole(v, first) && shard.HasRole(v, second)
		learner := shard.LearnerOf(t, s)
		mayMove := v.InSync || (state.Version >= capability.UrgentLearners && mayLearn(state, v, learner))
		isThirdMember := func(node int) bool { return !shard.HasRole(v, node) && state.Members[node] != 0 }

		switch {
		case v.Leader == v.Backup || state.Members[v.Leader] == 0 || state.Members[v.Backup] == 0:
			return fmt.Errorf("shard %d has view %+v, but needs two nodes that have members", s, v)
		case learner != shard.NoNode && (!mayMove || !isThirdMember(learner)):
			return fmt.Errorf("R39: shard %d has view %+v and learner %d, but a learner must be a third member, and the backup in sync", s, v, learner)
		case shard.Witnessed(v) && (v.InSync || !isThirdMember(v.Witness.Node)):
			return fmt.Errorf("R42: shard %d has view %+v, but a witness must be a third member, and the backup out of sync", s, v)
		case !inPair && t.Revision == 0:
			return fmt.Errorf("shard %d has view %+v, but its leader and backup must be nodes %d and %d", s, v, first, second)
		}
	}

	return nil
}

// checkMembers checks that each member fits its node.
func checkMembers(state *State) error {
	t := &state.Topology
	for node, id := range state.Members {
		if id != 0 && t.Revision > 0 && t.Slots[node].Status == shard.SlotEmpty {
			return fmt.Errorf("node %d has member %x, but its slot is empty", node, id)
		}
		if id != 0 && shard.NodeOf(id) != node {
			return fmt.Errorf("member id %x is listed for node %d, but belongs to node %d", id, node, shard.NodeOf(id))
		}
		if slices.Contains(state.Replaced, id) {
			return fmt.Errorf("R13: store %x is listed both as a member and as replaced", id)
		}
	}

	return nil
}

// checkStateChange checks that the counters and lists of a cluster state only move forward.
func checkStateChange(old, state *State) error {
	switch {
	case state.Index < old.Index:
		return fmt.Errorf("the Raft index of the cluster state decreased from %d to %d", old.Index, state.Index)
	case state.Index == old.Index && !sameContent(old, state):
		return fmt.Errorf("the cluster state changed although its Raft index stayed at %d", state.Index)
	case state.Version < old.Version:
		return fmt.Errorf("R22: the cluster's protocol version decreased from %d to %d", old.Version, state.Version)
	case state.Incarnation != old.Incarnation:
		return fmt.Errorf("R14: the cluster's incarnation changed from %x to %x, but must never change", old.Incarnation, state.Incarnation)
	case state.IndexRevision < old.IndexRevision,
		state.IndexRevision == old.IndexRevision && !sameIndexes(state, old):
		return fmt.Errorf("the indexes changed from %v at revision %d to %v at revision %d, but need a higher revision",
			EnabledIndexes(old), old.IndexRevision, EnabledIndexes(state), state.IndexRevision)
	case state.Constraints.Revision < old.Constraints.Revision:
		return fmt.Errorf("R70: the revision of the constraints decreased from %d to %d", old.Constraints.Revision,
			state.Constraints.Revision)
	case len(state.Replaced) < len(old.Replaced) || !slices.Equal(state.Replaced[:len(old.Replaced)], old.Replaced):
		return fmt.Errorf("R13: the list of replaced stores changed from %x to %x, but may only be appended to", old.Replaced, state.Replaced)
	}

	return nil
}

func checkMemberChanges(old, state *State) error {
	for node, id := range old.Members {
		stays := state.Members[node] == id
		if id != 0 && !stays && !slices.Contains(state.Replaced, id) {
			return fmt.Errorf("R13: member %x left without being recorded as replaced", id)
		}
		if stays && state.Starts[node].Number < old.Starts[node].Number {
			return fmt.Errorf("R23: the start number of member %x decreased from %d to %d",
				id, old.Starts[node].Number, state.Starts[node].Number)
		}
	}

	return nil
}

func checkViewChanges(old, state *State, accepted []shard.Proposal) error {
	for s, was := range old.Views {
		v := state.Views[s]
		if v != was && v.Epoch <= was.Epoch {
			return fmt.Errorf("R6: shard %d: the view changed from %+v to %+v, but a new view must have a higher epoch", s, was, v)
		}

		if learner := shard.LearnerOf(&old.Topology, s); learner != shard.NoNode && v.Epoch == was.Epoch &&
			learner != shard.LearnerOf(&state.Topology, s) {
			return fmt.Errorf("R34: shard %d lost its learner within epoch %d", s, v.Epoch)
		}

		leaderReplaced := state.Members[was.Leader] != old.Members[was.Leader]
		isLoss := slices.Contains(accepted, shard.Proposal{Shard: s, Epoch: was.Epoch})
		keepsWitness := shard.Witnessed(v) && v.Witness == was.Witness
		mayLead := was.InSync || keepsWitness || leaderReplaced || isLoss
		if v.Epoch == was.Epoch+1 && v.Leader != was.Leader && !mayLead {
			return fmt.Errorf("R6: shard %d: the out-of-sync backup became leader in epoch %d", s, v.Epoch)
		}
	}

	return nil
}

// sameContent reports whether two states are equal, apart from their Raft index.
func sameContent(a, b *State) bool {
	return a.Version == b.Version && a.Incarnation == b.Incarnation && slices.Equal(a.Views, b.Views) &&
		slices.Equal(a.Members, b.Members) && slices.Equal(a.Starts, b.Starts) && slices.Equal(a.Speaks, b.Speaks) &&
		slices.Equal(a.Replaced, b.Replaced) && a.Topology.Revision == b.Topology.Revision &&
		a.IndexRevision == b.IndexRevision && a.Constraints.Revision == b.Constraints.Revision &&
		a.Private.Revision == b.Private.Revision && a.Auth == b.Auth && slices.Equal(a.Whereabouts, b.Whereabouts) &&
		slices.Equal(a.Topology.Zones, b.Topology.Zones)
}

// checkService checks the invariants of the fields of Service that are local to one node.
func checkService(before, after *Service) error {
	state := &after.State
	startMissing := isMember(state.Members, after.Node, after.Self) &&
		state.Starts[after.Node].Number < after.Mine.Start.Number

	switch {
	case after.Term < before.Term:
		return fmt.Errorf("the Raft term decreased from %d to %d", before.Term, after.Term)
	case before.Stopped && (!after.Stopped || state.Index != before.State.Index):
		return errors.New("R22: the view service resumed or changed its state after it had stopped")
	case after.CatchingUp && !before.CatchingUp:
		return errors.New("R8: CatchingUp was set again after the view service had caught up")
	case !after.CatchingUp && startMissing:
		return fmt.Errorf("R8: the view service has finished catching up, but the cluster state does not record this process's start, number %d", after.Mine.Start.Number)
	case after.CatchingUp && after.published != 0:
		return fmt.Errorf("R8: the cluster state at Raft index %d was published while the view service was still catching up", after.published)
	case after.published < before.published || after.published > state.Index:
		return fmt.Errorf("the published Raft index is %d, but must be between the previous one, %d, and that of the cluster state, %d", after.published, before.published, state.Index)
	case after.saving > len(after.queue):
		return fmt.Errorf("the Save in flight covers %d queued Raft writes, but the queue holds only %d", after.saving, len(after.queue))
	case after.snapshotIndex < before.snapshotIndex || after.snapshotIndex > after.lastIndex:
		return fmt.Errorf("the snapshot index changed from %d to %d, but must neither decrease nor exceed the last log index, %d",
			before.snapshotIndex, after.snapshotIndex, after.lastIndex)
	}

	return nil
}

func sameIndexes(a, b *State) bool {
	return a.Indexes == b.Indexes && a.IndexedFields == b.IndexedFields
}
