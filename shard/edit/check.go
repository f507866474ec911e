package edit

import (
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/search"
)

// Check returns the first fault of an update's edits that does not depend on the user, or nil. Their paths must be
// results of search.Path, and their values JSON in normal form. patch is the update's merge patch.
//
// No two parts of the update may concern the same value, so their order does not matter. The exception is an array,
// from which one update may remove some elements while it adds others.
func Check(edits []shard.Edit, patch string) *attributes.Fault {
	size := len(patch)
	for i, e := range edits {
		size += len(e.Path) + len(e.Value)
		nested := nest(e.Path, e.Value)
		normal, fault := attributes.Normalize([]byte(nested))

		var reason string
		switch {
		case i == shard.MaxEdits:
			reason = fmt.Sprintf("expected at most %d paths in increment, add and remove together", shard.MaxEdits)
		case size > attributes.MaxPatch:
			reason = attributes.TooLarge
		case fault != nil:
			reason = fault.Reason
		case normal != nested:
			reason = "expected JSON without white space or optional escapes"
		case e.Op == shard.Increment && typeOf(e.Value) != "a number":
			reason = "expected a number, found " + typeOf(e.Value)
		case e.Op != shard.Increment && typeOf(e.Value) != "an array":
			reason = "expected an array of elements, found " + typeOf(e.Value)
		case locate(patch, e.Path).value != "":
			reason = "the path is named twice: attributes sets it too, or a part of it"
		case e.Op == shard.Increment:
			_, reason = sum("0", e.Value)
		}
		if reason != "" {
			return faultOf(e, reason)
		}

		for _, earlier := range edits[:i] {
			exchanges := earlier.Path == e.Path && earlier.Op == shard.Remove && e.Op == shard.Add
			switch {
			case exchanges && combine(shard.Remove, elementsOf(earlier.Value), elementsOf(e.Value)) != earlier.Value:
				return faultOf(e, "an element is named twice: remove has it too")
			case !exchanges && overlap(earlier.Path, e.Path):
				return faultOf(e, "the path is named twice: "+shard.EditNames[earlier.Op]+" has it too, or a part of it")
			}
		}
	}

	return nil
}

// foreignOperators are the names, as JSON, by which another store computes a value.
var foreignOperators = []string{`"$inc"`, `"$mul"`, `"$set"`, `"$unset"`, `"$push"`, `"$pull"`, `"$addToSet"`}

// CheckPatch returns the fault of a merge patch that would store one of those operators, or turn a number or an array
// into an object. That is nearly always such an operator too, or a position, as in {"roles":{"0":…}}.
func CheckPatch(stored, patch string) *attributes.Fault {
	const remedy = `; compute with "increment", "add" or "remove" beside "attributes"`
	type pair struct{ place, stored, patch string }

	for open := append(make([]pair, 0, 4), pair{"attributes", stored, patch}); len(open) > 0; open = open[1:] {
		for members := open[0].patch; attributes.HasMember(members); {
			name, afterName := attributes.Next(members)
			var change string
			change, members = attributes.Next(afterName)
			if slices.Contains(foreignOperators, name) && change != "null" {
				return &attributes.Fault{Place: open[0].place, Reason: name + " would be stored as a key" + remedy}
			}
			if change[0] != '{' {
				continue
			}

			key, _ := jsontext.AppendUnquote(nil, name) // the patch is in normal form
			inner := pair{place: open[0].place + "." + string(key), patch: change}
			if member := search.FromKey(open[0].stored, name+":"); member != "" {
				value, _ := attributes.Next(member)
				switch kind := typeOf(value); kind {
				case "an object":
					inner.stored = value
				case "a number", "an array":
					return &attributes.Fault{Place: inner.place, Reason: "an update does not turn " + kind + " into an object" +
						remedy + ". To discard the value, first set it to null"}
				}
			}
			open = append(open, inner)
		}
	}

	return nil
}

// overlap reports whether one path is the other, or leads into it. Each key is quoted, so none is the start of another.
func overlap(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// faultOf returns the fault of an edit.
func faultOf(e shard.Edit, reason string) *attributes.Fault {
	place := []byte("attributes")
	for name := range strings.SplitSeq(e.Path, search.PathSeparator) {
		place, _ = jsontext.AppendUnquote(append(place, '.'), name)
	}

	return &attributes.Fault{Place: string(place), Reason: shard.EditNames[e.Op] + ": " + reason}
}

// FirstNamed returns the first of some top-level attributes that a change sets, edits or tests, or "" if it names none.
func FirstNamed(c *shard.Change, keys []string) string {
	if key := attributes.FirstOf(c.Attributes, keys); key != "" || len(keys) == 0 {
		return key
	}

	for _, e := range c.Edits {
		if key, _ := search.TopKey(e.Path); slices.Contains(keys, key) {
			return key
		}
	}
	for _, t := range c.If {
		if key, _ := search.TopKey(t.Field); slices.Contains(keys, key) {
			return key
		}
	}

	return ""
}

// Digest returns the shard.Entry.Edits of a write. It does not depend on the order of the edits, because a client may
// encode a map again for each attempt.
func Digest(edits []shard.Edit) (digest uint32) {
	if len(edits) == 0 {
		return 0
	}
	for _, e := range edits {
		digest += uint32(xxhash.Sum64String(shard.EditNames[e.Op] + e.Path + e.Value))
	}

	return max(digest, 1)
}
