package filtercheck

import (
	"encoding/json/jsontext"
	"regexp"
	"slices"
	"strings"

	"tandem/shard/attributes"
	"tandem/shard/search"
	"tandem/wire/api"
)

// Two values are twins if they differ only in the quotes around a number or a boolean, like 42 and "42". A shell
// removes such quotes, and no filter or update converts between them.

const scalar = `(-?(?:0|[1-9]\d*)(?:\.\d+)?|true|false)`

var (
	bareScalar   = regexp.MustCompile(`^` + scalar + `$`)
	quotedScalar = regexp.MustCompile(`"` + scalar + `"`)
)

// twinOf returns the twin of a term's value, or "".
func twinOf(value string) string {
	switch bare := strings.Trim(value, `"`); {
	case !bareScalar.MatchString(bare):
		return ""
	case bare == value:
		return `"` + bare + `"`
	default:
		return bare
	}
}

// Twins returns the twins of the values that a condition seeks, and the terms of its filter with those in their place.
func Twins(c api.Condition, filter []search.Term) (twins []string, swapped []search.Term) {
	swapped = slices.Clone(filter)
	for _, term := range c.Terms {
		twin := twinOf(term.Value)
		isEquality := term.Op == search.Equal || term.Op == search.Has
		isSought := c.Keys != nil && !c.Negated && isEquality
		if !isSought || twin == "" {
			continue
		}

		twins = append(twins, twin)
		for i, other := range filter {
			if other.Field == term.Field && other.Op == term.Op && other.Value == term.Value {
				swapped[i].Value = twin
			}
		}
	}

	return twins, swapped
}

// LeftTwin returns an element of an updated array that is the twin of a removed one, or an object of which that names
// only some members. It returns "" if there is none. An update that adds the element means to keep it.
func LeftTwin(elements []string, removed, added []jsontext.Value) string {
	for _, element := range elements {
		isAdded := slices.ContainsFunc(added, func(v jsontext.Value) bool { return unquoted(string(v)) == unquoted(element) })
		for _, given := range removed {
			if !isAdded && describes(unquoted(string(given)), unquoted(element)) {
				return element
			}
		}
	}

	return ""
}

// describes reports whether a value equals an element, or is an object whose members the element has too.
func describes(value, element string) bool {
	if value == element || value[0] != '{' || element[0] != '{' {
		return value == element
	}

	return attributes.Merge(element, value) == element
}

// unquoted returns a text that twins have in common, also if they are objects.
func unquoted(value string) string {
	sorted, _ := jsontext.AppendFormat(nil, value, jsontext.ReorderRawObjects(true)) // it is valid

	return quotedScalar.ReplaceAllString(string(sorted), "$1")
}
