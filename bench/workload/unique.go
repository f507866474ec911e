package workload

import (
	"encoding/json"
	"fmt"
	"strings"
)

// The fields that the mix unique expects to be unique.
const (
	EmailField    = "email"
	UsernameField = "attributes.username"

	// Constraints is the value of --indexes that makes them so.
	Constraints = EmailField + ":unique," + UsernameField + ":unique"
)

// UniqueFields lists these fields. It is read-only.
var UniqueFields = [...]string{EmailField, UsernameField}

// Races are run in heats, each with its own users and values. A heat is long enough for a value to be contested again
// after a fault, and short enough that no user collects more writes without a response than its check can handle.
const (
	heatOperations = 512
	heatUsers      = 24
	heatValues     = 16 // of each field
)

// ValueOf returns a user's value of a unique field as the cluster compares it, or "".
func ValueOf(u User, field string) string {
	if field == EmailField {
		return strings.ToLower(u.Email)
	}
	if !strings.Contains(u.Attributes, "username") {
		return ""
	}

	var attributes struct{ Username string }
	_ = json.Unmarshal([]byte(u.Attributes), &attributes) // anything but a string counts as no value
	return attributes.Username
}

// WithValue returns u with a value of a unique field. A username replaces all attributes.
func WithValue(u User, field, value string) User {
	if field == EmailField {
		u.Email = value
	} else {
		u.Attributes = fmt.Sprintf(`{"username":%q}`, value)
	}
	return u
}

// Sought returns the field and the value that an OpLookup asks for.
func Sought(op Operation) (field, value string) {
	field = UsernameField
	if op.User.Email != "" {
		field = EmailField
	}
	return field, ValueOf(op.User, field)
}

// Racers returns the concurrent operations that an OpRace consists of. Two users are created with, or changed to, the
// same email, the same username or both. Meanwhile one of these is looked up, and a third user is deleted or read.
func Racers(w Workload, race Operation) []Operation {
	heat := race.Number / heatOperations
	draw := func(n, below uint64) uint64 { return hash(hash(w.Seed+race.Number*golden64)+n) % below }
	racer := func(n uint64, kind string) Operation {
		key := (hash(heat) + draw(n, heatUsers)) % w.Records
		return Operation{Number: race.Number, Kind: kind, Key: key, User: User{ID: userOf(w, key).ID}}
	}

	fields := [][]string{{EmailField}, {UsernameField}, UniqueFields[:]}[draw(0, 3)]
	value := fmt.Sprintf("%d.%d.%d@race.example.org", w.Users, heat, draw(1, heatValues))
	ops := []Operation{
		{Number: race.Number, Kind: OpLookup, User: WithValue(User{}, fields[draw(2, uint64(len(fields)))], value)},
		racer(3, []string{OpDelete, OpGet}[draw(4, 2)]),
	}

	for n, email := range []string{value, strings.ToUpper(value)} {
		op := racer(uint64(5+n), []string{OpCreate, OpUpdate}[draw(uint64(7+n), 2)])
		if op.Kind == OpCreate {
			op.User = userOf(w, op.Key)
		}
		op.User.Name = uniqueName(w, fmt.Sprint("Racer ", n), race.Number)
		for _, field := range fields {
			op.User = WithValue(op.User, field, map[string]string{EmailField: email, UsernameField: value}[field])
		}
		ops = append(ops, op)
	}
	return ops
}
