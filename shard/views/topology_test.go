package views

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"

	"tandem/shard"
)

func TestMalformedTopologiesAreRejected(t *testing.T) {
	const shardFields = 5 // the target, the former target and the learner

	state := resizedState()
	whole := appendTopology(nil, &state.Topology)
	slots := uint64(len(state.Topology.Slots))
	with := func(at int, number uint64) []uint64 { return slices.Replace(slices.Clone(whole), at, at+1, number) }

	// Where some numbers are in the encoding. The last three are those of the first slot.
	const kindAt, slotsAt, ringLenAt, statusAt, nameLenAt, addressLenAt = 1, 4, 5, 7, 8, 9
	lastLearnerAt := len(whole) - 1
	lastTargetAt := len(whole) - shardFields
	ringEndAt := len(whole) - len(state.Views)*shardFields - 1

	cases := map[string][]uint64{
		"an unknown operation":  with(kindAt, uint64(len(shard.OperationNames))),
		"too many slots":        with(slotsAt, shard.MaxNodes+1),
		"a missing slot":        with(slotsAt, slots+1),
		"ring lengths overflow": with(ringLenAt, math.MaxUint64),
		"an unknown status":     with(statusAt, uint64(shard.SlotLeaving)+1),
		"a name beyond the end": with(nameLenAt, uint64(len(whole))),
		"lengths that overflow": with(addressLenAt, math.MaxUint64),
		"a ring without a slot": with(ringEndAt, slots),
		"a target with no slot": with(lastTargetAt, slots),
		"a negative target":     with(lastTargetAt, math.MaxUint64),
		"a learner has no slot": with(lastLearnerAt, slots+1), // a learner is stored plus one
		"a trailing number":     append(slices.Clone(whole), 0),
	}
	for n := range whole {
		cases[fmt.Sprint("only ", n, " numbers")] = whole[:n]
	}

	for name, numbers := range cases {
		t.Run(name, func(t *testing.T) {
			if _, err := readTopology(numbers, len(state.Views)); !errors.Is(err, ErrState) {
				t.Errorf("got %v, want ErrState", err)
			}

			got, err := nextState(EntryRules, state, EncodeEntry(EntryTopology, numbers...))
			if err == nil {
				t.Error("as an entry: it was applied, want an error")
			}
			if !reflect.DeepEqual(got, resizedState()) {
				t.Errorf("as an entry: got %+v, want the state unchanged", got)
			}
		})
	}
}

// Each case starts from resizedState, modifies it with the function before, and applies one entry. The function want
// makes the changes that the entry is expected to make.
func TestEntriesOfAMove(t *testing.T) {
	unchanged := func(*State) {}
	noLearner := func(s *State) { s.Topology.Learners[2] = shard.NoNode }
	newView := func(v shard.View) func(*State) {
		return func(s *State) {
			s.Views[2] = v
			s.Topology.Revision++
			noLearner(s)
		}
	}
	change := func(v shard.View) []uint64 { return proposalEntry([]shard.Proposal{propose(2, v)}) }
	learner := func(s, epoch, node uint64) []uint64 { return entryNumbers(EntryLearner, s, epoch, node) }
	topology := func(edit func(*shard.Topology)) []uint64 {
		next := resizedState().Topology
		edit(&next)
		return appendTopology(entryNumbers(EntryTopology), &next)
	}
	cutover := shard.View{Epoch: 10, Leader: 2, Backup: 3, InSync: true}
	takeover := shard.View{Epoch: 10, Leader: 0, Backup: 2}

	for _, c := range []struct {
		name         string
		entry        []uint64
		before, want func(*State)
	}{
		{name: "a cutover", entry: change(cutover), before: unchanged, want: newView(cutover)},
		{name: "a takeover removes the learner", entry: change(takeover), before: unchanged,
			want: newView(takeover)},
		{name: "a cutover without a learner", entry: change(cutover), before: noLearner, want: unchanged},
		{name: "a cutover of an earlier epoch", entry: change(cutover),
			before: func(s *State) { s.Views[2].Epoch++ }, want: unchanged},
		{name: "the learner as leader", entry: change(shard.View{Epoch: 10, Leader: 3, Backup: 2, InSync: true}),
			before: unchanged, want: unchanged},
		{name: "a cutover to another node",
			entry: change(shard.View{Epoch: 10, Leader: 2, Backup: 1, InSync: true}), before: unchanged,
			want: unchanged},

		{name: "a learner", entry: learner(2, 9, 3), before: noLearner, want: func(s *State) {
			s.Topology.Learners[2] = 3
			s.Topology.Revision++
		}},
		{name: "a learner of an earlier epoch", entry: learner(2, 8, 3), before: noLearner,
			want: unchanged},
		{name: "a learner that is no target", entry: learner(2, 9, 1), before: noLearner,
			want: unchanged},
		{name: "a learner in place of the leader", entry: learner(0, 4, 3), before: noLearner,
			want: unchanged},
		{name: "a learner that has not joined", entry: learner(2, 9, 3), before: func(s *State) {
			noLearner(s)
			s.Members[3] = 0
		}, want: unchanged},
		{name: "a second learner", entry: learner(0, 4, 3), before: func(s *State) {
			s.Views[0] = shard.View{Epoch: 4, Leader: 1, Backup: 0, InSync: true}
		}, want: unchanged},
		{name: "a leaving backup out of sync is replaced", entry: learner(0, 4, 3),
			before: func(s *State) { s.Views[0] = shard.View{Epoch: 4, Leader: 1, Backup: 0} },
			want:   func(s *State) { s.Views[0] = shard.View{Epoch: 5, Leader: 1, Backup: 3} }},
		{name: "a backup out of sync that stays is not", entry: learner(0, 4, 3),
			before: func(s *State) { s.Views[0].InSync = false }, want: unchanged},

		{name: "an address", entry: topology(func(t *shard.Topology) { t.Slots[1].Address = "x:1" }),
			before: unchanged, want: func(s *State) {
				s.Topology.Slots[1].Address = "x:1"
				s.Topology.Revision++
			}},
		{name: "a topology of an earlier revision", entry: topology(func(t *shard.Topology) { t.Revision-- }),
			before: unchanged, want: unchanged},
		{name: "fewer slots", entry: topology(func(t *shard.Topology) { t.Slots = t.Slots[:4] }), before: unchanged,
			want: unchanged},
		{name: "an empty slot for a member", entry: topology(func(t *shard.Topology) { *t = shard.Finish(*t) }),
			before: unchanged, want: unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			state, kept, want := resizedState(), resizedState(), resizedState()
			c.before(&state)
			c.before(&kept)
			c.before(&want)
			c.want(&want)

			if got := after(t, state, packNumbers(c.entry)); !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
			if !reflect.DeepEqual(state, kept) {
				t.Errorf("the previous state became %+v, want it unchanged", state)
			}
		})
	}
}
