package attributes

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/shard"
)

const (
	// MaxDepth is how deeply objects and arrays may nest. The attributes themselves are the first level.
	MaxDepth = 16

	// MaxPatch is the max size of a merge patch in bytes. A patch can be larger than any user, because it also names
	// the keys that it removes.
	MaxPatch = 4 * shard.MaxText
)

// The two patches that have no members.
const (
	RemoveAll = "null"
	KeepAll   = "{}"
)

// Fault says where and why attributes are invalid. It never quotes a value.
type Fault struct {
	Place  string // "attributes", followed by the keys and indexes that lead to the fault: "attributes.address.city"
	Reason string
}

// The reasons for attributes beyond the limits.
var (
	Repeated = "repeated key"
	TooDeep  = fmt.Sprintf("expected objects and arrays nested at most %d deep", MaxDepth)
	TooLarge = fmt.Sprintf("expected at most %d bytes of UTF-8 in name, email and attributes together", shard.MaxText)
)

// Error implements error.
func (f Fault) Error() string { return f.Place + ": " + f.Reason }

// Normalize returns the normal form of attributes or of a merge patch: a JSON object, or null.
func Normalize(value []byte) (string, *Fault) {
	if kind := jsontext.Value(value).Kind(); kind != '{' && kind != 'n' {
		return "", &Fault{Place: "attributes", Reason: "expected an object"}
	}

	text, err := jsontext.AppendFormat(make([]byte, 0, len(value)), value)

	// Reading token by token finds the depth and the place of an error, but doubles the cost. So do it only after an
	// error, or if there are enough braces and brackets to nest too deeply.
	if err != nil || bytes.Count(value, []byte("{"))+bytes.Count(value, []byte("[")) > MaxDepth {
		dec := jsontext.NewDecoder(bytes.NewBuffer(value))
		_, cause := dec.ReadToken()
		for cause == nil && dec.StackDepth() > 0 && dec.StackDepth() <= MaxDepth {
			_, cause = dec.ReadToken()
		}

		pointer, reason := dec.StackPointer(), "malformed JSON"
		if syntax, ok := errors.AsType[*jsontext.SyntacticError](cause); ok && errors.Is(cause, jsontext.ErrDuplicateName) {
			pointer, reason = syntax.JSONPointer, Repeated
		} else if dec.StackDepth() > MaxDepth {
			reason = TooDeep
		}
		if err != nil || reason == TooDeep {
			place := slices.AppendSeq([]string{"attributes"}, pointer.Tokens())
			return "", &Fault{Place: strings.Join(place, "."), Reason: reason}
		}
	}
	if len(text) > MaxPatch {
		return "", &Fault{Place: "attributes", Reason: TooLarge}
	}

	return string(text), nil
}

// Whole returns the attributes of a user that is created or replaced with the given normal form.
func Whole(text string) string {
	if text == RemoveAll || text == KeepAll {
		return ""
	}

	return text
}
