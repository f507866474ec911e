// Package members takes JSON objects apart without changing the order of their members or the digits of their numbers,
// and recognizes the members that hold secrets.
package members

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
)

// Member is a member of an object, or a cell with the title of its column.
type Member struct {
	Name  string
	Value jsontext.Value
}

// Read returns the members of an object, which share its memory, and none for any other value. It fails if the text is
// not exactly one value. Reusing the decoder saves allocations.
func Read(decoder *jsontext.Decoder, text []byte) ([]Member, error) {
	decoder.Reset(bytes.NewBuffer(text))
	if decoder.PeekKind() != '{' {
		return nil, json.Unmarshal(text, new(jsontext.Value))
	}
	_, _ = decoder.ReadToken()

	all := make([]Member, 0, min(4+len(text)/24, 64))
	for decoder.PeekKind() == '"' {
		token, err := decoder.ReadToken()
		if err != nil {
			return nil, err
		}
		name := token.String()

		value, err := decoder.ReadValue()
		if err != nil {
			return nil, err
		}
		end := int(decoder.InputOffset())
		all = append(all, Member{name, text[end-len(value) : end : end]})
	}

	if _, err := decoder.ReadToken(); err != nil {
		return nil, err
	}
	if _, err := decoder.ReadToken(); err != io.EOF {
		return nil, cmp.Or(err, errors.New("found several JSON values on the line; use --format json to read such a file"))
	}

	return all, nil
}

// Of returns the members of a valid object, and none for anything else.
func Of(text []byte) []Member {
	if jsontext.Value(text).Kind() != '{' {
		return nil
	}

	all, _ := Read(new(jsontext.Decoder), text)
	return all
}

// Names returns the names of members.
func Names(all []Member) []string {
	names := make([]string, len(all))
	for i, member := range all {
		names[i] = member.Name
	}
	return names
}

// ReadNames reads an object, and returns the names of its members up to any error.
func ReadNames(decoder *jsontext.Decoder) (names []string, err error) {
	_, err = decoder.ReadToken()
	for err == nil {
		var token jsontext.Token
		token, err = decoder.ReadToken()
		if token.Kind() != '"' {
			break
		}
		names = append(names, token.String())
		err = decoder.SkipValue()
	}

	return names, err
}

// Index returns the position of the member with a name, or -1.
func Index(all []Member, name string) int {
	return slices.IndexFunc(all, func(member Member) bool { return member.Name == name })
}

// At returns the value at a path, or nil. The path also leads into a string that holds JSON. In an array, a step is a
// position, or else the name, key or type of an element.
func At(value jsontext.Value, path ...string) jsontext.Value {
	for _, step := range path {
		if value.Kind() == '"' {
			value = jsontext.Value(Text(value))
		}
		if value.Kind() == '[' {
			value = element(value, step)
			continue
		}

		if !bytes.Contains(value, []byte(step)) && !slices.Contains(value, '\\') {
			return nil // most paths that a preset tries are absent, and this is much faster than parsing
		}
		all := Of(value)
		i := Index(all, step)
		if i < 0 {
			return nil
		}
		value = all[i].Value
	}

	return value
}

func element(array jsontext.Value, step string) jsontext.Value {
	var elements []jsontext.Value
	_ = json.Unmarshal(array, &elements) // text that only starts like an array has none

	for i, value := range elements {
		if step == strconv.Itoa(i) {
			return value
		}
		for _, member := range Of(value) {
			isLabel := slices.Contains([]string{"name", "key", "type"}, strings.ToLower(member.Name))
			if isLabel && Text(member.Value) == step {
				return value
			}
		}
	}

	return nil
}

// Object returns the object that has some members.
func Object(all []Member) jsontext.Value {
	size := len("{}")
	for _, member := range all {
		size += len(member.Name) + len(member.Value) + len(`"":,`)
	}

	object := append(make([]byte, 0, size), '{')
	for i, member := range all {
		if i > 0 {
			object = append(object, ',')
		}
		object, _ = jsontext.AppendQuote(object, member.Name) // fails only on invalid UTF-8
		object = append(append(object, ':'), member.Value...)
	}

	return append(object, '}')
}

// Quote returns a text as a JSON string.
func Quote(text string) jsontext.Value {
	quoted, _ := jsontext.AppendQuote(make([]byte, 0, len(text)+len(`""`)), text) // fails only on invalid UTF-8

	return quoted
}

// Text returns the text of a string, "" for null, and the JSON of any other value.
func Text(value jsontext.Value) string {
	switch kind := value.Kind(); {
	case kind == 'n':
		return ""
	case kind != '"':
		return string(value)
	}

	if end := len(value) - 1; end > 0 && value[0] == '"' && value[end] == '"' && bytes.IndexByte(value, '\\') < 0 {
		return string(value[1:end])
	}
	text, _ := jsontext.AppendUnquote(nil, value) // a decoder has validated it
	return string(text)
}

// IsEmpty reports whether a value is missing, null or the empty string.
func IsEmpty(value jsontext.Value) bool {
	return len(value) == 0 || string(value) == "null" || string(value) == `""`
}

// With returns an object with another value for one of its members.
func With(object []byte, name string, value []byte) []byte {
	all := Of(object)
	if i := Index(all, name); i >= 0 {
		all[i].Value = value
	}
	return Object(all)
}
