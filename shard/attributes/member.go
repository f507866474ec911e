package attributes

import (
	"encoding/json/jsontext"
	"slices"
	"strings"
)

// Next returns the name or value that follows the first byte of text, and the rest. text is the remainder of an object
// in normal form, from a brace, bracket, comma or colon on, and so is rest: {"a":[1]} gives "a" and :[1]}.
// It runs for each user of a scan or a response, so it neither validates nor allocates, and is small enough to inline.
func Next(text string) (item, rest string) {
	for i, depth := 1, 0; ; i++ {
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
				return text[1:i], text[i:]
			}
			depth--
		case ',', ':':
			if depth == 0 {
				return text[1:i], text[i:]
			}
		}
	}
}

// HasMember reports whether a member follows the brace or comma at the start of text.
func HasMember(text string) bool { return len(text) > 1 && text[1] == '"' }

// keyOf takes the quotes off a name.
func keyOf(name string) string { return name[1 : len(name)-1] }

// FirstOf returns the first top-level key of attributes or a patch that is among keys, or "" if none is.
func FirstOf(text string, keys []string) string {
	for len(keys) > 0 && HasMember(text) {
		name, afterName := Next(text)
		if slices.Contains(keys, keyOf(name)) {
			return keyOf(name)
		}
		_, text = Next(afterName)
	}

	return ""
}

// Get returns the JSON that attributes in normal form have under a top-level key, which needs no escapes. If the key is
// missing or null, it returns "".
func Get(attributes, key string) (value string) {
	for HasMember(attributes) {
		name, afterName := Next(attributes)
		value, attributes = Next(afterName)
		if keyOf(name) == key && value != "null" {
			return value
		}
	}

	return ""
}

// Strings returns the texts in a result of Get. ok is false unless that is empty, a string, or an array of strings with
// at most maxElements of them. With 0, no array is accepted.
func Strings(value string, maxElements int) (texts []string, ok bool) {
	if maxElements == 0 || !strings.HasPrefix(value, "[") {
		value, maxElements = "["+value+"]", 1
	}

	texts = make([]string, 0, min(maxElements, 1+strings.Count(value, ",")))
	for len(value) > len("[]") {
		element, rest := Next(value)
		if element[0] != '"' || len(texts) == maxElements {
			return nil, false
		}

		text := keyOf(element)
		if strings.Contains(text, `\`) {
			unquoted, _ := jsontext.AppendUnquote(nil, element) // the normal form is valid
			text = string(unquoted)
		}
		texts, value = append(texts, text), rest
	}

	return texts, true
}
