package attributes

import (
	"slices"
	"strings"
)

// Paths selects members of an object by their keys, which are in normal form but have no quotes. Each key leads to the
// selection within that member. nil selects a whole value.
type Paths map[string]Paths

// AppendSelected appends prefix and the selected parts of attributes in normal form, without the hidden top-level keys.
// If nothing remains of an object, it leaves that out; if nothing remains at all, it appends nothing.
func AppendSelected(b []byte, prefix, text string, paths Paths, hidden []string) []byte {
	switch {
	case text == "":
		return b
	case paths == nil && len(hidden) == 0:
		return append(append(b, prefix...), text...)
	case paths == nil: // copy everything, and then cut each hidden member out, with the brace or comma before it
		start := len(b) + len(prefix)
		b = append(append(b, prefix...), text...)
		for unseen := len(hidden); unseen > 0 && HasMember(text); {
			name, afterName := Next(text)
			_, rest := Next(afterName)
			if slices.Contains(hidden, keyOf(name)) {
				b = append(b[:len(b)-len(text)], rest...) // b ends with text
				unseen--
			}
			text = rest
		}

		if len(b)-start <= len("{}") {
			return b[:start-len(prefix)]
		}
		b[start] = '{' // a comma, if the first member was cut out
		return b
	}

	// Copy the selected members. open is the stack of objects that are being written.
	type object struct {
		paths Paths // the selection within it
		undo  int   // the length of b without the object and its name
	}
	open := append(make([]object, 0, 4), object{paths: paths, undo: len(b)})
	b = slices.Grow(b, len(prefix)+len(text))
	b = append(append(b, prefix...), '{')

	// Each member is written with a comma after it, and the last comma becomes the closing brace.
	for len(open) > 0 {
		inner := open[len(open)-1]
		if !HasMember(text) { // the innermost object ends
			switch {
			case b[len(b)-1] == '{': // nothing was selected from it
				b = b[:inner.undo]
			case len(open) > 1:
				b = append(b[:len(b)-1], "},"...)
			default:
				b[len(b)-1] = '}'
			}
			open = open[:len(open)-1]
			_, text, _ = strings.Cut(text, "}")
			continue
		}

		name, afterName := Next(text)
		value, rest := Next(afterName)
		within, listed := inner.paths[keyOf(name)]
		shown := listed && (len(open) > 1 || !slices.Contains(hidden, keyOf(name)))
		if shown && within == nil { // copy the whole member
			b = append(append(b, text[1:len(text)-len(rest)]...), ',')
		} else if shown && isObject(value) { // continue inside it
			open = append(open, object{paths: within, undo: len(b)})
			b = append(append(b, name...), ":{"...)
			rest = afterName[1:]
		}
		text = rest
	}

	return b
}

// Keep returns the attributes next, followed by those members of current that are among keys and that next lacks.
func Keep(next, current string, keys []string) string {
	if len(keys) == 0 {
		return next
	}

	kept := Paths{}
	for _, key := range keys {
		if FirstOf(next, []string{key}) == "" {
			kept[key] = nil
		}
	}

	rest := string(AppendSelected(nil, "", current, kept, nil))
	if next == "" || rest == "" {
		return next + rest
	}

	return next[:len(next)-1] + "," + rest[1:]
}
