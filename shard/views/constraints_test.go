package views

import (
	"fmt"
	"reflect"
	"testing"

	"tandem/internal/capability"
	"tandem/shard"
)

// confirmations returns the entries of all shards that a constraint waits for.
func confirmations(state State, field string) (entries [][]byte) {
	c := shard.ConstraintOn(&state.Constraints, field)
	for _, s := range c.Waiting {
		entries = append(entries, ConfirmEntry(&c, s))
	}
	return entries
}

func wantEmail(t *testing.T, when string, state State, want shard.ConstraintState) {
	t.Helper()
	if got := shard.ConstraintOn(&state.Constraints, "email").State; got != want {
		t.Fatalf("%s: got the constraint %q, want %q", when,
			shard.ConstraintStateNames[got], shard.ConstraintStateNames[want])
	}
}

func wantRevision(t *testing.T, when string, state State, want uint64) {
	t.Helper()
	if got := state.Constraints.Revision; got != want {
		t.Fatalf("%s: got revision %d, want %d", when, got, want)
	}
}

func TestConstraintNeedsEveryShardToBeVerifiedOrDropped(t *testing.T) {
	create := CreateEntry(0, "email")
	state := after(t, someState(), create)
	checks := confirmations(state, "email")

	state = after(t, state, checks[1:]...)
	state = after(t, state, checks[1:]...) // repetitions do not count
	wantEmail(t, "with one shard missing", state, shard.Checking)
	wantRevision(t, "with one shard missing", state, 1)

	state = after(t, state, checks[0])
	wantEmail(t, "with all shards", state, shard.Verified)
	wantRevision(t, "with all shards", state, 2)

	state = after(t, state, DropEntry(2, "email"))
	state = after(t, state, checks...)
	wantEmail(t, "after late confirmations of the check", state, shard.Dropping)

	state = after(t, state, confirmations(state, "email")...)
	state = after(t, state, create)
	if want := (shard.Constraints{Revision: 4}); !reflect.DeepEqual(state.Constraints, want) {
		t.Errorf("after the drop and a late copy of the creation: got %+v, want %+v", state.Constraints, want)
	}
}

func TestRepeatedCheckWalksOnlyTheWaitingShards(t *testing.T) {
	state := after(t, someState(), CreateEntry(0, "email"))
	checks := confirmations(state, "email")
	state = after(t, state, checks[1:]...)

	state = after(t, state, CreateEntry(1, "email"), checks[0]) // shard 0 confirms the first check too late

	want := shard.Constraint{Field: "email", State: shard.Checking, Since: 2, Waiting: []int{0}}
	if got := state.Constraints.List[0]; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestConstraintsAreLimited(t *testing.T) {
	for _, c := range []struct {
		name    string
		version uint64
		want    int
	}{
		{name: "four before options exist", version: 5, want: 4},
		{name: "eight, and a change of options needs no free place", version: 6, want: 8 + 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			state := someState()
			state.Version = c.version

			for i := range shard.MaxConstraints + 1 {
				state = after(t, state, CreateEntry(state.Constraints.Revision, fmt.Sprint("attributes.", i)))
			}
			state = after(t, state, CreateEntry(state.Constraints.Revision, "attributes.0"+shard.PerGroup))

			if got := len(state.Constraints.List); got != c.want {
				t.Errorf("got %d constraints, want %d", got, c.want)
			}
		})
	}
}

// beforeLoss returns a state in which email is verified, and node 1 has the only complete replica of shard 0.
func beforeLoss() State {
	state := withConstraints(someState())
	state.Views[0] = shard.View{Epoch: 3, Leader: 1, Backup: 2}

	return state
}

// salvagedStart returns the entry for the next start of node 1, after an operator has accepted a loss on its store.
func salvagedStart(state State) []byte {
	const nonce = 77
	last := state.Starts[1]

	return EncodeEntry(EntrySalvagedStart, state.Members[1], last.Number+1, nonce, capability.Unique, last.Nonce)
}

