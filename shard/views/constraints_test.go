package views

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"tandem/shard"
)

func withConstraints(state State) State {
	state.Constraints = shard.Constraints{Revision: 9, List: []shard.Constraint{
		{Field: "attributes.näme", State: shard.Checking, Since: 8, AfterLoss: true, Waiting: []int{0, 5}},
		{Field: "email", State: shard.Verified, Since: 2}}}
	return state
}

// after returns the state after some entries.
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

// confirmations returns the entries of all shards that a constraint waits for.
func confirmations(state State, field string) (entries [][]byte) {
	c := shard.ConstraintOn(&state.Constraints, field)
	for _, s := range c.Waiting {
		entries = append(entries, ConfirmEntry(&c, s))
	}
	return entries
}

func stateOfEmail(state State) shard.ConstraintState {
	return shard.ConstraintOn(&state.Constraints, "email").State
}

func TestConstraintNeedsEveryShardToBeVerifiedOrDropped(t *testing.T) {
	checking := after(t, someState(), CreateEntry(0, "email"))
	all := confirmations(checking, "email")

	almost := after(t, checking, slices.Concat(all[1:], all[1:])...)
	if stateOfEmail(almost) != shard.Checking || almost.Constraints.Revision != 1 {
		t.Fatalf("with one shard missing: got %+v, want it checking in revision 1", almost.Constraints)
	}
	verified := after(t, almost, all[0])
	if stateOfEmail(verified) != shard.Verified || verified.Constraints.Revision != 2 {
		t.Fatalf("got %+v, want it verified in revision 2", verified.Constraints)
	}

	dropping := after(t, verified, slices.Concat([][]byte{DropEntry(2, "email")}, all)...)
	if stateOfEmail(dropping) != shard.Dropping {
		t.Fatalf("after late confirmations of the check: got %+v, want it still dropping", dropping.Constraints)
	}
	gone := after(t, dropping, append(confirmations(dropping, "email"), CreateEntry(0, "email"))...)
	if want := (shard.Constraints{Revision: 4}); !reflect.DeepEqual(gone.Constraints, want) {
		t.Errorf("after the drop and a late copy of the creation: got %+v, want %+v", gone.Constraints, want)
	}
}

func TestRepeatedCheckWalksOnlyTheWaitingShards(t *testing.T) {
	checking := after(t, someState(), CreateEntry(0, "email"))
	all := confirmations(checking, "email")

	again := after(t, checking, append(slices.Clone(all[1:]), CreateEntry(1, "email"), all[0])...)
	if c := again.Constraints.List[0]; c.State != shard.Checking || c.Since != 2 || !slices.Equal(c.Waiting, []int{0}) {
		t.Errorf("got %+v, want a new check of shard 0", c)
	}
}

func TestConstraintsAreLimited(t *testing.T) {
	for version, want := range map[uint64]int{5: 4, 6: 8 + 1} { // a change of options needs no free place
		state := someState()
		state.Version = version
		for i := range shard.MaxConstraints + 1 {
			state = after(t, state, CreateEntry(state.Constraints.Revision, fmt.Sprint("attributes.", i)))
		}
		state = after(t, state, CreateEntry(state.Constraints.Revision, "attributes.0"+shard.PerGroup))
		if got := len(state.Constraints.List); got != want {
			t.Errorf("version %d: got %d constraints, want %d", version, got, want)
		}
	}
}

