package views

import (
	"errors"
	"fmt"
	"testing"

	"tandem/shard"
	"tandem/shard/index"
)

// inSlots returns the field indexes with the given names, from the first slot on.
func inSlots(names ...string) (fields index.Fields) {
	copy(fields[shard.NumIndexes:], names)
	return fields
}

// withFields gives a state field indexes, after a free slot.
func withFields(state State) State {
	state.IndexedFields = inSlots("", "attributes.org", "name")
	state.IndexRevision = 7
	return state
}

func TestFieldIndexEntriesApplyOnceAndInOrder(t *testing.T) {
	const org = "attributes.org"
	var state State

	for _, step := range []struct {
		name     string
		entry    []byte
		want     index.Fields
		revision uint64
	}{
		{name: "a create", entry: IndexEntry(0, org, true), want: inSlots(org), revision: 1},
		{name: "another field", entry: IndexEntry(1, "name", true), want: inSlots(org, "name"), revision: 2},
		{name: "a drop", entry: IndexEntry(2, org, false), want: inSlots("", "name"), revision: 3},
		{name: "a late copy of the create", entry: IndexEntry(0, org, true), want: inSlots("", "name"),
			revision: 3},
		{name: "a create that changes nothing", entry: IndexEntry(3, "name", true), want: inSlots("", "name"),
			revision: 4},
		{name: "a drop that changes nothing", entry: IndexEntry(4, org, false), want: inSlots("", "name"),
			revision: 5},
		{name: "a create that it has overtaken", entry: IndexEntry(4, org, true), want: inSlots("", "name"),
			revision: 5},
		{name: "a revision from the future", entry: IndexEntry(6, "name", false), want: inSlots("", "name"),
			revision: 5},
		{name: "a create in the free slot", entry: IndexEntry(5, "created", true),
			want: inSlots("created", "name"), revision: 6},
		{name: "the other kind of index", entry: IndexEntry(6, "email", true),
			want: inSlots("created", "name"), revision: 7},
	} {
		state = after(t, state, step.entry)
		if state.IndexedFields != step.want {
			t.Fatalf("%s: got fields %q, want %q", step.name, state.IndexedFields, step.want)
		}
		if state.IndexRevision != step.revision {
			t.Fatalf("%s: got revision %d, want %d", step.name, state.IndexRevision, step.revision)
		}
	}
}

func TestMalformedFieldIndexEntriesAreRejected(t *testing.T) {
	const revision, enable = 7, 1

	for name, numbers := range map[string][]uint64{
		"no action":         {revision},
		"no name":           {revision, enable},
		"an unknown action": {revision, enable + 1, 'a'},
	} {
		_, err := nextState(EntryRules, State{IndexRevision: revision}, EncodeEntry(EntryFieldIndex, numbers...))
		if !errors.Is(err, ErrVersion) {
			t.Errorf("%s: got %v, want ErrVersion", name, err)
		}
	}
}

func TestANinthFieldIndexIsNotCreated(t *testing.T) {
	var state State
	var names []string
	for i := range index.MaxFields + 1 {
		names = append(names, fmt.Sprint("attributes.k", i))
		state = after(t, state, IndexEntry(uint64(i), names[i], true))
	}

	if want := inSlots(names[:index.MaxFields]...); state.IndexedFields != want {
		t.Errorf("got %q, want %q", state.IndexedFields, want)
	}
	if state.IndexRevision != index.MaxFields+1 { // or a late copy of the entry could take a slot that becomes free
		t.Errorf("got the revision %d, want the ninth entry counted", state.IndexRevision)
	}
}

// An earlier release can read a state again once its last field index is dropped.
func TestAStateWithoutFieldIndexesHasAnEarlierFormat(t *testing.T) {
	if got := stateNumbers(withIndexes(someState()))[0]; got >= fieldsFormat {
		t.Errorf("got the format %d, want one below %d", got, fieldsFormat)
	}
}

