package shard

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// UniqueSince is the first protocol version in which a cluster can have unique constraints.
const UniqueSince = 5

// MaxConstraints is how many fields can be unique. Each adds a write to a create.
const MaxConstraints = 4

// The names of the fields that can be unique.
const (
	EmailField      = "email"
	AttributePrefix = "attributes." // followed by a top-level key
)

// maxUniqueKey is the max length in bytes of the key of a unique attribute.
const maxUniqueKey = 128

// ErrField means that a field cannot be unique.
var ErrField = errors.New("cannot be unique")

// CheckField returns an ErrField unless a field can be unique. A key excludes the characters that would be ambiguous in
// a path, a query, a text command or a list of names.
func CheckField(field string) error {
	key, isAttribute := strings.CutPrefix(field, AttributePrefix)
	isBad := func(r rune) bool { return strings.ContainsRune(`.,+/"\`, r) || r == ' ' || !unicode.IsPrint(r) }

	switch {
	case field == EmailField:
		return nil
	case !isAttribute:
		return fmt.Errorf("%q %w: expected email or attributes.KEY", field, ErrField)
	case key == "" || len(key) > maxUniqueKey || !utf8.ValidString(key) || strings.ContainsFunc(key, isBad):
		return fmt.Errorf(`%q %w: expected a top-level key of 1 to %d bytes, without white space or any of . , + / " \`,
			field, ErrField, maxUniqueKey)
	}

	return nil
}

// ConstraintState says how far a constraint can be relied on. Writes need tokens in every state.
type ConstraintState = uint8

// The states of a constraint.
const (
	Checking ConstraintState = iota + 1 // some users may have no reservation, or share a value (rule R71)
	Verified                            // every value is reserved for its only holder, so lookups may use reservations
	Dropping                            // some leader may still serve lookups (rule R72)
)

// ConstraintStateNames has the name of each state.
var ConstraintStateNames = [...]string{Checking: "checking", Verified: "verified", Dropping: "dropping"}

// Constraint makes the values of a field unique. A gateway knows only Field and State.
type Constraint struct {
	Field string
	State ConstraintState

	Since     uint64 // the revision in which the current check or drop began
	AfterLoss bool   // the check began because writes were lost
	Waiting   []int  // the shards that have yet to confirm the check or the drop, in order
}

// Constraints are a cluster's unique constraints. The value is immutable.
//
// Invariant: Revision grows whenever anything but a Waiting changes. It is 0 until the first constraint is created.
type Constraints struct {
	Revision uint64
	List     []Constraint
}

// ConstraintOn returns the constraint on a field, or the zero value.
func ConstraintOn(c *Constraints, field string) Constraint {
	for i := range c.List {
		if c.List[i].Field == field {
			return c.List[i]
		}
	}

	return Constraint{}
}

// UniqueSuffix follows the name of a field in a list of indexes, to ask for a constraint instead of an index.
const UniqueSuffix = ":unique"

// ParseIndexList is like ParseIndexes, but also accepts names with UniqueSuffix, and returns those fields in order.
func ParseIndexList(list string) (set IndexSet, unique []string, err error) {
	var plain []string
	for name := range strings.SplitSeq(list, ",") {
		field, isUnique := strings.CutSuffix(strings.TrimSpace(name), UniqueSuffix)
		if !isUnique {
			plain = append(plain, name)
			continue
		}

		if err := CheckField(field); err != nil {
			return 0, nil, err
		}
		unique = append(unique, field)
	}

	slices.Sort(unique)
	unique = slices.Compact(unique)
	if len(unique) > MaxConstraints {
		return 0, nil, fmt.Errorf("%d fields %w: expected at most %d", len(unique), ErrField, MaxConstraints)
	}

	set, err = ParseIndexes(strings.Join(plain, ","))
	if err != nil {
		return 0, nil, fmt.Errorf("%w, email:unique or attributes.KEY:unique", err)
	}

	return set, unique, nil
}
