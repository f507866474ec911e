package unique

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"tandem/shard"
	"tandem/shard/attributes"
)

// Value is a user's value of a unique field, or one element of it.
type Value struct {
	Field       string // without options
	Reservation string // the id of its reservation; "" if the constraint does not allow the value
	Index       string // of an element in its array, in decimal; "" if the field is no array
	Text        string // as the user has it; only Gained sets it
}

// Gained returns the unique values that a user has after a write, and did not have before it. Empty and missing values
// are exempt. With an empty record before, it returns all of a user's values.
//
// An attribute that its constraint does not allow has no values, even if some of its elements are strings (rule R106).
func Gained(constraints []shard.Constraint, before, after *shard.Record) (gained []Value) {
	for i := range constraints {
		name := constraints[i].Field
		field := shard.FieldOf(name)
		moved := before.Group != after.Group && shard.HasOption(name, shard.PerGroup)
		key, isAttribute := strings.CutPrefix(field, shard.AttributePrefix)

		old, value := before.Email, after.Email
		if isAttribute {
			old, value = attributes.Get(before.Attributes, key), attributes.Get(after.Attributes, key)
		}
		if value == old && !moved {
			continue
		}

		// An email is one text, and an attribute may be an array of them.
		had, texts := []string{old}, []string{value}
		allowed := true
		if isAttribute {
			had, _ = attributes.Strings(old, maxElements(name))
			texts, allowed = attributes.Strings(value, maxElements(name))
		}
		if !allowed {
			gained = append(gained, Value{Field: field})
		}

		// A text is gained unless the user had it, or it repeats an earlier element.
		seen := make([]string, 0, 2*shard.MaxElements)
		for _, text := range had {
			if text != "" {
				seen = append(seen, Canonical(name, text, before.Group))
			}
		}
		for at, text := range texts {
			canonical := Canonical(name, text, after.Group)
			if text == "" || slices.Contains(seen, canonical) {
				continue
			}
			seen = append(seen, canonical)

			v := Value{Field: field, Reservation: shard.ReservationID(name, canonical), Text: text}
			if isAttribute && value[0] == '[' {
				v.Index = strconv.Itoa(at)
			}
			gained = append(gained, v)
		}
	}

	return gained
}

// MostGained returns a quick upper bound on the values that a write of a user's email and attributes gains.
func MostGained(constraints []shard.Constraint, user *shard.Record) (n int) {
	for _, c := range constraints {
		value := user.Email
		if key, isAttribute := strings.CutPrefix(shard.FieldOf(c.Field), shard.AttributePrefix); isAttribute {
			value = attributes.Get(user.Attributes, key)
		}
		if value != "" {
			n += min(1+strings.Count(value, `","`), shard.MaxElements)
		}
	}

	return n
}

// maxElements returns how long an array the named constraint allows, or 0 if it allows none.
func maxElements(name string) int {
	if shard.HasOption(name, shard.Each) {
		return shard.MaxElements
	}

	return 0
}

// hasValue reports whether a user has a value, given in its Canonical form, under the named constraint. Unlike Gained,
// it hashes nothing.
func hasValue(user *shard.Record, name, canonical string) bool {
	texts := []string{user.Email}
	if key, isAttribute := strings.CutPrefix(shard.FieldOf(name), shard.AttributePrefix); isAttribute {
		texts, _ = attributes.Strings(attributes.Get(user.Attributes, key), maxElements(name))
	}

	for _, text := range texts {
		if Canonical(name, text, user.Group) == canonical {
			return true
		}
	}

	return false
}

// Includes reports whether one of the values has the given reservation.
func Includes(values []Value, reservation string) bool {
	for _, v := range values {
		if v.Reservation == reservation {
			return true
		}
	}

	return false
}

// Expected returns the Detail of the reply WrongType for a field.
func Expected(constraints []shard.Constraint, field string) string {
	for _, c := range constraints {
		if shard.FieldOf(c.Field) == field && !shard.HasOption(c.Field, shard.Each) {
			return ""
		}
	}

	return fmt.Sprintf("expected an array of at most %d strings, because each element is unique", shard.MaxElements)
}

// Listed returns the Detail of the reply Unreserved for a write that gains some values. No part of a value has a comma
// or a space, so a word for each value has its Field, Index and Reservation: "email,,ID1 attributes.logins,0,ID2".
func Listed(gained []Value) string {
	words := make([]string, len(gained))
	for i, v := range gained {
		words[i] = v.Field + "," + v.Index + "," + v.Reservation
	}

	return strings.Join(words, " ")
}

// parseListed is the inverse of Listed.
func parseListed(detail string) (values []Value) {
	for word := range strings.FieldsSeq(detail) {
		field, rest, _ := strings.Cut(word, ",")
		index, reservation, _ := strings.Cut(rest, ",")
		values = append(values, Value{Field: field, Reservation: reservation, Index: index})
	}

	return values
}
