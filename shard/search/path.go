package search

import (
	"encoding/binary"
	"encoding/json/jsontext"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf8"

	"tandem/shard/attributes"
)

// FromKey returns attributes in normal form from the colon after a top-level key on, or "" if they lack the key. name
// is the key as JSON, with that colon: {"a":1,"b":2} and "b": give :2}.
//
// A scan spends much of its time here, so it searches for the name instead of reading the members before it;
// BenchmarkMatchAttribute shows the gain. The name may also occur in a string or a nested object, so each occurrence
// must then be shown to be at the top level.
func FromKey(text, name string) string {
	const ones = 0x0101010101010101 // times a byte, it repeats that byte eight times
	initials := ones * uint64(name[1])
	colon := len(name) - 2 // how far the colon lies after the key's first byte

	read := 0  // the braces in text[:read] are counted; that part ends outside a string
	depth := 0 // the number of objects that are open after it

	for at := 2; at+colon < len(text); at++ { // at follows the key's opening quote
		// Find the next occurrence. Test eight places at once for the key's first byte and its colon, which leaves a zero
		// byte in differences where both match. strings.Index would stop at every first byte.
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

		// The usual case: no nested object precedes the name. An unescaped quote before a letter can only begin a string.
		isLetter := (name[1]|0x20)-'a' < 26
		beginsString := isLetter && text[at-2] != '\\'
		if read == 0 && beginsString && strings.IndexByte(text[1:at], '{') < 0 {
			return text[at+colon:]
		}

		// Without escapes, a byte is outside strings if an even number of quotes precede it. If the name may be inside
		// one, give up the search and read each member.
		between := text[read : at-1]
		if strings.Contains(between, `\`) || strings.Count(between, `"`)%2 != 0 {
			for attributes.HasMember(text) {
				found, afterName := attributes.Next(text)
				if found == name[:len(name)-1] {
					return afterName
				}
				_, text = attributes.Next(afterName)
			}
			return ""
		}

		// The name is a key. Count the braces outside strings to learn whether it belongs to the outermost object.
		for _, brace := range [...]byte{'{', '}'} {
			rest, quotes := between, 0
			for i := strings.IndexByte(rest, brace); i >= 0; i = strings.IndexByte(rest, brace) {
				quotes += strings.Count(rest[:i], `"`)
				outside := 1 - quotes%2 // 1 outside a string, and 0 inside
				depth += outside * nesting(brace)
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

// Reach says which arrays stand for their elements.
type Reach int

// The reaches.
const (
	NoArrays     Reach = iota
	ArraysOnPath       // but not one at its end
	AllArrays
)

// AppendValues appends the values that lie under a path of further names in text, a result of FromKey. Except with
// ArraysOnPath, an object at the end of the path may be cut to its first two bytes. inArray reports whether it has
// entered an array.
//
//	text                     path  reach         values
//	:{"b":[1,2]}}            "b":  NoArrays      [1,2]
//	:[{"b":1},{"b":[2,3]}]}  "b":  ArraysOnPath  1 and [2,3]
//	:[{"b":1},{"b":[2,3]}]}  "b":  AllArrays     1, 2 and 3
func AppendValues(values []string, text string, path []string, reach Reach) (_ []string, inArray bool) {
	entered := 0 // the objects and arrays that are open
	objects := 0 // the objects among those; the keys of the innermost are compared with path[objects-1]

	// text always begins with the punctuation that precedes the next name or value.
	for text != "" && (entered > 0 || text[0] == ':') {
		entersArray := reach == AllArrays || (reach == ArraysOnPath && objects < len(path))

		switch before := text[0]; {
		case before == '}', before == ']': // leave an object or an array
			objects += nesting(before)
			entered--
			text = text[1:]
		case text[1] == '{' && objects < len(path), // enter an object on the path
			text[1] == '[' && entersArray && before == ':': // or an array, unless it is an element itself
			objects += nesting(text[1])
			inArray = inArray || text[1] == '['
			entered++
			text = text[1:]
		case text[1] == '{' && entered == 0 && reach != ArraysOnPath: // it only matters whether it is empty
			return append(values, text[1:3]), false
		default: // skip a member that is off the path, or take a value at its end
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

	return values, inArray
}

// measureOf returns the size or the type of a JSON value in normal form, as JSON. sought is what that is compared with.
// A value without a size has null.
func measureOf(measure Op, value, sought string) string {
	if measure == TypeOf {
		if name, ok := typesByInitial[value[0]]; ok {
			return name
		}
		if sought == `"integer"` && !strings.ContainsAny(value, ".eE") {
			return sought
		}
		return `"number"`
	}

	size := 0
	switch value[0] {
	case '"':
		text, _ := jsontext.AppendUnquote(make([]byte, 0, 64), value) // the normal form is valid
		size = utf8.RuneCount(text)
	case '[', '{':
		for rest := value; len(rest) > len("[]"); {
			if rest[0] != ':' {
				size++
			}
			_, rest = attributes.Next(rest)
		}
	default:
		return "null"
	}

	return strconv.Itoa(size)
}

var typesByInitial = map[byte]string{'n': `"null"`, 't': `"boolean"`, 'f': `"boolean"`, '"': `"string"`, '[': `"array"`,
	'{': `"object"`}
