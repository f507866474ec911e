package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"tandem/cli/backup"
	"tandem/gateway/api"
	"tandem/wire"
)

// fieldChange is a field of a user as a dry run shows it, before and after a write.
type fieldChange struct{ name, before, after string }

// What a dry run shows in place of a value.
const (
	noValue     = "(none)"
	unknownTime = "(unknown)"
)

// planWrites returns what the writes of a dry run would do, without the values of private attributes.
func planWrites(pretended []undoWrite, private []string) (writes []plannedWrite) {
	for _, w := range pretended {
		pair := w.pair
		if isUnmet(w.line) {
			continue
		}
		var wanted api.User
		_ = json.Unmarshal(pair.JSON, &wanted) // it is either empty, or was encoded by the fold
		wanted.Meta.Created = wire.FormatTime(pair.Created)
		if pair.Created == backup.Unrecorded {
			wanted.Meta.Created = wire.FormatTime(pair.Seen.Created)
		}

		write := plannedWrite{Op: "update", ID: pair.ID, Before: masked(w.before, nil, private),
			After: masked(&wanted, w.before, private)}
		switch {
		case !pair.Seen.Exists():
			write.Op, write.Before = "create", nil
		case !pair.Exists():
			write.Op, write.After = "delete", nil
		}
		writes = append(writes, write)
	}

	return writes
}

// describeWrites lists writes, with a line for each field that they change.
func describeWrites(writes []plannedWrite) string {
	var text strings.Builder

	for _, w := range writes {
		fmt.Fprintln(&text, w.Op, printable(w.ID))
		for _, field := range compareFields(cmp.Or(w.Before, w.After), cmp.Or(w.After, w.Before)) {
			switch shown := field.name + ": " + field.before; {
			case field.before != field.after:
				fmt.Fprintf(&text, "  %s -> %s\n", printable(shown), printable(field.after))
			case w.Op != "update" && field.before != unknownTime:
				fmt.Fprintf(&text, "  %s\n", printable(shown))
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
