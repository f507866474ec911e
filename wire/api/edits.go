package api

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"regexp"
	"strings"

	"tandem/shard"
	"tandem/shard/search"
)

// Edits are the members of an update that compute attributes from the stored ones. Each is a JSON object by path.
type Edits struct {
	Increment jsontext.Value `json:"increment,omitzero"`
	Add       jsontext.Value `json:"add,omitzero"`
	Remove    jsontext.Value `json:"remove,omitzero"`
}

// foreignOperation matches what other stores call an operation or a condition. The usual advice for an unknown field,
// to move it into the attributes, would overwrite a value or make a write unconditional.
var foreignOperation = regexp.MustCompile(`(?i)^(\$.*|if|where|condition|(inc|dec)r?(ement)?|append|push|pull)$`)

const foreignOperationDetail = `unknown field; an update computes with increment, add and remove, as in ` +
	`"increment":{"attributes.credits":-5}. A condition goes into the parameter if, or beside user in a batch`

// editsMember returns the member of e with a name, or nil if it has none or e is nil.
func editsMember(e *Edits, name []byte) *jsontext.Value {
	if e == nil {
		return nil
	}

	switch string(name) {
	case "increment":
		return &e.Increment
	case "add":
		return &e.Add
	case "remove":
		return &e.Remove
	}

	return nil
}

// ParseEdits returns the edits of a write, or adds their first fault to bad. Each member must be absent or well-formed
// JSON. The edits must then pass edit.Check.
func ParseEdits(op shard.Op, e *Edits, bad []FieldError) (edits []shard.Edit, _ []FieldError) {
	objects := [...]jsontext.Value{shard.Increment: e.Increment, shard.Add: e.Add, shard.Remove: e.Remove}
	for editOp, object := range objects {
		name := shard.EditNames[editOp]
		switch {
		case len(object) == 0:
			continue
		case op != shard.Update:
			return nil, append(bad, FieldError{name, "only an update takes this field"})
		case object.Kind() != '{':
			return nil, append(bad, FieldError{name, "expected an object with paths such as attributes.credits as keys"})
		}

		// A repeated path is left to edit.Check, which also knows its other spellings.
		dec := jsontext.NewDecoder(bytes.NewBuffer(object), jsontext.AllowDuplicateNames(true))
		dec.ReadToken()
		for dec.PeekKind() == '"' && len(edits) <= shard.MaxEdits {
			token, _ := dec.ReadToken()
			path := token.String()
			_, keys, ok := parseField(path)
			if !ok || keys == nil {
				return nil, append(bad, FieldError{name, fmt.Sprintf("expected a path such as attributes.credits, with an "+
					"unusual key in double quotes, found %.80q", path)})
			}

			value, _ := dec.ReadValue()
			normal, _ := jsontext.AppendFormat(nil, value, jsontext.AllowDuplicateNames(true))
			edits = append(edits, shard.Edit{Op: uint8(editOp), Path: search.Path("", keys...), Value: string(normal)})
		}
	}

	return edits, bad
}

// ConditionParameter is the query parameter with the filter that a user must match for a write to take effect.
const ConditionParameter = "if"

// LastCondition is the filter that ParseCondition has compiled last. A connection or a batch usually repeats one, and
// compiling it costs as much as the rest of a write in the gateway.
type LastCondition struct {
	filter  string
	lenient bool
	terms   []search.Term // read-only, because writes share them
}

// ParseCondition compiles the filter of a write, or says why it is invalid. As in a query, a doubtful one is invalid
// unless it is lenient. A blank one always is, because an unset variable must not make a write unconditional.
func ParseCondition(last *LastCondition, filter string, lenient bool) ([]search.Term, []FieldError) {
	if strings.TrimSpace(filter) == "" {
		return nil, []FieldError{{ConditionParameter, "expected a condition; leave it out to write without one"}}
	}
	if filter == last.filter && lenient == last.lenient {
		return last.terms, nil
	}

	branches, err := parseBranches(filter)
	if err == nil {
		err = emitTerms(branches, filter)
	}
	var terms []search.Term
	if err == nil {
		terms = search.Program(clauseOf(branches))
	}
	if !search.IsValid(&search.Query{Terms: terms}) {
		err = errUnbounded
	}
	if err != nil {
		return nil, []FieldError{{ConditionParameter, rejectFilter(&ListQuery{}, filter, err).Detail}}
	}
	if warning, position := filterWarning(branches, filter); position > 0 && !lenient {
		return nil, []FieldError{{ConditionParameter, warning.Detail}}
	}
	*last = LastCondition{filter: filter, lenient: lenient, terms: terms}

	return last.terms, nil
}
