// Package preview shows the writes that a dry run has left out, field by field and without private values.
package preview

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/cli/progress"
	"tandem/shard/attributes"
	"tandem/wire/api"
)

// Write is a write that a dry run has left out.
type Write struct {
	Op     string    `json:"op"`
	ID     string    `json:"id"`
	Before *api.User `json:"before"` // nil for a create
	After  *api.User `json:"after"`  // nil for a delete
}

// fieldChange is a field of a user as a dry run shows it, before and after a write.
type fieldChange struct{ name, before, after string }

// What a dry run shows in place of a value.
const (
	noValue     = "(none)"
	unknownTime = "(unknown)"
)

// Describe lists writes, with a line for each field that they change.
func Describe(writes []Write) string {
	var text strings.Builder

	for _, w := range writes {
		fmt.Fprintln(&text, w.Op, progress.Printable(w.ID))
		for _, field := range compareFields(cmp.Or(w.Before, w.After), cmp.Or(w.After, w.Before)) {
			switch shown := field.name + ": " + field.before; {
			case field.before != field.after:
				fmt.Fprintf(&text, "  %s -> %s\n", progress.Printable(shown), progress.Printable(field.after))
			case w.Op != "update" && field.before != unknownTime:
				fmt.Fprintf(&text, "  %s\n", progress.Printable(shown))
			}
		}
	}

	return text.String()
}

// compareFields returns the fields of two versions of a user. Each top-level attribute is a field.
func compareFields(before, after *api.User) []fieldChange {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`) // so that no text can pass for an escape or a closing quote
	fields := []fieldChange{
		{"name", `"` + escape.Replace(before.Name) + `"`, `"` + escape.Replace(after.Name) + `"`},
		{"email", `"` + escape.Replace(before.Email) + `"`, `"` + escape.Replace(after.Email) + `"`},
		{"group", fmt.Sprint(before.Group), fmt.Sprint(after.Group)},
	}

	var old, wanted map[string]jsontext.Value
	_ = json.Unmarshal(before.Attributes, &old) // they are either empty, or an object
	_ = json.Unmarshal(after.Attributes, &wanted)
	keys := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(wanted))
	slices.Sort(keys)

	hasChangedKey := false
	for _, key := range slices.Compact(keys) {
		was, becomes := cmp.Or(string(old[key]), noValue), cmp.Or(string(wanted[key]), noValue)
		fields = append(fields, fieldChange{"attributes." + escape.Replace(key), was, becomes})
		hasChangedKey = hasChangedKey || was != becomes
	}
	if !hasChangedKey && !slices.Equal(before.Attributes, after.Attributes) { // only the order of the keys differs
		fields = append(fields, fieldChange{"attributes", string(before.Attributes), string(after.Attributes)})
	}

	return append(fields,
		fieldChange{"created", cmp.Or(before.Meta.Created, unknownTime), cmp.Or(after.Meta.Created, unknownTime)})
}

// Masked returns a copy of a user, which may be nil, with a placeholder for each private value. That says whether the
// value differs from the one that before has.
func Masked(user, before *api.User, private []string) *api.User {
	if user == nil || user.Attributes == nil {
		return user
	}

	shown := *user
	for _, key := range private {
		value, old := attributes.Keep("", string(user.Attributes), []string{key}), ""
		if before != nil {
			old = attributes.Keep("", string(before.Attributes), []string{key})
		}

		mask := "(private)"
		if old != "" && old != value {
			mask = "(private, different)"
		}
		if value != "" {
			shown.Attributes = []byte(attributes.Merge(string(shown.Attributes), `{"`+key+`":"`+mask+`"}`))
		}
	}

	return &shown
}