func TestTheLayoutIsFoundInAStateWithFieldIndexes(t *testing.T) {
	state := withFields(someState())
	if got := SavedLayout(snapshotEntries(state, state.Members, 1), 6); got.Nodes != 3 {
		t.Errorf("got %d nodes, want 3", got.Nodes)
	}
}

func TestFirstFieldIndexesAreEnabledOnce(t *testing.T) {
	n := newServiceNet(t, 3, 26)
	restart := func() {
		for i, at := range n.nodes {
			n.restart(i)
			at.service.FirstIndexes = []string{"email", "group", "attributes.org", "name"}
		}
	}
	check := func(when string, want index.Fields) {
		t.Helper()
		n.run(5*sec, nil)
		n.same()
		if got := EnabledIndexes(&n.nodes[1].state); got.Set != index.Enable(bothIndexes, want).Set || got.Fields != want {
			t.Fatalf("%s: got %v, want email, group and %q", when, got, want)
		}
	}

	restart()
	check("a new cluster", inSlots("attributes.org", "name"))

	n.commit(IndexEntry(4, "attributes.org", false))
	check("after a drop", inSlots("", "name"))

	restart()
	check("after a restart", inSlots("", "name"))
}

func wantIndexes(t *testing.T, when string, state State, want shard.IndexSet, revision uint64) {
	t.Helper()
	if state.Indexes != want {
		t.Fatalf("%s: got indexes %b, want %b", when, state.Indexes, want)
	}
	if state.IndexRevision != revision {
		t.Fatalf("%s: got revision %d, want %d", when, state.IndexRevision, revision)
	}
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
		{name: "a create", entry: IndexEntry(0, "email", true), want: email, revision: 1},
		{name: "the other index", entry: IndexEntry(1, "group", true), want: bothIndexes, revision: 2},
		{name: "a drop", entry: IndexEntry(2, "email", false), want: group, revision: 3},
		{name: "a late copy of the create", entry: IndexEntry(0, "email", true), want: group, revision: 3},
		{name: "a drop that changes nothing", entry: IndexEntry(3, "email", false), want: group, revision: 4},
		{name: "a create that it has overtaken", entry: IndexEntry(3, "email", true), want: group, revision: 4},
		{name: "a revision from the future", entry: IndexEntry(5, "group", false), want: group, revision: 4},
	} {
		state = after(t, state, step.entry)
		wantIndexes(t, step.name, state, step.want, step.revision)
	}
}

func TestMalformedIndexEntriesAreRejected(t *testing.T) {
	const revision, email, enable = 4, uint64(shard.EmailIndex), 1

	for name, numbers := range map[string][]uint64{
		"no action":         {revision, email},
		"an unknown index":  {revision, uint64(shard.NumIndexes), enable},
		"an unknown action": {revision, email, enable + 1},
		"a trailing number": {revision, email, enable, 0},
	} {
		_, err := nextState(EntryRules, State{IndexRevision: revision}, EncodeEntry(EntryIndex, numbers...))
		if !errors.Is(err, ErrVersion) {
			t.Errorf("%s: got %v, want ErrVersion", name, err)
		}
	}
}

func TestFirstIndexesAreEnabledOnce(t *testing.T) {
	n := newServiceNet(t, 3, 26)
	for i, at := range n.nodes {
		n.restart(i)
		at.service.FirstIndexes = shard.IndexNames[:]
	}
	settled := func() State {
		n.run(3*sec, nil)
		n.same()
		return n.nodes[1].state
	}
	wantIndexes(t, "a new cluster", settled(), bothIndexes, 2)

	n.commit(IndexEntry(2, "email", false))
	wantIndexes(t, "after a drop", settled(), shard.IndexBit(shard.GroupIndex), 3)

	n.replaceStore(1)
	wantIndexes(t, "on a new store", settled(), shard.IndexBit(shard.GroupIndex), 3)
}
