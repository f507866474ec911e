package views

import (
	"fmt"
	"slices"
	"testing"

	"tandem/shard"
)

// This file has the states that the tests share, and the ways to change and compare them.

var (
	threeByThree = shard.Layout{Nodes: 3, Shards: 3}
	threeBySix   = shard.Layout{Nodes: 3, Shards: 6}
)

const bothIndexes = shard.IndexSet(1<<shard.NumIndexes - 1)

func threeMembers() []uint64 { return []uint64{memberID(0, 1), memberID(1, 2), memberID(2, 3)} }

// someState returns a state for threeBySix. Some of its numbers are huge, so that they need the longest encoding.
func someState() State {
	state := State{
		Index:       7,
		Version:     InitialVersion,
		Incarnation: shard.Incarnation([]uint64{1, 2, 3}, nil),
		Views:       make([]shard.View, threeBySix.Shards),
		Members:     []uint64{1<<63 | 1, 2, 3},
		Starts:      []Start{{Number: 5, Nonce: 1 << 60}, {}, {Number: 1, Nonce: 2}},
		Speaks:      []uint64{3, 0, 4},
		Replaced:    []uint64{9, 8},
	}
	state.Views[5] = shard.View{Epoch: 1 << 60, Leader: 2, Backup: 1, InSync: true}

	return state
}

// resizedState returns a state in which node 3 is replacing node 0. Shard 2 has a learner, shard 0 must change its
// leader before it can move, and slot 4 is empty.
func resizedState() State {
	return State{
		Index: 40, Version: 4, Incarnation: [16]byte{1, 2, 3},
		Views: []shard.View{
			{Epoch: 4, Leader: 0, Backup: 1, InSync: true},
			{Epoch: 1, Leader: 1, Backup: 2, InSync: true},
			{Epoch: 9, Leader: 2, Backup: 0, InSync: true},
		},
		Members: []uint64{memberID(0, 1), memberID(1, 2), memberID(2, 3), memberID(3, 4), 0},
		Starts: []Start{
			{Number: 5, Nonce: 50}, {Number: 1, Nonce: 10}, {Number: 2, Nonce: 20}, {Number: 1, Nonce: 30}, {},
		},
		Speaks:   []uint64{4, 4, 4, 4, 0},
		Replaced: []uint64{memberID(4, 5)},
		Topology: shard.Topology{
			Roster: shard.Roster{Revision: 12, Slots: []shard.Slot{
				{Name: "a", Address: "a:7000", Status: shard.SlotLeaving},
				{Name: "b", Address: "b:7000", Status: shard.SlotActive},
				{Name: "c", Address: "[::1]:7", Status: shard.SlotActive},
				{Name: "d", Address: "dé:7000", Status: shard.SlotJoining}, {}}},
			Ring:     []int{3, 1, 2},
			Targets:  [][2]int{{3, 1}, {1, 2}, {2, 3}},
			Learners: []int{shard.NoNode, shard.NoNode, 3},
			Operation: shard.Operation{Kind: shard.ReplaceNode, Replicas: 2, FormerRing: []int{0, 1, 2},
				FormerTargets: [][2]int{{0, 1}, {1, 2}, {2, 0}}},
		},
	}
}

// withWitness returns the state with a witness for shard 1.
func withWitness(state State) State {
	state.Views = slices.Clone(state.Views)
	state.Views[1] = shard.View{Epoch: 9, Leader: 1, Backup: 0, Witness: shard.Witness{Node: 2, Named: 7}}
	return state
}

func withIndexes(state State) State {
	state.Indexes = shard.IndexBit(shard.GroupIndex)
	state.IndexRevision = 7
	return state
}

func withConstraints(state State) State {
	state.Constraints = shard.Constraints{Revision: 9, List: []shard.Constraint{
		{Field: "attributes.näme", State: shard.Checking, Since: 8, AfterLoss: true, Waiting: []int{0, 5}},
		{Field: "email", State: shard.Verified, Since: 2}}}
	return state
}

// after returns the state after some entries, which must be readable.
func after(t *testing.T, state State, entries ...[]byte) State {
	t.Helper()
	for _, entry := range entries {
		var err error
		if state, err = nextState(EntryRules, state, entry); err != nil {
			t.Fatal(err)
		}
	}

	return state
}

// wantState compares two states. An empty slice equals nil.
func wantState(t *testing.T, what string, got, want State) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s: got\n%+v, want\n%+v", what, got, want)
	}
}
