package views

import (
	"fmt"
	"slices"
	"strings"

	"tandem/internal/capability"
	"tandem/shard"
)

// The actions of an EntryConstraint. Its numbers are the action, a revision, a shard, and the bytes of a field.
const (
	createAction = iota + 1
	dropAction
	confirmAction
)

// CreateEntry returns the Raft log entry that creates the constraint on a field, or checks it again if it is not
// verified. It applies only if the constraints still have the given revision, so a late copy undoes nothing. It must
// not be proposed before shard.VersionToAdd.
func CreateEntry(revision uint64, field string) []byte {
	return packNumbers(appendText(entryNumbers(EntryConstraint, createAction, revision, 0), field))
}

// DropEntry is like CreateEntry, and begins to drop the constraint. A field without options names all of its own.
func DropEntry(revision uint64, field string) []byte {
	return packNumbers(appendText(entryNumbers(EntryConstraint, dropAction, revision, 0), field))
}

// ConfirmEntry returns the Raft log entry with which the leader of shard s reports that it has passed the barrier of a
// check or a drop, and in a check has reserved the values of all its users (rules R71, R72).
func ConfirmEntry(c *shard.Constraint, s int) []byte {
	return packNumbers(appendText(entryNumbers(EntryConstraint, confirmAction, c.Since, uint64(s)), c.Field))
}

// applyConstraint applies a CreateEntry, a DropEntry or a ConfirmEntry. The first two raise the revision even if they
// change nothing else, so that a delayed entry with the opposite request has no effect.
func applyConstraint(state State, numbers []uint64) (State, error) {
	r := &reader{rest: numbers}
	action, revision := next(r), next(r)
	s := int(next(r))
	name := textOf(r.rest)
	if name == "" || action < createAction || action > confirmAction {
		return state, fmt.Errorf("%w: the Raft entry that changes a constraint is %v, expected an action, a revision, "+
			"a shard and a field", ErrState, numbers)
	}

	state.Constraints.List = slices.Clone(state.Constraints.List) // the actions change it in place
	switch {
	case action == confirmAction:
		confirmConstraint(&state, name, revision, s)
	case revision != state.Constraints.Revision: // the entry is late
	case action == createAction:
		createConstraint(&state, name)
	case action == dropAction:
		dropConstraint(&state, name)
	}

	return state, nil
}

// createConstraint begins or repeats the check of a constraint, if the cluster can have it.
//
// The field's earlier constraints stay until this one is verified (rule R89). Asking for an earlier one again thus
// abandons a change of options, and drops the later ones.
func createConstraint(state *State, name string) {
	all := &state.Constraints
	needed, fits := shard.VersionToAdd(all, name)
	if !fits || needed > max(state.Version, capability.Unique) {
		return
	}
	all.Revision++

	switch shard.ConstraintOn(all, name).State {
	case shard.Verified:
	case shard.Checking: // the shards that have confirmed cannot gain a duplicate, so they are not asked again
		all.List[indexOf(all, name)].Since = all.Revision
	default:
		all.List = slices.DeleteFunc(all.List, func(c shard.Constraint) bool { return c.Field == name })
		created := shard.Constraint{Field: name, State: shard.Checking, Since: all.Revision, Waiting: allShards(state)}
		all.List = append(all.List, created)
		slices.SortStableFunc(all.List, byField)
	}

	at := indexOf(all, name)
	for i, other := range all.List {
		// One that has failed on arrays must give way to shard.Each at once, or nobody could change those arrays.
		gainsEach := shard.HasOption(name, shard.Each) && !shard.HasOption(other.Field, shard.Each)
		blocksArrays := gainsEach && other.State == shard.Checking
		if sameField(other.Field, name) && (i > at || blocksArrays) {
			beginDrop(state, i)
		}
	}
}

// dropConstraint begins to drop a constraint. A name without options stands for all constraints on its field.
func dropConstraint(state *State, name string) {
	state.Constraints.Revision++
	for i, c := range state.Constraints.List {
		if c.Field == name || shard.FieldOf(c.Field) == name {
			beginDrop(state, i)
		}
	}
}

// confirmConstraint records that shard s has done its part in the check or drop that began in the revision since. The
// last shard completes it.
func confirmConstraint(state *State, name string, since uint64, s int) {
	all := &state.Constraints
	c := shard.ConstraintOn(all, name)
	if c.Since != since || !slices.Contains(c.Waiting, s) {
		return
	}

	at := indexOf(all, name)
	if len(c.Waiting) > 1 {
		all.List[at].Waiting = slices.DeleteFunc(slices.Clone(c.Waiting), func(other int) bool { return other == s })
		return
	}

	all.Revision++
	if c.State == shard.Dropping {
		all.List = append([]shard.Constraint(nil), slices.Delete(all.List, at, at+1)...) // nil if empty, as when decoded
		return
	}

	// Now that it is verified, it replaces the earlier ones on its field (rule R89).
	all.List[at] = shard.Constraint{Field: name, State: shard.Verified, Since: since}
	for i, earlier := range all.List[:at] {
		if sameField(earlier.Field, name) {
			beginDrop(state, i)
		}
	}
}

// beginDrop makes the constraint at index i wait for all shards to stop using it (rule R72), unless it already does.
func beginDrop(state *State, i int) {
	all := &state.Constraints
	if c := &all.List[i]; c.State != shard.Dropping {
		*c = shard.Constraint{Field: c.Field, State: shard.Dropping, Since: all.Revision, Waiting: allShards(state)}
	}
}

func indexOf(all *shard.Constraints, name string) int {
	return slices.IndexFunc(all.List, func(c shard.Constraint) bool { return c.Field == name })
}

func sameField(a, b string) bool { return shard.FieldOf(a) == shard.FieldOf(b) }

func byField(a, b shard.Constraint) int {
	return strings.Compare(shard.FieldOf(a.Field), shard.FieldOf(b.Field))
}

func allShards(state *State) []int {
	all := make([]int, len(state.Views))
	for s := range all {
		all[s] = s
	}

	return all
}

// recheck returns the constraints after a loss of writes, with a revision above the given one. Reservations may be
// gone, and users may have their old values back, so every constraint is checked again (rule R71).
func recheck(state *State, revision uint64) shard.Constraints {
	if len(state.Constraints.List) == 0 {
		return state.Constraints
	}

	all := shard.Constraints{Revision: revision + 1, List: slices.Clone(state.Constraints.List)}
	for i, c := range all.List {
		if c.State != shard.Dropping {
			all.List[i] = shard.Constraint{Field: c.Field, State: shard.Checking, Since: all.Revision, AfterLoss: true,
				Waiting: allShards(state)}
		}
	}

	return all
}
