package api

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"tandem/shard/search"
)

// How filters spell search.Operators, for the lexer and for messages.
var (
	operators, signs, functions = spellOperators()

	measures     = slices.Sorted(maps.Values(search.MeasureNames))
	measureSigns = map[search.Op][]string{search.SizeOf: {"=", "!=", "<", "<=", ">", ">="}, search.TypeOf: {"=", "!="}}

	signList         = strings.Join(signs, " ")
	anyCall          = strings.Join(functions, arguments+" or ") + arguments
	expectedFunction = anyCall + ", or a comparison of " + strings.Join(measures, "(FIELD) or ") +
		"(FIELD); there are no other functions"
	noWildcards = "there are no wildcards, but " + strings.Join(functions, arguments+" and ") + arguments
)

// arguments follows the name of a function in messages.
const arguments = `(FIELD, "text")`

// spellOperators returns the operators that a filter can name, and their names, divided into signs and functions.
func spellOperators() (byName map[string]search.Op, signs, functions []string) {
	byName = map[string]search.Op{}
	for _, o := range search.Operators {
		if o.Name == "" {
			continue
		}

		byName[o.Name] = o.Op
		if o.Family == search.Function {
			functions = append(functions, o.Name)
		} else {
			signs = append(signs, o.Name)
		}
	}

	return byName, signs, functions
}

// anyOf returns a pattern for some names. They are in descending order, so that <= is tried before <.
func anyOf(names []string) string {
	var patterns []string
	for _, name := range slices.Backward(slices.Sorted(slices.Values(names))) {
		patterns = append(patterns, regexp.QuoteMeta(name))
	}

	return "(?:" + strings.Join(patterns, "|") + ")"
}
