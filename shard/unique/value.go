package unique

import (
	"tandem/shard"
	"tandem/shard/attributes"
)

// Value is a user's value of a unique field.
type Value struct {
	Field       string
	Reservation string // the id of its reservation; "" if the value is not a string
}

// Gained returns the unique values that a user has after a write, and did not have before it. Empty and missing values
// are exempt. With an empty record before, it returns all of a user's values.
func Gained(constraints []shard.Constraint, before, after *shard.Record) (gained []Value) {
	for i := range constraints {
		field := constraints[i].Field
		old, text := before.Email, after.Email
		wasText, isText := true, true
		if field != shard.EmailField && before.Attributes == after.Attributes {
			continue
		} else if field != shard.EmailField {
			old, wasText = attributes.Text(before.Attributes, field[len(shard.AttributePrefix):])
			text, isText = attributes.Text(after.Attributes, field[len(shard.AttributePrefix):])
		}

		switch {
		case text == "", text == old && isText == wasText:
		case !isText:
			gained = append(gained, Value{Field: field})
		case field != shard.EmailField || !shard.Matches(&shard.Filter{Fields: shard.HasEmail, Email: old}, text, 0):
			gained = append(gained, Value{field, shard.ReservationID(field, text)})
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
