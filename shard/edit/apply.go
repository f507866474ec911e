// Package edit computes attributes from the stored ones: it increments numbers, and adds and removes the elements of
// arrays (rule R122). Clients, gateways and nodes run [Check] on the edits of a write, and the leader runs [Apply].
package edit

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/search"
	"tandem/shard/unique"
)

// maxDigits limits the operands and the result of an increment, as written without an exponent. Sums are never rounded.
const maxDigits = 38

var tooManyDigits = fmt.Sprintf("expected at most %d digits, before and after the point together", maxDigits)

// Apply returns attributes in normal form after edits that have passed Check. A missing or null value counts as 0 or as
// the empty array. After a fault, which never quotes a value, it returns the attributes as they were. As in a filter,
// the strings of an array are equal regardless of case if its unique constraint says so.
func Apply(stored string, edits []shard.Edit, uniques ...search.UniqueField) (string, *attributes.Fault) {
	result := stored
	for _, e := range edits {
		at := locate(result, e.Path)
		isMissing := at.value == "" || at.value == "null"

		var value, reason string
		switch {
		case !isMissing && at.rest != "":
			reason = "expected objects along the path, but the user has " + typeOf(at.value)
		case !isMissing && typeOf(at.value) != typeOf(e.Value):
			reason = "expected " + typeOf(e.Value) + ", but the user has " + typeOf(at.value)
		case e.Op == shard.Increment && isMissing:
			value, reason = sum("0", e.Value)
		case e.Op == shard.Increment:
			value, reason = sum(at.value, e.Value)
		default:
			given := elementsOf(e.Value)
			all := slices.Concat(given, elementsOf(at.value))
			for _, u := range uniques {
				ignoresCase := u.Path == e.Path && shard.HasOption(u.Field, shard.IgnoreCase)
				for i := 0; ignoresCase && i < len(all); i++ {
					if text, err := jsontext.AppendUnquote(nil, all[i].text); err == nil {
						all[i].key = "~" + unique.Canonical(shard.IgnoreCase, string(text), 0) // only these keys have a ~
					}
				}
			}
			value = combine(e.Op, all[len(given):], all[:len(given)])
		}
		if reason != "" {
			return stored, faultOf(e, reason)
		}

		result = at.before + nest(at.rest, value) + at.after
	}

	return result, nil
}

// place is where a path leads in attributes or a patch: to its end, to a missing key, or to a value of another type.
type place struct {
	before, after string // the text around the value; before ends with the value's key, even if that is missing
	value         string // "" if the key is missing
	rest          string // the part of the path that would lie within the value
}

// locate follows a path as far as objects have its keys.
func locate(text, path string) place {
	at := place{value: cmp.Or(text, "{}"), rest: path}
	for at.rest != "" && strings.HasPrefix(at.value, "{") {
		var wanted string
		wanted, at.rest, _ = strings.Cut(at.rest, search.PathSeparator)

		object := at.value
		var before, value, after string
		for members := object; value == "" && attributes.HasMember(members); {
			name, afterName := attributes.Next(members)
			var candidate string
			candidate, members = attributes.Next(afterName)
			if name == wanted {
				before = object[:len(object)-len(afterName)+len(":")]
				value, after = candidate, members
			}
		}

		// A missing key goes after the last member.
		switch {
		case value == "" && attributes.HasMember(object):
			before, after = object[:len(object)-1]+","+wanted+":", "}"
		case value == "":
			before, after = "{"+wanted+":", "}"
		}
		at = place{before: at.before + before, value: value, after: after + at.after, rest: at.rest}
	}

	return at
}

// nest returns a value within the objects that a path names, which may be none.
func nest(path, value string) string {
	if path == "" {
		return value
	}
	closing := strings.Repeat("}", 1+strings.Count(path, search.PathSeparator))

	return "{" + strings.ReplaceAll(path, search.PathSeparator, ":{") + ":" + value + closing
}

