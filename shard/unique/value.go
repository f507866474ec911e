package unique

import (
	"tandem/shard"
	"tandem/shard/attributes"
)

// Value is a user's value of a unique field.
type Value struct {
	Field       string // without options, except in a lookup
	Reservation string // the id of its reservation; "" if the value is not a string
}

// Gained returns the unique values that a user has after a write, and did not have before it. Empty and missing values
// are exempt. With an empty record before, it returns all of a user's values.
func Gained(constraints []shard.Constraint, before, after *shard.Record) (gained []Value) {
	for i := range constraints {
		name := constraints[i].Field
		field := shard.FieldOf(name)
		moved := before.Group != after.Group && shard.HasOption(name, shard.PerGroup)
		old, text := before.Email, after.Email
		wasText, isText := true, true
		if field != shard.EmailField && before.Attributes == after.Attributes && !moved {
			continue
		} else if field != shard.EmailField {
			old, wasText = attributes.Text(before.Attributes, field[len(shard.AttributePrefix):])
			text, isText = attributes.Text(after.Attributes, field[len(shard.AttributePrefix):])
		}

		switch {
		case text == "", text == old && isText == wasText && !moved:
		case !isText:
			gained = append(gained, Value{Field: field})
		default:
			value := Canonical(name, text, after.Group)
			if !wasText || old == "" || value != Canonical(name, old, before.Group) {
				gained = append(gained, Value{field, shard.ReservationID(name, value)})
			}
		}
	}

	return gained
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
