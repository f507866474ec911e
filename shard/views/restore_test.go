package views

import (
	"slices"
	"testing"

	"tandem/shard"
)

func TestRecoveredState(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 3}
	a, b, c := shard.MemberID(0, [16]byte{1}), shard.MemberID(1, [16]byte{2}), shard.MemberID(2, [16]byte{3})
	successor := shard.MemberID(1, [16]byte{4})

	// Node 1 continues with a store that was replaced later, and node 2 has none.
	early := initialState(l, Bootstrap{Members: []uint64{a, b, c}})
	late := early
	late.Index, late.Version = 50, InitialVersion+1
	late.Members, late.Replaced = []uint64{a, successor, c}, []uint64{b}

	const epoch = 1_800_000_000_000
	entries := RecoveredEntries(l, Recovery{Known: []State{late, early}, Members: []uint64{a, b, 0},
		Winners: []shard.Winner{{Node: 1}, {Node: 1}, {Node: 0}}, Epoch: epoch})
	service, err := Load(Process{Member: a, Most: late.Version}, l, DefaultTiming, entries, 0)
	if err != nil {
		t.Fatal(err)
	}
	state, term, err := LastState(service)
	if err != nil {
		t.Fatal(err)
	}

	wantViews := []shard.View{{Epoch: epoch, Leader: 1, Backup: 0}, {Epoch: epoch, Leader: 1, Backup: 2},
		{Epoch: epoch, Leader: 0, Backup: 2}}
	if !slices.Equal(state.Views, wantViews) || state.Index != epoch || term != epoch {
		t.Errorf("got views %v at index %d, term %d; want the winners as leaders, and the recovery epoch throughout", state.Views, state.Index, term)
	}
	if state.Incarnation != early.Incarnation || state.Version != late.Version {
		t.Errorf("got incarnation %x and version %d, want the old incarnation and the latest version", state.Incarnation, state.Version)
	}
	if !slices.Equal(service.Conf.Voters, []uint64{a, b}) || !slices.Equal(state.Replaced, []uint64{c, successor, recoveryMark(state.Index)}) {
		t.Errorf("got voters %x and replaced stores %x, want the two recovered stores as voters and the others replaced", service.Conf.Voters, state.Replaced)
	}
	if placeholder := state.Members[2]; placeholder == c || shard.NodeOf(placeholder) != 2 {
		t.Errorf("node without a store: got member %x, want a new placeholder id of node 2", placeholder)
	}
}

// A leader without contact to a majority proposes no views. Nodes that have no vote after a recovery must not count
// towards that majority.
func TestRecoveredVotersAreTheirOwnMajority(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 3}
	self := shard.MemberID(0, [16]byte{1})
	entries := RecoveredEntries(l, Recovery{Members: []uint64{self, 0, 0}, Winners: make([]shard.Winner, 3), Epoch: 100})

	c, err := Load(Process{Member: self, Start: Start{1, 1}, Most: InitialVersion, Rules: EntryRules}, l, DefaultTiming,
		entries, 0)
	if err != nil {
		t.Fatal(err)
	}

	now := int64(0)
	for ; now < 1e9; now += raftTick {
		c, _ = Step(c, &Event{Kind: Ticked, Now: now}, nil)
		if c.saving > 0 {
			c, _ = Step(c, &Event{Kind: Saved, Now: now}, nil)
		}
	}

	if c.Lead != self || !hasContact(c, now) {
		t.Errorf("got leader %x and contact to a majority = %v, want the only voter and true", c.Lead, hasContact(c, now))
	}
}

// Constraints precede the rest of an encoded state, so its index is not at the usual offset.
func TestRecoveredLogBeginsAtTheStateWithConstraints(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 3}
	members := []uint64{shard.MemberID(0, [16]byte{1}), shard.MemberID(1, [16]byte{2}), 0}
	known := State{Constraints: shard.Constraints{Revision: 2,
		List: []shard.Constraint{{Field: shard.EmailField, State: shard.Verified}}}}

	const epoch = 1_800_000_000_000
	entries := RecoveredEntries(l, Recovery{Known: []State{known}, Members: members, Winners: make([]shard.Winner, 3),
		Epoch: epoch})
	c, err := Load(Process{Member: members[0], Most: shard.UniqueSince}, l, DefaultTiming, entries, 0)
	if err != nil {
		t.Fatal(err)
	}

	if last, _ := c.Log.LastIndex(); last != epoch || c.State.Index != epoch {
		t.Errorf("the log ends at index %d and the state has index %d, want %d for both", last, c.State.Index, epoch)
	}
}

func TestTheLayoutIsFoundInAStateWithZones(t *testing.T) {
	state := someState()
	state.Topology.Zones = shard.Zones{"north", "south", "west"}
	if got := SavedLayout(snapshotEntries(state, state.Members, 1), 6); got.Nodes != 3 {
		t.Errorf("got %d nodes, want 3", got.Nodes)
	}
}

func TestRecoveryKeepsTheLatestIndexes(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 3}
	members := threeMembers()
	early := initialState(l, Bootstrap{Members: members})
	early.Indexes = bothIndexes
	early.IndexRevision = 2
	late := withFields(withIndexes(early))
	late.Index = 50

	entries := RecoveredEntries(l, Recovery{Known: []State{late, early}, Members: members,
		Winners: []shard.Winner{{Node: 0}, {Node: 1}, {Node: 2}}, Epoch: 100})
	c, err := Load(Process{Member: members[0], Most: InitialVersion}, l, DefaultTiming, entries, 0)
	if err != nil {
		t.Fatal(err)
	}

	if got, want := EnabledIndexes(&c.State), EnabledIndexes(&late); got != want {
		t.Errorf("got indexes %v, want %v", got, want)
	}
	if got, want := c.State.IndexRevision, late.IndexRevision; got != want {
		t.Errorf("got revision %d, want %d", got, want)
	}
}
