package views

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"tandem/shard"
)

const bothIndexes = shard.IndexSet(1<<shard.NumIndexes - 1)

func withIndexes(state State) State {
	state.Indexes, state.IndexRevision = shard.IndexBit(shard.GroupIndex), 7
	return state
}

func TestIndexEntriesApplyOnceAndInOrder(t *testing.T) {
	email, group := shard.IndexBit(shard.EmailIndex), shard.IndexBit(shard.GroupIndex)
	var state State

	for _, step := range []struct {
		name     string
		entry    []byte
		want     shard.IndexSet
		revision uint64
	}{
		{"a create", IndexEntry(0, shard.EmailIndex, true), email, 1},
		{"the other index", IndexEntry(1, shard.GroupIndex, true), bothIndexes, 2},
		{"a drop", IndexEntry(2, shard.EmailIndex, false), group, 3},
		{"a late copy of the create", IndexEntry(0, shard.EmailIndex, true), group, 3},
		{"a drop that changes nothing", IndexEntry(3, shard.EmailIndex, false), group, 4},
		{"a create that it has overtaken", IndexEntry(3, shard.EmailIndex, true), group, 4},
		{"a revision from the future", IndexEntry(5, shard.GroupIndex, false), group, 4},
	} {
		var err error
		state, err = nextState(EntryRules, state, step.entry)
		if err != nil || state.Indexes != step.want || state.IndexRevision != step.revision {
			t.Fatalf("%s: got indexes %b at revision %d, error %v; want %b at %d", step.name, state.Indexes,
				state.IndexRevision, err, step.want, step.revision)
		}
	}

	for _, numbers := range [][]uint64{{4, 0}, {4, uint64(shard.NumIndexes), 1}, {4, 0, 2}, {4, 0, 1, 0}} {
		if _, err := nextState(EntryRules, state, EncodeEntry(EntryIndex, numbers...)); !errors.Is(err, ErrVersion) {
			t.Errorf("entry %v: got %v, want ErrVersion", numbers, err)
		}
	}
}

func TestIndexesAreEncodedWithEveryKindOfState(t *testing.T) {
	dropped := someState()
	dropped.IndexRevision = 2

	for _, state := range []State{withIndexes(someState()), withIndexes(resizedState()), dropped,
		withIndexes(withWitness(someState())), withIndexes(withWitness(resizedState()))} {
		l := shard.Layout{Nodes: 3, Shards: len(state.Views)}
		numbers := stateNumbers(state)
		if got, err := readState(packNumbers(numbers), l); err != nil || fmt.Sprint(got) != fmt.Sprint(state) {
			t.Errorf("got %v, error %v; want %v", got, err, state)
		}

		for n := range numbers {
			if _, err := readState(packNumbers(numbers[:n]), l); !errors.Is(err, ErrState) {
				t.Errorf("the first %d of %d numbers: got %v, want ErrState", n, len(numbers), err)
			}
		}
	}

	unknown := withIndexes(someState())
	unknown.Indexes = bothIndexes + 1
	if _, err := readState(packNumbers(stateNumbers(unknown)), shard.Layout{Nodes: 3, Shards: 6}); !errors.Is(err, ErrVersion) {
		t.Errorf("an unknown index: got %v, want ErrVersion", err)
	}
}

func TestRecoveryKeepsTheLatestIndexes(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 3}
	members := []uint64{shard.MemberID(0, [16]byte{1}), shard.MemberID(1, [16]byte{2}), shard.MemberID(2, [16]byte{3})}
	early := initialState(l, members)
	early.Indexes, early.IndexRevision = bothIndexes, 2
	late := withIndexes(early)
	late.Index = 50

	entries := RecoveredEntries(l, Recovery{Known: []State{late, early}, Members: members,
		Winners: []shard.Winner{{Node: 0}, {Node: 1}, {Node: 2}}, Epoch: 100})
	c, err := Load(Process{Member: members[0], Most: InitialVersion}, l, DefaultTiming, entries, 0)
	if err != nil || c.State.Indexes != late.Indexes || c.State.IndexRevision != late.IndexRevision {
		t.Errorf("got indexes %b at revision %d, error %v; want those of the later state", c.State.Indexes,
			c.State.IndexRevision, err)
	}
}

func TestFirstIndexesAreEnabledOnce(t *testing.T) {
	n := newServiceNet(t, 3, 26)
	n.most = slices.Repeat([]uint64{shard.IndexesSince}, 3)
	for i, at := range n.nodes {
		n.kill(i)
		n.start(i)
		at.service.FirstIndexes = bothIndexes
	}

	check := func(when string, want shard.IndexSet, revision uint64) {
		t.Helper()
		n.run(3000*msec, nil)
		n.same()
		if got := n.nodes[1].state; got.Indexes != want || got.IndexRevision != revision {
			t.Fatalf("%s: got indexes %b at revision %d, want %b at %d", when, got.Indexes, got.IndexRevision, want, revision)
		}
	}
	check("a new cluster", bothIndexes, 2)

	n.commit(IndexEntry(2, shard.EmailIndex, false))
	check("after a drop", shard.IndexBit(shard.GroupIndex), 3)

	n.replaceStore(1)
	check("on a new store", shard.IndexBit(shard.GroupIndex), 3)
}
