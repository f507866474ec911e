package attributes

import (
	"cmp"
	"strings"
)

// merging is an object whose members are being written.
type merging struct {
	kept, added string            // what is left of the object and of its patch, as for Next
	changes     map[string]string // the patch's values that are not used yet, by name
}

// Merge applies a merge patch to attributes (RFC 7396). Both are in normal form, and so is the result. An empty patch
// changes nothing. Members keep their order, and new ones follow them.
func Merge(current, patch string) string {
	if !isObject(patch) {
		return Whole(cmp.Or(patch, current))
	}

	var out strings.Builder
	out.Grow(len(current) + len(patch))
	out.WriteByte('{')

	// open is the stack of objects that are being written. Each turn takes one member of the innermost: first those that
	// it had, and then those of its patch.
	for open := append(make([]merging, 0, 4), startMerging(current, patch)); len(open) > 0; {
		inner := &open[len(open)-1]

		var name, value string
		switch {
		case HasMember(inner.kept):
			name, inner.kept = Next(inner.kept)
			value, inner.kept = Next(inner.kept)
		case HasMember(inner.added):
			name, inner.added = Next(inner.added)
			_, inner.added = Next(inner.added)
		default:
			out.WriteByte('}')
			open = open[:len(open)-1]
			continue
		}

		// Each change is used once, so a member of the patch that the object had is skipped when its turn comes.
		change := inner.changes[name]
		if change != "" {
			delete(inner.changes, name)
		}
		isUsed := change == "" && value == ""
		if change == RemoveAll || isUsed {
			continue
		}

		if !strings.HasSuffix(out.String(), "{") {
			out.WriteByte(',')
		}
		out.WriteString(name)
		out.WriteByte(':')
		if isObject(change) {
			out.WriteByte('{')
			open = append(open, startMerging(value, change))
		} else {
			out.WriteString(cmp.Or(change, value))
		}
	}

	return Whole(out.String())
}

func isObject(text string) bool { return text != "" && text[0] == '{' }

// startMerging prepares to apply a patch to a value. Any value but an object counts as an empty one.
func startMerging(value, patch string) merging {
	m := merging{added: patch, changes: map[string]string{}}
	if isObject(value) {
		m.kept = value
	}
	for HasMember(patch) {
		name, rest := Next(patch)
		m.changes[name], patch = Next(rest)
	}

	return m
}
