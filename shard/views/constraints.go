package views

import (
	"fmt"
	"slices"
	"strings"

	"tandem/shard"
)

// The actions of an EntryConstraint. Its numbers are the action, a revision, a shard, and the bytes of a field.
const (
	createAction = iota + 1
	dropAction
	confirmAction

	constraintHeader = 3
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
	if len(numbers) <= constraintHeader || numbers[0] < createAction || numbers[0] > confirmAction {
		return state, fmt.Errorf("%w: the Raft entry that changes a constraint is %v, expected an action, a revision, "+
			"a shard and a field", ErrState, numbers)
	}

	action, revision := numbers[0], numbers[1]
	field := textOf(numbers[constraintHeader:])
	all := &state.Constraints
	c := shard.ConstraintOn(all, field)
	next := all.Revision + 1
	needs, fits := shard.VersionToAdd(all, field)
	allowed := fits && needs <= max(state.Version, shard.UniqueSince)
	isNamed := func(other shard.Constraint) bool { return other.Field == field }
	list := slices.Clone(all.List)

	switch {
	case action == confirmAction && (c.Since != revision || !slices.Contains(c.Waiting, int(numbers[2]))):
		return state, nil
	case action == confirmAction:
		c.Waiting = slices.DeleteFunc(slices.Clone(c.Waiting), func(s int) bool { return s == int(numbers[2]) })
		switch {
		case len(c.Waiting) > 0:
			next = all.Revision
		case c.State == shard.Checking:
			c = shard.Constraint{Field: field, State: shard.Verified, Since: c.Since}
		default:
			c.State = 0
		}
	case revision != all.Revision, action == createAction && !allowed:
		return state, nil
	case action == createAction && c.State == shard.Checking: // the shards that have confirmed cannot gain a duplicate
		c.Since = next
	case action == createAction && c.State != shard.Verified:
		c = shard.Constraint{Field: field, State: shard.Checking, Since: next, Waiting: allShards(&state)}
		list = append(slices.DeleteFunc(list, isNamed), c)
	}

	// Rule R89: a constraint replaces the earlier ones on its field only once it is verified. Asking for an earlier one
	// again abandons the change. But one that has failed on arrays must give way to shard.Each at once, or nobody could
	// change the arrays that conflict.
	at := slices.IndexFunc(list, isNamed)
	if at >= 0 {
		list[at] = c
	}
	for i, other := range list {
		replaced := i < at && c.State == shard.Verified
		blocksArrays := shard.HasOption(field, shard.Each) && !shard.HasOption(other.Field, shard.Each) &&
			other.State == shard.Checking
		abandoned := (i > at || blocksArrays) && action == createAction
		dropped := action == dropAction && (i == at || field == shard.FieldOf(field))
		isSibling := shard.FieldOf(other.Field) == shard.FieldOf(field)
		if isSibling && other.State != shard.Dropping && (replaced || abandoned || dropped) {
			list[i] = shard.Constraint{Field: other.Field, State: shard.Dropping, Since: next, Waiting: allShards(&state)}
		}
	}

	list = slices.DeleteFunc(list, func(other shard.Constraint) bool { return other.State == 0 })
	slices.SortStableFunc(list, func(a, b shard.Constraint) int {
		return strings.Compare(shard.FieldOf(a.Field), shard.FieldOf(b.Field))
	})
	state.Constraints = shard.Constraints{Revision: next, List: append([]shard.Constraint(nil), list...)}

	return state, nil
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

	next := shard.Constraints{Revision: revision + 1, List: slices.Clone(state.Constraints.List)}
	for i, c := range next.List {
		if c.State != shard.Dropping {
			next.List[i] = shard.Constraint{Field: c.Field, State: shard.Checking, Since: next.Revision, AfterLoss: true,
				Waiting: allShards(state)}
		}
	}

	return next
}

// applySalvagedStart is like applyStart, for a store that has lost a part of some replica. A process serves only once
// its start is applied, so the constraints are checked again before anyone can read that replica.
func applySalvagedStart(state State, numbers []uint64) (State, error) {
	next, err := applyStart(state, numbers)
	if !slices.Equal(next.Starts, state.Starts) {
		next.Constraints = recheck(&next, next.Constraints.Revision)
		for s, v := range next.Views {
			if v.Leader == shard.NodeOf(numbers[0]) && !v.InSync {
				next.Tenures = withLoss(next.Tenures, s, v.Epoch+1)
			}
		}
	}

	return next, err
}

// appendText appends one number for each byte of a text.
func appendText(numbers []uint64, text string) []uint64 {
	for _, b := range []byte(text) {
		numbers = append(numbers, uint64(b))
	}

	return numbers
}

// textOf is the inverse of appendText.
func textOf(numbers []uint64) string {
	text := make([]byte, len(numbers))
	for i, n := range numbers {
		text[i] = byte(n)
	}

	return string(text)
}

// constraintFields is how many numbers precede the field and the waiting shards of an encoded constraint.
const constraintFields = 5

// appendConstraints appends the revision, and then for each constraint: its state, Since, 1 for AfterLoss, the lengths
// of Field and Waiting, and their elements.
func appendConstraints(numbers []uint64, all *shard.Constraints) []uint64 {
	numbers = append(numbers, all.Revision)
	for _, c := range all.List {
		numbers = append(numbers, uint64(c.State), c.Since, numberOf(c.AfterLoss))
		numbers = append(numbers, uint64(len(c.Field)), uint64(len(c.Waiting)))
		numbers = appendText(numbers, c.Field)
		for _, s := range c.Waiting {
			numbers = append(numbers, uint64(s))
		}
	}

	return numbers
}

// cutConstraints splits a state of constrainedFormat into its constraints and the numbers of the earlier format.
func cutConstraints(numbers []uint64) (all shard.Constraints, rest []uint64, err error) {
	malformed := fmt.Errorf("%w: the encoded constraints are malformed", ErrState)
	if len(numbers) < 3 || numbers[1] == 0 || numbers[1] > uint64(len(numbers)-2) {
		return all, nil, malformed
	}

	n, rest := numbers[2:2+numbers[1]], numbers[2+numbers[1]:]
	for all.Revision, n = n[0], n[1:]; len(n) > 0; {
		if len(n) < constraintFields || n[0] < uint64(shard.Checking) || n[0] > uint64(shard.Dropping) ||
			max(n[3], n[4]) > uint64(len(n)) || constraintFields+n[3]+n[4] > uint64(len(n)) {
			return all, nil, malformed
		}

		end := constraintFields + n[3]
		c := shard.Constraint{Field: textOf(n[constraintFields:end]), State: uint8(n[0]), Since: n[1], AfterLoss: n[2] == 1}
		for _, s := range n[end : end+n[4]] {
			c.Waiting = append(c.Waiting, int(s))
		}
		all.List, n = append(all.List, c), n[end+n[4]:]
	}

	return all, rest, nil
}
