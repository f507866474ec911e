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

	// ConstraintsWithOptions replaces it for Workload.Options.
	ConstraintsWithOptions = EmailField + "+per-group:unique," + UsernameField + "+ignore-case:unique"
)

// tenantDomain marks the emails that users of different groups share, so that a sample says how it is compared.
const tenantDomain = "@tenants.example.org"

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
		email := strings.ToLower(u.Email)
		if strings.HasSuffix(email, tenantDomain) {
			return fmt.Sprint(email, " in group ", u.Group)
		}
		return email
	}
	if !strings.Contains(u.Attributes, "username") {
		return ""
	}

	var attributes struct{ Username string }
	_ = json.Unmarshal([]byte(u.Attributes), &attributes) // anything but a string counts as no value

	// Usernames differ in case or composition only where the cluster ignores that.
	return strings.ReplaceAll(strings.ToLower(attributes.Username), "e\u0301", "é")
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
	usernames := []string{value, value}
	if w.Options { // with fewer values, an update often changes only the group
		value = fmt.Sprintf("%d.%d.%d%s", w.Users, heat, draw(1, heatValues/2), tenantDomain)
		usernames = []string{"é" + value, "E\u0301" + strings.ToUpper(value)}
	}
	emails := []string{value, strings.ToUpper(value)}
	spelled := func(u User, field string, n uint64) User {
		if field == UsernameField {
			return WithValue(u, field, usernames[n])
		}
		if w.Options {
			u.Group = int64(1 + draw(9+n, 2))
		}
		return WithValue(u, field, emails[n])
	}

	ops := []Operation{
		{Number: race.Number, Kind: OpLookup, User: spelled(User{}, fields[draw(2, uint64(len(fields)))], 0)},
		racer(3, []string{OpDelete, OpGet}[draw(4, 2)]),
	}

	for n := range uint64(2) {
		op := racer(5+n, []string{OpCreate, OpUpdate}[draw(7+n, 2)])
		if op.Kind == OpCreate {
			op.User = userOf(w, op.Key)
		}
		op.User.Name = uniqueName(w, fmt.Sprint("Racer ", n), race.Number)
		for _, field := range fields {
			op.User = spelled(op.User, field, n)
		}
		ops = append(ops, op)
	}
	return ops
}
