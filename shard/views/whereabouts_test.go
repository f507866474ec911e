package views

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"tandem/internal/capability"
	"tandem/shard"
)

func TestARemovedStoreIsRememberedUntilItIsAccountedFor(t *testing.T) {
	state := someState()
	state.Version = capability.RemovedStores
	state.Members = goldenMembers()
	state.Topology.Slots = []shard.Slot{{}, {}, {Name: "db-2", Address: "old:1"}}
	gone := Whereabouts{Store: shard.StoreOf(state.Members[2]), Name: "db-2", Address: "old:1"}

	change := func(state State, kind raftpb.ConfChangeType, id uint64, address string) State {
		state.Topology.Slots = []shard.Slot{{}, {}, {Name: "db-2", Address: address}}
		state, _ = changeMember(state, &raftpb.ConfChangeSingle{Type: &kind, NodeId: &id})
		return state
	}
	apply := func(state State, w Whereabouts) State {
		state, err := nextState(EntryRules, state, WhereaboutsEntry(w))
		if err != nil {
			t.Fatal(err)
		}
		return state
	}

	newcomer := shard.MemberID(2, [16]byte{77, 77, 77, 77, 77, 77, 77, 77})
	removed, moved := change(state, removeStore, state.Members[2], "old:1"), apply(state, gone)
	leftBehind, _ := replaceMember(moved, newcomer)
	var recovered State
	inherit(&recovered, &removed, 1<<41)
	early := state
	early.Version--

	for name, c := range map[string]struct {
		state      State
		remembered bool
	}{
		"removed":                  {removed, true},
		"recovered":                {recovered, true},
		"joins at another address": {change(removed, makeVoter, newcomer, "new:1"), true},
		"stays behind":             {leftBehind, true},
		"joins at its address":     {change(removed, makeVoter, newcomer, "old:1"), false},
		"moves with its node":      {moved, false},
		"forgotten":                {apply(removed, Whereabouts{Store: gone.Store}), false},
		"before its protocol":      {change(early, removeStore, state.Members[2], "old:1"), false},
	} {
		if got := RemovedStores(&c.state); slices.Equal(got, []Whereabouts{gone}) != c.remembered {
			t.Errorf("%s: got %v; want it remembered: %t", name, got, c.remembered)
		}
	}
}
