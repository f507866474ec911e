package search

import (
	"encoding/binary"
	"math/bits"
	"strings"
)

// A scan spends much of its time here. Attributes are valid and in normal form, so these functions can jump to a key,
// where a JSON decoder would read and check all that precedes it.

// fromKey returns attributes from the value of a top-level key on, or "". name is the key as JSON, with a colon.
func fromKey(attributes, name string) string {
	depth, read := 0, 0 // the number of open objects after that many bytes, which end outside a string
	const ones = 0x0101010101010101
	initials, colon := ones*uint64(name[1]), len(name)-2

	for at := 2; at+colon < len(attributes); at++ { // at follows the key's opening quote
		// Test eight places at once for the key's first byte and its colon. strings.Index stops at every first byte.
		for text := []byte(attributes); at+colon+8 < len(text); at += 8 {
			differences := binary.LittleEndian.Uint64(text[at:at+8]) ^ initials
			differences |= binary.LittleEndian.Uint64(text[at+colon:at+colon+8]) ^ (ones * ':')
			if zeros := (differences - ones) &^ differences & (ones << 7); zeros != 0 {
				at += bits.TrailingZeros64(zeros) / 8
				break
			}
		}
		if at < read+2 || attributes[at+colon] != ':' || !strings.HasPrefix(attributes[at-1:], name) {
			continue
		}

		if between := attributes[read : at-1]; !strings.Contains(between, `\`) && strings.Count(between, `"`)%2 == 0 {
			// Without escapes, a brace is outside strings if an even number of quotes precede it.
			for _, brace := range [...]byte{'{', '}'} {
				rest, quotes := between, 0
				for i := strings.IndexByte(rest, brace); i >= 0; i = strings.IndexByte(rest, brace) {
					quotes += strings.Count(rest[:i], `"`)
					depth += (1 - quotes%2) * nesting(brace)
					rest = rest[i+1:]
				}
			}
			read = at - 1
		}
		for ; read < at-1; read++ {
			depth += nesting(attributes[read])
			if attributes[read] == '"' {
				read = stringEnd(attributes, read) - 1
			}
		}

		if read == at-1 && depth == 1 {
			return attributes[read+len(name):]
		}
	}

	return ""
}

// nesting returns by how much a byte changes the number of open objects.
func nesting(c byte) int {
	switch c {
	case '{':
		return 1
	case '}':
		return -1
	}

	return 0
}

// stringEnd returns the offset after the string that begins at i.
func stringEnd(text string, i int) int {
	for i++; text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}

	return i + 1
}

// appendValues appends what the value at the start of text has under a path of names, which are as in fromKey. With
// members, an array under a key stands for its members. Of an array or an object, it appends the first two bytes.
func appendValues(values []string, text string, path []string, members bool) []string {
	var objects, entered, skipped int // open objects on the path; those and arrays; others
	wanted := true                    // the next value is on the path

	for i, end := 0, 0; i < len(text) && (i == 0 || entered > 0); i = end {
		c := text[i]
		opens, closes := c == '{' || c == '[', c == '}' || c == ']'
		end = i + 1
		if c == '"' {
			end = stringEnd(text, i)
		} else if !opens && !closes && c != ',' && c != ':' {
			for text[end] != ',' && text[end] != '}' && text[end] != ']' {
				end++
			}
		}
		leadsOn := (c == '{' && objects < len(path)) || (c == '[' && members && (i == 0 || text[i-1] == ':'))

		switch {
		case skipped > 0 && opens:
			skipped++
		case skipped > 0 && closes:
			skipped--
		case skipped > 0, c == ',', c == ':':
		case closes:
			objects, entered = objects+nesting(c), entered-1
			wanted = true // if a member of an array follows
		case c == '"' && text[end] == ':':
			wanted = text[i:end+1] == path[objects-1]
		case wanted && leadsOn:
			objects, entered = objects+nesting(c), entered+1
		default:
			if opens {
				skipped = 1
			}
			if wanted && objects == len(path) {
				values = append(values, text[i:end+skipped])
			}
		}
	}

	return values
}
