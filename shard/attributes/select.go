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
	case paths == nil:
		b = append(b, prefix...)
		start, copied := len(b), 0

		// i is at the brace or comma before a member. The members between two hidden ones are copied at once.
		for i, unseen := 0, len(hidden); unseen > 0 && i+2 < len(text); {
			colon, end := endOf(text, i+1), 0
			if text[colon+1] == '"' { // most bytes are in strings, which end at the next quote unless that is escaped
				end = colon + 3 + strings.IndexByte(text[colon+2:], '"')
			}
			if end == 0 || text[end-2] == '\\' {
				end = endOf(text, colon+1)
			}
			if slices.Contains(hidden, text[i+2:colon-1]) {
				b, copied = append(b, text[copied:i]...), end
				unseen--
			}
			i = end
		}

		b = append(b, text[copied:]...)
		if len(b)-start <= len("{}") {
			return b[:start-len(prefix)]
		}
		b[start] = '{'
		return b
	}

	type object struct {
		paths Paths
		undo  int // the length of b without the object and its name
	}
	open := append(make([]object, 0, 4), object{paths, len(b)})
	b = slices.Grow(b, len(prefix)+len(text))
	b = append(append(b, prefix...), '{')

	// Each member is written with a comma after it, and the last comma becomes the closing brace.
	for i := 1; len(open) > 0; {
		inner := open[len(open)-1]
		if text[i] == ',' {
			i++
		}

		switch {
		case text[i] == '}' && b[len(b)-1] == '{':
			b = b[:inner.undo]
		case text[i] == '}' && len(open) > 1:
			b = append(b[:len(b)-1], "},"...)
		case text[i] == '}':
			b[len(b)-1] = '}'
		}
		if text[i] == '}' {
			open, i = open[:len(open)-1], i+1
			continue
		}

		colon := endOf(text, i)
		key, end := text[i+1:colon-1], endOf(text, colon+1)
		within, listed := inner.paths[key]

		switch {
		case len(open) == 1 && slices.Contains(hidden, key):
		case listed && within == nil:
			b = append(append(b, text[i:end]...), ',')
		case listed && text[colon+1] == '{':
			open, end = append(open, object{within, len(b)}), colon+2
			b = append(b, text[i:end]...)
		}
		i = end
	}

	return b
}

// endOf returns the end of the name or value that begins at i, within an object in normal form. It runs for each user
// in a response, so it neither validates nor allocates, as a decoder would.
func endOf(text string, i int) int {
	for depth := 0; ; i++ {
		switch text[i] {
		case '"':
			for i++; text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case '{', '[':
			depth++
		case '}', ']':
			if depth == 0 {
				return i
			}
			depth--
		case ',', ':':
			if depth == 0 {
				return i
			}
		}
	}
}

// FirstOf returns the first top-level key of attributes or a patch that is among keys, or "" if none is.
func FirstOf(text string, keys []string) string {
	for i := 1; len(keys) > 0 && i < len(text) && text[i] == '"'; {
		colon := endOf(text, i)
		if key := text[i+1 : colon-1]; slices.Contains(keys, key) {
			return key
		}
		i = endOf(text, colon+1) + 1
	}

	return ""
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
