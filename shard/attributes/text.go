package attributes

import (
	"bytes"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// Text returns the string that attributes in normal form have under a top-level key, which needs no escapes. If the key
// is missing or null, the string is empty. If it has any other value, isText is false and text is that value's JSON.
func Text(attributes, key string) (text string, isText bool) {
	if !strings.Contains(attributes, key) {
		return "", true
	}

	dec := jsontext.NewDecoder(bytes.NewBufferString(attributes), jsontext.AllowDuplicateNames(true))
	_, err := dec.ReadToken()
	for err == nil && dec.PeekKind() == '"' {
		var name, value jsontext.Value
		name, _ = dec.ReadValue() // an error recurs in the next read
		found := len(name) == len(key)+2 && string(name[1:1+len(key)]) == key
		value, err = dec.ReadValue()

		switch {
		case !found || err != nil || value.Kind() == 'n':
		case value.Kind() != '"':
			return string(value), false
		default:
			unquoted, _ := jsontext.AppendUnquote(nil, value) // the decoder has validated it
			return string(unquoted), true
		}
	}

	return "", true
}
