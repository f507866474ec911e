package workload

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"tandem/shard/attributes"
)

// The fields that the mix unique expects to be unique.
const (
	EmailField    = "email"
	UsernameField = "attributes.username"
	BadgeField    = "attributes.badge"  // only with Workload.Arrays
	ArrayField    = "attributes.linked" // likewise; an array
)

// Constraints returns the value of --indexes that a workload's races expect.
func Constraints(w Workload) string {
	names := []string{EmailField, UsernameField}
	if w.Options {
		names = []string{EmailField + "+per-group", UsernameField + "+ignore-case"}
	}
	if w.Arrays {
		names = append(names, BadgeField, ArrayField+"+each")
	}
	return strings.Join(names, ":unique,") + ":unique"
}

// The domains of contested emails. Users of different groups share those of tenantDomain, so a sample says how it is
// compared.
const (
	raceDomain   = "@race.example.org"
	tenantDomain = "@tenants.example.org"
)

// UniqueFields lists the fields that can be raced for. It is read-only.
var UniqueFields = [...]string{EmailField, UsernameField, BadgeField, ArrayField}

// providers are the prefixes that turn a contested value into elements of ArrayField.
var providers = [...]string{"github:", "google:", "passkey:"}

// Races are run in heats, each with its own users and values. A heat is long enough for a value to be contested again
// after a fault, and short enough that no user collects more writes without a response than its check can handle.
const (
	heatOperations = 512
	heatUsers      = 24
	heatValues     = 16 // of each field
)

// ValuesOf returns a user's values of a unique field as the cluster compares them. Only an array has several.
func ValuesOf(u User, field string) (values []string) {
	key, isAttribute := strings.CutPrefix(field, "attributes.")
	switch {
	case !isAttribute && isTenant(u):
		return []string{fmt.Sprint(strings.ToLower(u.Email), " in group ", u.Group)}
	case !isAttribute && u.Email != "":
		return []string{strings.ToLower(u.Email)}
	case !isAttribute || !strings.Contains(u.Attributes, key):
		return nil
	}

	var members map[string]any
	_ = json.Unmarshal([]byte(u.Attributes), &members) // anything but a string counts as no value
	elements, isArray := members[key].([]any)
	if !isArray {
		elements = []any{members[key]}
	}
	for _, element := range elements {
		if text, _ := element.(string); text != "" {
			// Values differ in case or composition only where the cluster ignores that.
			values = append(values, strings.ReplaceAll(strings.ToLower(text), "e\u0301", "é"))
		}
	}
	return values
}

func isTenant(u User) bool { return strings.HasSuffix(strings.ToLower(u.Email), tenantDomain) }

// HasValue reports whether a value is among those that ValuesOf returns.
func HasValue(u User, field, value string) bool { return slices.Contains(ValuesOf(u, field), value) }

// WithValue returns u with a unique field replaced. Only ArrayField takes more than one value.
func WithValue(u User, field string, values ...string) User {
	key, isAttribute := strings.CutPrefix(field, "attributes.")
	if !isAttribute {
		u.Email = values[0]
		return u
	}

	members := map[string]any{key: values[0]}
	if field == ArrayField {
		members[key] = values
	}
	patch, _ := json.Marshal(members) // strings always encode
	u.Attributes = attributes.Merge(u.Attributes, string(patch))
	return u
}

// Lookups returns an OpLookup for each unique value of a user, except for an email that no race is about.
func Lookups(u User) (lookups []Operation) {
	for _, field := range UniqueFields {
		for _, value := range ValuesOf(u, field) {
			sought := WithValue(User{}, field, value)
			if field == EmailField && isTenant(u) {
				sought = User{Email: strings.ToLower(u.Email), Group: u.Group}
			} else if field == EmailField && !strings.HasSuffix(value, raceDomain) {
				continue // it does not tell whether its lookup needs a group
			}
			lookups = append(lookups, Operation{Kind: OpLookup, User: sought})
		}
	}
	return lookups
}

// Sought returns the field and the value that an OpLookup asks for.
func Sought(op Operation) (field, value string) {
	for _, field := range UniqueFields {
		if values := ValuesOf(op.User, field); len(values) > 0 {
			return field, values[0]
		}
	}
	return "", ""
}

// Racers returns the concurrent operations that an OpRace consists of. Two users are created with, or changed to, the
// same values of some unique fields. Meanwhile one of these is looked up, and a third user is deleted or read.
func Racers(w Workload, race Operation) []Operation {
	heat := race.Number / heatOperations
	draw := func(n, below uint64) uint64 { return hash(hash(w.Seed+race.Number*golden64)+n) % below }
	racer := func(n uint64, kind string) Operation {
		key := (hash(heat) + draw(n, heatUsers)) % w.Records
		return Operation{Number: race.Number, Kind: kind, Key: key, User: User{ID: userOf(w, key).ID}}
	}

	contests := [][]string{{EmailField}, {UsernameField}, {EmailField, UsernameField}}
	if w.Arrays {
		contests = append(contests, []string{ArrayField}, UniqueFields[:], UniqueFields[:])
	}
	fields := contests[draw(0, uint64(len(contests)))]
	value := fmt.Sprintf("%d.%d.%d%s", w.Users, heat, draw(1, heatValues), raceDomain)
	usernames := []string{value, value}
	if w.Options { // with fewer values, an update often changes only the group
		value = fmt.Sprintf("%d.%d.%d%s", w.Users, heat, draw(1, heatValues/2), tenantDomain)
		usernames = []string{"é" + value, "E\u0301" + strings.ToUpper(value)}
	}
	emails := []string{value, strings.ToUpper(value)}
	spelled := func(u User, field string, n uint64) User {
		switch field {
		case UsernameField:
			return WithValue(u, field, usernames[n])
		case BadgeField:
			return WithValue(u, field, value)
		case ArrayField:
			return WithValue(u, field, elementsOf(u, value, draw(11+n, math.MaxUint64))...)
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

// elementsOf returns a racer's array, or the one element of a lookup. Two racers' arrays overlap in any part and order.
// Each also has its user's id, an element that an update must keep while it adds and frees others.
func elementsOf(u User, value string, seed uint64) (elements []string) {
	random := rand.New(rand.NewPCG(seed, 0))
	for _, i := range random.Perm(len(providers)) {
		elements = append(elements, providers[i]+value)
	}
	if u.ID == "" {
		return elements[:1]
	}

	linked := 1 + random.IntN(len(elements))
	return slices.Insert(elements[:linked], random.IntN(linked+1), u.ID)
}
