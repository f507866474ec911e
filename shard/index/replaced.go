package index

import (
	"strings"

	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/search"
)

// Values has a user's ValueOf for each of some Fields.
type Values [Slots]search.FieldValue

// Replaced returns the shard.Entry.Replaced of a write that changes a user's values, or deletes the user. It names the
// fields whose records stay too, which shows a replica that the leader knew of their indexes (rule R108). Each former
// value is wrapped in an array, so that the empty array can mean that the records stay:
//
//	{"name":["Ada"],"attributes.city":[null],"created":[]}
func Replaced(fields *Fields, before, after *Values, result shard.Result) string {
	var text strings.Builder
	text.Grow(64)
	separator := "{"

	for i, name := range fields {
		if name == "" {
			continue
		}

		old := before[i].JSON
		if result != shard.Deleted && search.ListedAlike(old, after[i].JSON) {
			old = ""
		}
		for _, part := range [...]string{separator, `"`, name, `":[`, old, "]"} {
			text.WriteString(part)
		}
		separator = ","
	}
	text.WriteString("}")

	return text.String()
}

// past is what an entry says of the records that its user had in one index.
type past uint8

const (
	absent    past = iota // the user is new
	told                  // they follow from a value in the entry
	unchanged             // they stay as they are
	untold                // the leader did not know of the index
)

// replacedValue returns what an entry's user had in the field of the index with a slot and a name.
func replacedValue(e *shard.Entry, i shard.Index, name string) (search.FieldValue, past) {
	switch {
	case e.Result == shard.Created:
		return search.FieldValue{}, absent
	case i < shard.NumIndexes && e.Before.Known: // email and group have their own place in the entry
		old, now := e.Before.Group, e.Group
		if i == shard.EmailIndex {
			old, now = int64(e.Before.EmailHash), int64(shard.EmailHash(e.Email))
		}
		if old == now && e.Result != shard.Deleted {
			return search.FieldValue{}, unchanged
		}
		return search.FieldValue{Number: old}, told
	}

	switch wrapped := attributes.Get(e.Replaced, name); wrapped {
	case "":
		return search.FieldValue{}, untold
	case "[]":
		return search.FieldValue{}, unchanged
	default:
		value, _ := attributes.Next(wrapped) // the only element of the array
		return search.FieldValue{JSON: value}, told
	}
}
