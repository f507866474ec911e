package frametext

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"tandem/wire"
)

// ParseRequest parses a request that a person typed into the object that Make expects. The line, which must not be
// blank, is either a JSON object or shorthand: a kind followed by name=value pairs, as in "get id=13AE742". In
// shorthand, the fields of the frame's user record are written like top-level fields, and a bare word is the id. No
// field may be given twice, or the last word of "id=1 name=Ada King" would select another user. Errors wrap ErrLine.
func ParseRequest(table []wire.Layout, line string) (map[string]any, error) {
	if strings.HasPrefix(line, "{") {
		return ParseObject([]byte(line))
	}

	words := strings.Fields(line)
	kind, err := findKind(table, words[0])
	if err != nil {
		return nil, err
	}

	object := map[string]any{KeyKind: words[0]}
	for _, word := range words[1:] {
		name, text, ok := strings.Cut(word, "=")
		if !ok {
			name = "id"
			text = word
		}

		shape, inRecord := findField(table[kind].Fields, name)
		parent := object
		if inRecord {
			parent, _ = object["record"].(map[string]any)
			if parent == nil {
				parent = map[string]any{}
				object["record"] = parent
			}
		}

		if _, isGiven := parent[name]; isGiven {
			return nil, fmt.Errorf("%w: %s is given twice, again by %q; a value with spaces needs a frame in JSON",
				ErrLine, name, word)
		}
		parent[name] = parseValue(shape, text)
	}
	return object, nil
}

// findField looks up a field name among a frame kind's fields, and then among the fields of its record. For an unknown
// name it returns the zero Shape; Make reports the error later.
func findField(fields []wire.Shape, name string) (shape wire.Shape, inRecord bool) {
	var recordFields []wire.Shape
	for _, f := range fields {
		if f.Name == name {
			return f, false
		}
		if f.Name == "record" {
			recordFields = f.Elements
		}
	}

	for _, f := range recordFields {
		if f.Name == name {
			return f, true
		}
	}
	return wire.Shape{}, false
}

// parseValue returns text unchanged for a string or bytes field. For other fields, it parses text as JSON if possible.
func parseValue(shape wire.Shape, text string) any {
	// The decoder alone would read 1,000 as 1.
	if shape.Type == wire.String || shape.Type == wire.Bytes || !json.Valid([]byte(text)) {
		return text
	}

	dec := json.NewDecoder(strings.NewReader(text))
	dec.UseNumber()

	var value any
	_ = dec.Decode(&value) // the text is valid
	return value
}

// ListFields returns a line with the fields of the named kind or, if kind is "", a line for every kind.
func ListFields(table []wire.Layout, kind string) string {
	var text strings.Builder
	for _, row := range table {
		if kind != "" && kind != row.Name {
			continue
		}

		var fields []string
		for _, f := range row.Fields {
			fields = append(fields, describeField(f))
		}
		fmt.Fprintf(&text, "  %-12s %s\n", row.Name, strings.Join(fields, " "))
	}
	return text.String()
}

// describeField returns a field's name, followed by its elements or its enumeration values if it has any.
func describeField(f wire.Shape) string {
	switch {
	case len(f.Elements) > 1:
		var names []string
		for _, e := range f.Elements {
			names = append(names, e.Name)
		}
		return f.Name + "[" + strings.Join(names, " ") + "]"

	case len(f.Words) > 0:
		names := slices.DeleteFunc(slices.Clone(f.Words), func(name string) bool { return name == "" })
		return f.Name + "(" + strings.Join(names, "|") + ")"
	}
	return f.Name
}