func TestEveryLossRechecksTheConstraints(t *testing.T) {
	state := beforeLoss()
	displaced, _ := replaceMember(state, shard.MemberOf(memberID(1, 99), shard.Displaces))

	saved := RecoveredEntries(threeBySix, Recovery{Known: []State{state}, Members: state.Members,
		Winners: make([]shard.Winner, threeBySix.Shards), Epoch: 1000})
	mine := Process{Member: state.Members[0], Most: shard.NewestVersion, Rules: EntryRules}
	recovered, err := Load(mine, threeBySix, DefaultTiming, saved, 1)
	if err != nil {
		t.Fatal(err)
	}

	for name, next := range map[string]State{
		"salvaged":  after(t, state, salvagedStart(state)),
		"displaced": displaced,
		"recovered": recovered.State,
	} {
		t.Run(name, func(t *testing.T) {
			revision := next.Constraints.Revision
			if before := state.Constraints.Revision; revision <= before {
				t.Errorf("got revision %d, want more than %d", revision, before)
			}

			want := shard.Constraint{Field: "email", State: shard.Checking, Since: revision, AfterLoss: true,
				Waiting: []int{0, 1, 2, 3, 4, 5}}
			if got := shard.ConstraintOn(&next.Constraints, "email"); !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

func TestRepeatedSalvagedStartRechecksOnce(t *testing.T) {
	state := beforeLoss()
	start := salvagedStart(state)

	wantRevision(t, "after both entries", after(t, state, start, start), state.Constraints.Revision+1)
}

func TestRejoiningStoreCausesNoRecheck(t *testing.T) {
	state := beforeLoss()
	rejoined, _ := replaceMember(state, shard.MemberOf(state.Members[1], 1))

	wantEmail(t, "after a store rejoined with its data", rejoined, shard.Verified)
}

func TestChangeOfOptions(t *testing.T) {
	const grouped, caseless = "email" + shard.PerGroup, "email" + shard.IgnoreCase
	state := someState()
	state.Version = capability.UniqueElements
	create := func(state State, name string) [][]byte {
		return [][]byte{CreateEntry(state.Constraints.Revision, name)}
	}
	drop := func(state State, name string) [][]byte { return [][]byte{DropEntry(state.Constraints.Revision, name)} }
	confirm := confirmations

	for i, step := range []struct {
		do         func(State, string) [][]byte
		name, want string
	}{
		{do: create, name: grouped, want: "[email+per-group checking]"},
		{do: create, name: "email", want: "[email+per-group checking email checking]"},
		{do: confirm, name: grouped, want: "[email+per-group verified email checking]"},
		{do: create, name: grouped, want: "[email+per-group verified email dropping]"},
		{do: create, name: caseless, want: "[email+per-group verified email dropping email+ignore-case checking]"},
		{do: confirm, name: "email", want: "[email+per-group verified email+ignore-case checking]"},
		{do: confirm, name: caseless, want: "[email+per-group dropping email+ignore-case verified]"},
		{do: create, name: grouped, want: "[email+ignore-case verified email+per-group checking]"},
		{do: drop, name: grouped, want: "[email+ignore-case verified email+per-group dropping]"},
		{do: drop, name: "email", want: "[email+ignore-case dropping email+per-group dropping]"},
		{do: confirm, name: caseless, want: "[email+per-group dropping]"},
		{do: confirm, name: grouped, want: "[]"},
		{do: create, name: "attributes.k", want: "[attributes.k checking]"},
		{do: create, name: "attributes.k+each", want: "[attributes.k dropping attributes.k+each checking]"},
		{do: create, name: "attributes.k", want: "[attributes.k+each checking attributes.k checking]"},
		{do: confirm, name: "attributes.k", want: "[attributes.k+each dropping attributes.k verified]"},
		{do: create, name: "attributes.k+each", want: "[attributes.k verified attributes.k+each checking]"},
	} {
		state = after(t, state, step.do(state, step.name)...)

		var got []string
		for _, c := range state.Constraints.List {
			got = append(got, c.Field, shard.ConstraintStateNames[c.State])
		}
		if fmt.Sprint(got) != step.want {
			t.Fatalf("step %d, on %s: got %v, want %s", i, step.name, got, step.want)
		}
	}
}
