package backup

import (
	"cmp"
	"encoding/json/jsontext"
	"maps"
	"slices"
	"strings"

	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/edit"
	"tandem/wire/api"
)

// In this file, a value is JSON in normal form, or "" if it is absent. A path has the names that lead to a value, each
// with its quotes.

// place is a path, with the values that a user has there and is to get.
type place struct {
	path        []string
	now, wanted string
}

// withFields returns current with the named fields of then. It passes over a path that leads through a current value
// other than an object, because it would destroy that value.
func withFields(current, then api.User, fields *api.Include) api.User {
	if fields.Omit&shard.HasName == 0 {
		current.Name = then.Name
	}
	if fields.Omit&shard.HasEmail == 0 {
		current.Email = then.Email
	}
	if fields.Omit&shard.HasGroup == 0 {
		current.Group = then.Group
	}

	type selection struct {
		place
		within attributes.Paths
	}
	text := string(current.Attributes)
	for queue := []selection{{place{nil, text, string(then.Attributes)}, fields.Paths}}; len(queue) > 0; {
		at := queue[0]
		queue = queue[1:]

		switch {
		case at.now == at.wanted:
		case at.within == nil:
			text = withValue(text, at.path, at.wanted)
		case isAbsent(at.now) || isObject(at.now):
			now, wanted := membersOf(at.now), membersOf(at.wanted)
			for _, key := range slices.Sorted(maps.Keys(at.within)) {
				name := `"` + key + `"`
				inner := place{append(slices.Clone(at.path), name), now[name], wanted[name]}
				queue = append(queue, selection{inner, at.within[key]})
			}
		}
	}
	current.Attributes = []byte(text)

	return current
}

// HasPath reports whether a user has any of the attributes that fields selects.
func HasPath(user api.User, fields api.Include) bool {
	return len(attributes.AppendSelected(nil, "", string(user.Attributes), fields.Paths, nil)) > 0
}

// Patch returns the update that turns current into the user of a pair, and a filter that holds while the values that it
// overwrites are unchanged. Unlike a replace with an ETag, that can succeed while clients write other fields. ok is
// false if a merge patch cannot make the change, or a filter cannot state those values.
func Patch(p Pair, current *api.User) (update []byte, filter string, ok bool) {
	id, _ := jsontext.AppendQuote(nil, p.ID) // an id is valid UTF-8
	patch := `{"id":` + string(id) + `}`

	var conditions []string
	if current.Meta.Created != "" { // a newer user with the id may have the same values
		conditions = []string{"created=" + current.Meta.Created}
	}

	for queue := []place{{nil, string(appendUser(nil, *current)), string(p.JSON)}}; len(queue) > 0; {
		at := queue[0]
		queue = queue[1:]

		isAllAttributes := slices.Equal(at.path, []string{`"attributes"`}) // a user without any has no such member
		switch {
		case at.now == at.wanted:
		case isAllAttributes, isObject(at.now) && isObject(at.wanted):
			now, wanted := membersOf(at.now), membersOf(at.wanted)
			all := maps.Clone(now)
			maps.Copy(all, wanted)
			for _, name := range slices.Sorted(maps.Keys(all)) {
				queue = append(queue, place{append(slices.Clone(at.path), name), now[name], wanted[name]})
			}
		default:
			condition := conditionOf(at)
			member := `{"":` + at.wanted + `}`
			losesNulls := at.wanted != "" && attributes.Merge("", member) != member
			isRefused := isObject(at.wanted) && edit.CheckPatch(`{"":`+cmp.Or(at.now, "null")+`}`, member) != nil
			if condition == "" || losesNulls || isRefused {
				return nil, "", false
			}
			conditions = append(conditions, condition)
			patch = withValue(patch, at.path, cmp.Or(at.wanted, "null"))
		}
	}
	filter = strings.Join(conditions, " AND ")
	_, bad := api.ParseCondition(&api.LastCondition{}, filter, false) // it may exceed the limits

	return []byte(patch), filter, len(bad) == 0
}

// conditionOf returns a filter for the current value of a user's field, or "" if that has elements or members.
func conditionOf(at place) string {
	field := strings.Trim(at.path[0], `"`)
	for _, name := range at.path[1:] {
		field += "." + name
	}

	switch {
	case isAbsent(at.now):
		return "NOT " + field + ":* AND NOT " + field + "!=0" // != finds empty values
	case at.now == `""`, at.now == "[]", at.now == "{}":
		return "NOT " + field + ":*"
	}
	condition, _ := api.BindFilter(field+"=?", []any{jsontext.Value(at.now)}) // it refuses arrays and objects

	return condition
}

// withValue returns an object with exactly this value at a path.
func withValue(object string, path []string, value string) string {
	if len(path) == 0 {
		return value
	}

	// A merge would blend two objects and drop nulls. So it only makes a hole, which no valid JSON contains.
	const hole = "\"\x00\""
	patch := hole
	if value == "" {
		patch = "null"
	}
	for _, name := range slices.Backward(path) {
		patch = "{" + name + ":" + patch + "}"
	}

	return strings.Replace(attributes.Merge(object, patch), hole, value, 1)
}

// membersOf returns the values of an object by name, and none for any other value.
func membersOf(value string) map[string]string {
	members := map[string]string{}
	for rest := value; isObject(value) && attributes.HasMember(rest); {
		name, afterName := attributes.Next(rest)
		members[name], rest = attributes.Next(afterName)
	}

	return members
}

func isObject(value string) bool { return strings.HasPrefix(value, "{") }

func isAbsent(value string) bool { return value == "" || value == "null" }