// typeOf names the type of a JSON value.
func typeOf(value string) string {
	switch value[0] {
	case '"':
		return "a string"
	case '[':
		return "an array"
	case '{':
		return "an object"
	case 't', 'f':
		return "a boolean"
	case 'n':
		return "null"
	}

	return "a number"
}

// sum adds two JSON numbers, or says why it cannot. The result has as many decimals as the operand with the most. But
// an integer stays one if b is whole, because some languages can only send 5 as 5.0.
func sum(a, b string) (result, reason string) {
	exact := apd.BaseContext // it does not round
	var total apd.Decimal    // its exponent of 0 keeps a result such as 1e3-1e3 from being written as 0000
	for _, text := range [...]string{a, b} {
		operand, _, err := apd.NewFromString(text)
		if err != nil || digitsOf(operand) > maxDigits {
			return "", tooManyDigits
		}
		if _, err := exact.Add(&total, &total, operand); err != nil {
			return "", tooManyDigits
		}
	}
	if digitsOf(&total) > maxDigits {
		return "", tooManyDigits
	}

	result = total.Text('f')
	whole, fraction, _ := strings.Cut(result, ".")
	if !strings.ContainsAny(a, ".eE") && strings.Trim(fraction, "0") == "" {
		return whole, ""
	}

	return result, ""
}

func digitsOf(d *apd.Decimal) int64 {
	exponent := int64(d.Exponent)

	return max(d.NumDigits()+max(exponent, 0), -exponent)
}

// element is an element of an array. Two have the same key if they are the same JSON value. The order of members
// does not matter, nor does the spelling of a number with up to maxDigits.
type element struct{ text, key string }

// elementsOf splits an array in normal form, and finds none in a missing or null value. RFC 8785's canonical form would
// not do as a key: it rounds large numbers.
func elementsOf(array string) (elements []element) {
	sorted, _ := jsontext.AppendFormat(nil, array, jsontext.ReorderRawObjects(true))
	tokens := jsontext.NewDecoder(bytes.NewBuffer(sorted))
	tokens.ReadToken()

	for tokens.PeekKind() != ']' && tokens.StackDepth() > 0 {
		var e element
		e.text, array = attributes.Next(array)

		// Most elements have only one spelling in normal form.
		isInteger := len(e.text) <= maxDigits && e.text != "-0" && strings.Trim(e.text, "-0123456789") == ""
		if isInteger || e.text[0] == '"' {
			_ = tokens.SkipValue()
			elements = append(elements, element{text: e.text, key: e.text})
			continue
		}

		var key []byte
		for token, err := tokens.ReadToken(); err == nil; token, err = tokens.ReadToken() {
			text := token.String()
			if token.Kind() == '"' {
				text = strconv.Quote(text)
			}
			if token.Kind() == '0' {
				if n, _, err := apd.NewFromString(text); err == nil && n.NumDigits() <= maxDigits {
					n.Reduce(n)
					text = n.String()
					if digitsOf(n) <= maxDigits { // spell it like the integers above
						text = n.Text('f')
					}
				}
			}

			key = append(key, text...)
			if endsElement := tokens.StackDepth() == 1; endsElement {
				break
			}
			key = append(key, ',')
		}
		elements = append(elements, element{text: e.text, key: string(key)})
	}

	return elements
}

// combine returns the array that results from adding the given elements to the stored ones, or from removing them.
func combine(op shard.EditOp, stored, given []element) string {
	isPresent := make(map[string]bool, len(given)) // has only the keys of the given elements
	for _, e := range given {
		isPresent[e.key] = false
	}

	texts := make([]string, 0, len(stored)+len(given))
	for _, e := range stored {
		_, isGiven := isPresent[e.key]
		if isGiven {
			isPresent[e.key] = true
		}
		if op == shard.Add || !isGiven {
			texts = append(texts, e.text)
		}
	}
	for _, e := range given {
		if op == shard.Add && !isPresent[e.key] {
			texts = append(texts, e.text)
			isPresent[e.key] = true
		}
	}

	return "[" + strings.Join(texts, ",") + "]"
}
