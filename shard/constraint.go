package shard

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"tandem/internal/capability"
)

// MaxConstraints is how many fields can be unique. Each adds a write to a create.
const MaxConstraints = 8

const earlyMaxConstraints = 4

// maxNames is how many constraints a gateway can be told of. A field has several while its options change.
const maxNames = 4 * MaxConstraints

// MaxElements is how long an array under a constraint with the option Each can be.
const MaxElements = 16

// The options of a constraint. Its name is its field, followed by its options in this order.
const (
	Each       = "+each"
	IgnoreCase = "+ignore-case"
	PerGroup   = "+per-group"
)

// FieldOf returns the field in a constraint's name.
func FieldOf(name string) string {
	for i := range len(name) {
		if name[i] == '+' {
			return name[:i]
		}
	}

	return name
}

// HasOption reports whether a constraint's name has an option.
func HasOption(name, option string) bool { return strings.Contains(name, option) }

// WithOptions returns a constraint's name with further options.
func WithOptions(name string, ignoreCase, perGroup bool) string {
	full := FieldOf(name)
	if HasOption(name, Each) {
		full += Each
	}
	if ignoreCase || HasOption(name, IgnoreCase) {
		full += IgnoreCase
	}
	if perGroup || HasOption(name, PerGroup) {
		full += PerGroup
	}

	return full
}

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

// CheckConstraint is like CheckField, for a constraint's name.
func CheckConstraint(name string) error { return cmp.Or(checkOptions(name), CheckField(FieldOf(name))) }

func checkOptions(name string) error {
	rest, hasEach := strings.CutSuffix(strings.TrimSuffix(strings.TrimSuffix(name, PerGroup), IgnoreCase), Each)
	if rest != FieldOf(name) {
		return fmt.Errorf("%q %w: expected only %s, %s and %s, in this order, after the field", name, ErrField, Each,
			IgnoreCase, PerGroup)
	}
	if hasEach && rest == EmailField {
		return fmt.Errorf("%q %w: a user has one email; keep several in an attribute", name, ErrField)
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
	Field string // its name: the field and any options
	State ConstraintState

	Since     uint64 // the revision in which the current check or drop began
	AfterLoss bool   // the check began because writes were lost
	Waiting   []int  // the shards that have yet to confirm the check or the drop, in order
}

// Constraints are a cluster's unique constraints. The value is immutable.
//
// Invariant: Revision grows whenever anything but a Waiting changes. It is 0 until the first constraint is created.
// List is sorted by field. A field has several constraints while its options change, the oldest first (rule R89).
type Constraints struct {
	Revision uint64
	List     []Constraint
}

// ConstraintOn returns the constraint with a name, or the zero value.
func ConstraintOn(c *Constraints, field string) Constraint {
	for i := range c.List {
		if c.List[i].Field == field {
			return c.List[i]
		}
	}

	return Constraint{}
}

// VersionToAdd returns the protocol version that a cluster needs to create a constraint. ok is false if too many other
// fields are unique.
func VersionToAdd(all *Constraints, name string) (version uint64, ok bool) {
	fields := map[string]bool{FieldOf(name): true}
	for _, c := range all.List {
		fields[FieldOf(c.Field)] = true
	}
	ok = len(fields) <= MaxConstraints && (len(all.List) < maxNames || ConstraintOn(all, name).State != 0)

	switch {
	case HasOption(name, Each):
		return capability.UniqueElements, ok
	case name == FieldOf(name) && len(fields) <= earlyMaxConstraints:
		return capability.Unique, ok
	}

	return capability.ConstraintOptions, ok
}

// UniqueSuffix follows the name of a constraint in a list of indexes, to ask for a constraint instead of an index.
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

		if err := cmp.Or(checkOptions(field), CheckField(FieldOf(field))); err != nil {
			return 0, nil, err
		}
		differs := func(other string) bool { return other != field && FieldOf(other) == FieldOf(field) }
		if slices.ContainsFunc(unique, differs) {
			return 0, nil, fmt.Errorf("%q %w with two sets of options", FieldOf(field), ErrField)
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
		return 0, nil, fmt.Errorf("%w, email:unique or attributes.KEY:unique (with options: email%s%s:unique)", err,
			IgnoreCase, PerGroup)
	}

	return set, unique, nil
}