func TestEveryLossRechecksTheConstraints(t *testing.T) {
	state := withConstraints(someState())
	state.Views[0] = shard.View{Epoch: 3, Leader: 1, Backup: 2}
	start := EncodeEntry(EntrySalvagedStart, state.Members[1], state.Starts[1].Number+1, 77, shard.UniqueSince,
		state.Starts[1].Nonce)

	displaced, _ := replaceMember(state, shard.MemberOf(shard.MemberID(1, [16]byte{99}), shard.Displaces))
	layout := shard.Layout{Nodes: 3, Shards: len(state.Views)}
	recovered, err := Load(Process{Member: state.Members[0], Most: 99, Rules: EntryRules}, layout, DefaultTiming,
		RecoveredEntries(layout, Recovery{Known: []State{state}, Members: state.Members,
			Winners: make([]shard.Winner, layout.Shards), Epoch: 1000}), 1)
	if err != nil {
		t.Fatal(err)
	}

	for name, got := range map[string]State{"salvaged": after(t, state, start), "displaced": displaced,
		"recovered": recovered.State} {
		c := shard.ConstraintOn(&got.Constraints, "email")
		if c.State != shard.Checking || !c.AfterLoss || len(c.Waiting) != layout.Shards || c.Since <= 9 ||
			c.Since != got.Constraints.Revision {
			t.Errorf("%s: got %+v, want a new check of all shards", name, got.Constraints)
		}
	}

	if got := after(t, state, start, start).Constraints.Revision; got != 10 {
		t.Errorf("after a repeated start entry: got revision %d, want 10", got)
	}
	if got, _ := replaceMember(state, shard.MemberOf(state.Members[1], 1)); stateOfEmail(got) != shard.Verified {
		t.Errorf("after a store rejoined with its data: got %+v, want no check", got.Constraints)
	}
}

func TestConstraintsAreEncodedWithEveryKindOfState(t *testing.T) {
	for _, state := range []State{someState(), withWitness(resizedState()), withIndexes(resizedState())} {
		state = withConstraints(state)
		numbers := stateNumbers(state)
		layout := shard.Layout{Nodes: 3, Shards: len(state.Views)}
		if got, err := readState(packNumbers(numbers), layout); err != nil || fmt.Sprint(got) != fmt.Sprint(state) {
			t.Errorf("got %v, %v; want %v", got, err, state)
		}

		for end := range int(numbers[1]) + 3 {
			if _, err := readState(packNumbers(numbers[:end]), layout); !errors.Is(err, ErrState) {
				t.Errorf("cut after %d numbers: got %v, want ErrState", end, err)
			}
		}
	}
}

func TestChangeOfOptions(t *testing.T) {
	const grouped, caseless = "email" + shard.PerGroup, "email" + shard.IgnoreCase
	state := someState()
	state.Version = shard.ElementsSince

	for i, step := range []struct{ action, name, want string }{
		{"create", grouped, "[email+per-group checking]"},
		{"create", "email", "[email+per-group checking email checking]"},
		{"confirm", grouped, "[email+per-group verified email checking]"},
		{"create", grouped, "[email+per-group verified email dropping]"},
		{"create", caseless, "[email+per-group verified email dropping email+ignore-case checking]"},
		{"confirm", "email", "[email+per-group verified email+ignore-case checking]"},
		{"confirm", caseless, "[email+per-group dropping email+ignore-case verified]"},
		{"create", grouped, "[email+ignore-case verified email+per-group checking]"},
		{"drop", grouped, "[email+ignore-case verified email+per-group dropping]"},
		{"drop", "email", "[email+ignore-case dropping email+per-group dropping]"},
		{"confirm", caseless, "[email+per-group dropping]"},
		{"confirm", grouped, "[]"},
		{"create", "attributes.k", "[attributes.k checking]"},
		{"create", "attributes.k+each", "[attributes.k dropping attributes.k+each checking]"},
		{"create", "attributes.k", "[attributes.k+each checking attributes.k checking]"},
		{"confirm", "attributes.k", "[attributes.k+each dropping attributes.k verified]"},
		{"create", "attributes.k+each", "[attributes.k verified attributes.k+each checking]"},
	} {
		revision := state.Constraints.Revision
		state = after(t, state, map[string][][]byte{"create": {CreateEntry(revision, step.name)},
			"drop": {DropEntry(revision, step.name)}, "confirm": confirmations(state, step.name)}[step.action]...)

		var got []string
		for _, c := range state.Constraints.List {
			got = append(got, c.Field, shard.ConstraintStateNames[c.State])
		}
		if fmt.Sprint(got) != step.want {
			t.Fatalf("step %d, %s %s: got %v, want %s", i, step.action, step.name, got, step.want)
		}
	}
}
