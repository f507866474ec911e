package shard

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A constraint's name is its field, followed by its options. For example, "attributes.tags+each+ignore-case" makes each
// element of the attribute tags unique, whatever its case.

// The options of a constraint, in the order in which a name lists them.
const (
	Each       = "+each"        // the field may be an array, and each element is a value
	IgnoreCase = "+ignore-case" // values that differ only in case are equal
	PerGroup   = "+per-group"   // users in different groups may share a value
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
	case key == "", len(key) > maxUniqueKey, !utf8.ValidString(key), strings.ContainsFunc(key, isBad):
		return fmt.Errorf(`%q %w: expected a top-level key of 1 to %d bytes, without white space or any of . , + / " \`,
			field, ErrField, maxUniqueKey)
	}

	return nil
}

// CheckConstraint is like CheckField, for a constraint's name.
func CheckConstraint(name string) error { return cmp.Or(checkOptions(name), CheckField(FieldOf(name))) }

// checkOptions returns an ErrField unless the options in a name are known, in order, and suit its field.
func checkOptions(name string) error {
	rest := strings.TrimSuffix(name, PerGroup)
	rest = strings.TrimSuffix(rest, IgnoreCase)
	rest, hasEach := strings.CutSuffix(rest, Each)
	if rest != FieldOf(name) {
		return fmt.Errorf("%q %w: expected only %s, %s and %s, in this order, after the field", name, ErrField, Each,
			IgnoreCase, PerGroup)
	}
	if hasEach && rest == EmailField {
		return fmt.Errorf("%q %w: a user has one email; keep several in an attribute", name, ErrField)
	}

	return nil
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
