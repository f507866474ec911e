package search

import (
	"encoding/binary"
	"math/bits"
	"strings"

	"tandem/shard/attributes"
)

// FromKey returns attributes in normal form from the colon after a top-level key on, or "". name is the key as JSON,
// with that colon. A scan spends much of its time here, so it jumps to the key instead of reading the members before
// it; BenchmarkMatchAttribute shows the gain.
func FromKey(text, name string) string {
	depth, read := 0, 0 // the number of open objects after that many bytes, which end outside a string
	const ones = 0x0101010101010101
	initials, colon := ones*uint64(name[1]), len(name)-2

	for at := 2; at+colon < len(text); at++ { // at follows the key's opening quote
		// Test eight places at once for the key's first byte and its colon. strings.Index stops at every first byte.
		for raw := []byte(text); at+colon+8 < len(raw); at += 8 {
			differences := binary.LittleEndian.Uint64(raw[at:at+8]) ^ initials
			differences |= binary.LittleEndian.Uint64(raw[at+colon:at+colon+8]) ^ (ones * ':')
			if zeros := (differences - ones) &^ differences & (ones << 7); zeros != 0 {
				at += bits.TrailingZeros64(zeros) / 8
				break
			}
		}
		if text[at+colon] != ':' || !strings.HasPrefix(text[at-1:], name) {
			continue
		}

		// Often no nested object precedes the key. An unescaped quote before a letter can only begin a string.
		isLetter := (name[1]|0x20)-'a' < 26
		if read == 0 && isLetter && text[at-2] != '\\' && strings.IndexByte(text[1:at], '{') < 0 {
			return text[at+colon:]
		}

		// Without escapes, a byte is outside strings if an even number of quotes precede it.
		between := text[read : at-1]
		if strings.Contains(between, `\`) || strings.Count(between, `"`)%2 != 0 { // in doubt, read each member
			for attributes.HasMember(text) {
				found, afterName := attributes.Next(text)
				if found == name[:len(name)-1] {
					return afterName
				}
				_, text = attributes.Next(afterName)
			}
			return ""
		}
		for _, brace := range [...]byte{'{', '}'} {
			rest, quotes := between, 0
			for i := strings.IndexByte(rest, brace); i >= 0; i = strings.IndexByte(rest, brace) {
				quotes += strings.Count(rest[:i], `"`)
				depth += (1 - quotes%2) * nesting(brace)
				rest = rest[i+1:]
			}
		}
		if depth == 1 {
			return text[at+colon:]
		}
		read = at - 1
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

// AppendValues appends what the value that FromKey found has under a path of further names. With members, an array
// under a key stands for its members.
func AppendValues(values []string, text string, path []string, members bool) []string {
	objects, entered := 0, 0 // the open objects on the path; those and arrays
	for text != "" && (entered > 0 || text[0] == ':') {
		switch before := text[0]; {
		case before == '}', before == ']':
			objects, entered = objects+nesting(before), entered-1
			text = text[1:]
		case text[1] == '{' && objects < len(path), text[1] == '[' && members && before == ':':
			objects, entered = objects+nesting(text[1]), entered+1
			text = text[1:]
		case text[1] == '{' && entered == 0: // it only matters whether an object is empty, so leave it unread
			return append(values, text[1:3])
		default:
			item, rest := attributes.Next(text)
			isName := rest[0] == ':'
			if isName && !strings.HasPrefix(text[1:], path[objects-1]) {
				_, rest = attributes.Next(rest)
			} else if !isName && item != "" && objects == len(path) {
				values = append(values, item)
			}
			text = rest
		}
	}

	return values
}
