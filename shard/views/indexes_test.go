package views

import (
	"errors"
	"fmt"
	"slices"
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
	state.IndexedFields, state.IndexRevision = inSlots("", "attributes.org", "name"), 7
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
		{"a create", FieldIndexEntry(0, org, true), inSlots(org), 1},
		{"another field", FieldIndexEntry(1, "name", true), inSlots(org, "name"), 2},
		{"a drop", FieldIndexEntry(2, org, false), inSlots("", "name"), 3},
		{"a late copy of the create", FieldIndexEntry(0, org, true), inSlots("", "name"), 3},
		{"a create that changes nothing", FieldIndexEntry(3, "name", true), inSlots("", "name"), 4},
		{"a drop that changes nothing", FieldIndexEntry(4, org, false), inSlots("", "name"), 5},
		{"a create that it has overtaken", FieldIndexEntry(4, org, true), inSlots("", "name"), 5},
		{"a revision from the future", FieldIndexEntry(6, "name", false), inSlots("", "name"), 5},
		{"a create in the free slot", FieldIndexEntry(5, "created", true), inSlots("created", "name"), 6},
		{"the other kind of index", IndexEntry(6, shard.EmailIndex, true), inSlots("created", "name"), 7},
	} {
		var err error
		if state, err = nextState(EntryRules, state, step.entry); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		if state.IndexedFields != step.want || state.IndexRevision != step.revision {
			t.Fatalf("%s: got %q at revision %d, want %q at %d", step.name, state.IndexedFields, state.IndexRevision,
				step.want, step.revision)
		}
	}

	for _, numbers := range [][]uint64{{7}, {7, 1}, {7, 2, 'a'}} {
		if _, err := nextState(EntryRules, state, EncodeEntry(EntryFieldIndex, numbers...)); !errors.Is(err, ErrVersion) {
			t.Errorf("the numbers %v: got %v, want ErrVersion", numbers, err)
		}
	}
}

func TestANinthFieldIndexIsNotCreated(t *testing.T) {
	var state State
	var names []string
	for i := range index.MaxFields + 1 {
		names = append(names, fmt.Sprint("attributes.k", i))

		var err error
		if state, err = nextState(EntryRules, state, FieldIndexEntry(uint64(i), names[i], true)); err != nil {
			t.Fatal(err)
		}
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

func TestFirstFieldsAreEnabledOnce(t *testing.T) {
	n := newServiceNet(t, 3, 26)
	restart := func(version uint64) {
		n.most = slices.Repeat([]uint64{version}, 3)
		for i, at := range n.nodes {
			n.kill(i)
			n.start(i)
			at.service.FirstIndexes, at.service.FirstFields = bothIndexes, []string{"attributes.org", "name"}
			at.service.Timing.RaiseAfter = msec
		}
	}
	check := func(when string, want index.Fields) {
		t.Helper()
		n.run(5000*msec, nil)
		n.same()
		if got := EnabledIndexes(&n.nodes[1].state); got != index.Enable(bothIndexes, want) {
			t.Fatalf("%s: got %v, want email, group and %q", when, got, want)
		}
	}

	restart(shard.FieldIndexesSince - 1)
	check("before their protocol", inSlots())

	restart(shard.FieldIndexesSince)
	check("a new cluster", inSlots("attributes.org", "name"))

	n.commit(FieldIndexEntry(4, "attributes.org", false))
	check("after a drop", inSlots("", "name"))

	restart(shard.FieldIndexesSince)
	check("after a restart", inSlots("", "name"))
}
