package views

import (
	"slices"
	"testing"

	"tandem/shard"
)

func TestRecoveredState(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 3}
	a, b, c := memberID(0, 1), memberID(1, 2), memberID(2, 3)
	successor := memberID(1, 4)

	// Node 1 continues with a store that was replaced later, and node 2 has none.
	early := initialState(l, Bootstrap{Members: []uint64{a, b, c}})
	late := early
	late.Index = 50
	late.Version = shard.NewestVersion
	late.Members = []uint64{a, successor, c}
	late.Replaced = []uint64{b}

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
	if !slices.Equal(state.Views, wantViews) {
		t.Errorf("got views %v, want %v", state.Views, wantViews)
	}
	if state.Index != epoch {
		t.Errorf("got index %d, want the recovery epoch %d", state.Index, epoch)
	}
	if term != epoch {
		t.Errorf("got term %d, want the recovery epoch %d", term, epoch)
	}
	if state.Incarnation != early.Incarnation {
		t.Errorf("got incarnation %x, want %x", state.Incarnation, early.Incarnation)
	}
	if state.Version != late.Version {
		t.Errorf("got version %d, want %d", state.Version, late.Version)
	}

	if want := []uint64{a, b}; !slices.Equal(service.Conf.Voters, want) {
		t.Errorf("got voters %x, want the recovered stores %x", service.Conf.Voters, want)
	}
	if want := []uint64{c, successor, recoveryMark(state.Index)}; !slices.Equal(state.Replaced, want) {
		t.Errorf("got replaced stores %x, want %x", state.Replaced, want)
	}
	placeholder := state.Members[2]
	if placeholder == c {
		t.Errorf("node 2 kept the member %x, want a new placeholder", c)
	}
	if got := shard.NodeOf(placeholder); got != 2 {
		t.Errorf("got a placeholder of node %d, want 2", got)
	}
}

// A leader without contact to a majority proposes no views. Nodes that have no vote after a recovery must not count
// towards that majority.
func TestRecoveredVotersAreTheirOwnMajority(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 3}
	self := memberID(0, 1)
	entries := RecoveredEntries(l, Recovery{Members: []uint64{self, 0, 0}, Winners: make([]shard.Winner, 3), Epoch: 100})

	mine := Process{Member: self, Start: Start{Number: 1, Nonce: 1}, Most: shard.NewestVersion, Rules: EntryRules}
	c, err := Load(mine, l, DefaultTiming, entries, 0)
	if err != nil {
		t.Fatal(err)
	}

	now := int64(0)
	for ; now < 1*sec; now += raftTick {
		c, _ = Step(c, &Event{Kind: Ticked, Now: now}, nil)
		if c.saving > 0 {
			c, _ = Step(c, &Event{Kind: Saved, Now: now}, nil)
		}
	}

	if c.Lead != self {
		t.Errorf("got leader %x, want the only voter %x", c.Lead, self)
	}
	if !hasContact(c, now) {
		t.Error("the only voter has no contact to a majority")
	}
}

// Constraints precede the rest of an encoded state, so its index is not at the usual offset.
func TestRecoveredLogBeginsAtTheStateWithConstraints(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 3}
	members := []uint64{memberID(0, 1), memberID(1, 2), 0}
	known := State{Constraints: shard.Constraints{Revision: 2,
		List: []shard.Constraint{{Field: shard.EmailField, State: shard.Verified}}}}

	const epoch = 1_800_000_000_000
	entries := RecoveredEntries(l, Recovery{Known: []State{known}, Members: members, Winners: make([]shard.Winner, 3),
		Epoch: epoch})
	c, err := Load(Process{Member: members[0], Most: shard.NewestVersion}, l, DefaultTiming, entries, 0)
	if err != nil {
		t.Fatal(err)
	}

	if last, _ := c.Log.LastIndex(); last != epoch {
		t.Errorf("got a log that ends at index %d, want %d", last, epoch)
	}
	if c.State.Index != epoch {
		t.Errorf("got a state with index %d, want %d", c.State.Index, epoch)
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
	c, err := Load(Process{Member: members[0], Most: shard.NewestVersion}, l, DefaultTiming, entries, 0)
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
