package cli

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/shard/edit"
	"tandem/wire/api"
)

// operand is a flag's PATH=VALUE, with the value as JSON.
type operand struct {
	path  string
	value jsontext.Value
}

// The values of --increment, and of --add and --remove.
type (
	amount  operand
	element operand
)

// assignment splits PATH=VALUE at the first = outside the path's quotes.
var assignment = regexp.MustCompile(`(?s)^((?:"(?:\\.|[^"\\])*"|[^"=])+)=(.+)$`)

// parseOperand leaves the value as it was written.
func parseOperand(text, example string) (operand, error) {
	if _, err := parseExactText(text); err != nil {
		return operand{}, err
	}

	if parts := assignment.FindStringSubmatch(text); parts != nil {
		if strings.HasSuffix(parts[1], "+") || strings.HasSuffix(parts[1], "-") { // += or -= would create a key
			return operand{}, fmt.Errorf("expected a plain =, as in %s, found %.80q; "+
				"a key that ends in + or - needs double quotes", example, text)
		}

		_, bad := api.ParseFields(parts[1])
		if columns := api.ColumnsOf(parts[1]); len(bad) == 0 && len(columns) == 1 && len(columns[0].Keys) > 0 {
			return operand{columns[0].Name, jsontext.Value(parts[2])}, nil
		}
	}

	return operand{}, fmt.Errorf(`expected a path that begins with "attributes." and a value, as in %s, found %.80q`,
		example, text)
}

func parseAmount(text string) (amount, error) {
	parsed, err := parseOperand(text, "attributes.credits=-5")
	if err != nil {
		return amount{}, err
	}

	number := jsontext.Value(strings.TrimPrefix(string(parsed.value), "+"))
	if !number.IsValid() || number.Kind() != '0' || strings.HasPrefix(string(parsed.value), "+-") {
		return amount{}, fmt.Errorf("expected a number after the =, found %.80q", text)
	}

	return amount{parsed.path, number}, nil
}

// parseElement reads a value as a filter does: as JSON, or else as a text without its quotes.
func parseElement(text string) (element, error) {
	parsed, err := parseOperand(text, "attributes.roles=editor")
	if err != nil {
		return element{}, err
	}

	switch kind, isJSON := parsed.value.Kind(), parsed.value.IsValid(); {
	case kind == '[':
		return element{}, fmt.Errorf("expected one element, found %.80q; repeat the flag for each", text)
	case isJSON && kind == 'n': // jq prints that for a missing field
		return element{}, fmt.Errorf("expected an element other than null, found %.80q", text)
	case !isJSON && (kind == '{' || kind == '"'):
		return element{}, fmt.Errorf("expected valid JSON after the =, found %.80q", text)
	case !isJSON:
		parsed.value, _ = jsontext.AppendQuote(nil, parsed.value) // it is valid UTF-8
	}

	return element(parsed), nil
}

// changeOf returns the update that the flags describe, without an id.
func changeOf(flags updateFlags) (httpapi.Fields, error) {
	change := httpapi.Fields{Name: (*string)(flags.Name), Email: (*string)(flags.Email), Group: (*int64)(flags.Group),
		Attributes: flags.Attributes.value(), Increment: map[string]jsontext.Value{},
		Add: elementsByPath(flags.Add), Remove: elementsByPath(flags.Remove)}

	for _, by := range flags.Increment {
		if change.Increment[by.path] != nil {
			return change, fmt.Errorf("--increment: %s is named twice", printable(by.path))
		}
		change.Increment[by.path] = by.value
	}

	return change, nil
}

func elementsByPath(elements []element) map[string][]jsontext.Value {
	byPath := map[string][]jsontext.Value{}
	for _, e := range elements {
		byPath[e.path] = append(byPath[e.path], e.value)
	}

	return byPath
}

// hasIncrement reports whether an update would change a user again if it were repeated.
func hasIncrement(change httpapi.Fields) bool { return len(change.Increment) > 0 }

// editsOf returns the operations of an update for edit.Apply, or the fault for which every user would be rejected.
func editsOf(change httpapi.Fields) ([]shard.Edit, error) {
	var members api.Edits
	text, _ := json.Marshal(change) // the flags were validated
	_ = json.Unmarshal(text, &members)

	edits, bad := api.ParseEdits(shard.Update, &members, nil)
	if len(bad) > 0 {
		return nil, fmt.Errorf("--%s: %s", bad[0].Field, bad[0].Detail)
	}
	if fault := edit.Check(edits, string(change.Attributes)); fault != nil {
		return nil, fault
	}

	return edits, nil
}

// editedColumns returns the attributes that the operations of an update name.
func editedColumns(change httpapi.Fields) []api.Column {
	paths := slices.Sorted(maps.Keys(change.Increment))
	paths = append(paths, slices.Sorted(maps.Keys(change.Add))...)
	paths = append(paths, slices.Sorted(maps.Keys(change.Remove))...)

	return api.ColumnsOf(strings.Join(paths, ","))
}
