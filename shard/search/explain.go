package search

import (
	"encoding/json/jsontext"
	"regexp"
	"slices"
	"strings"
)

// typeNames has the type of a key, by its first byte.
var typeNames = map[byte]string{booleanKey: "a boolean", numberKey: "a number", stringKey: "a text", timeKey: "a time",
	otherKey: "null or an object"}

// plainKey matches the keys that a filter can name without quotes.
var plainKey = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// Explain says which conditions have made Matches reject the last user. It quotes no value, because gateways log it.
func Explain(m *Matcher) string {
	// Terms do not say which of their outcomes is wanted. It is the one after which more users are selected.
	chance := make([]float64, len(m.steps)+1) // of a user for whom each term is a toss of a coin
	chance[len(m.steps)] = 1
	for i, s := range slices.Backward(m.steps) { // a jump of 0 finds chance[i] still 0
		chance[i] = (chance[i+int(s.Then)] + chance[i+int(s.Else)]) / 2
	}

	// The conditions that failed since the last that did not are the alternatives that were left.
	var failures []string
	for i := 0; i < len(m.steps); {
		s := &m.steps[i]
		taken, other := int(s.Else), int(s.Then)
		if s.holds {
			taken, other = other, taken
		}

		// The filter a:b also tests for the key a.b, in a second term. That is the same condition, and b is its value.
		shown := s
		if i > 0 && m.steps[i-1].Op == Has {
			shown = &m.steps[i-1]
		}

		field := shown.Field
		if shown.path != nil {
			field = "attributes"
			for quoted := range strings.SplitSeq(shown.Field, PathSeparator) {
				if key, _ := jsontext.AppendUnquote(nil, quoted); plainKey.Match(key) {
					quoted = string(key)
				}
				field += "." + quoted
			}
		}

		switch {
		case s.Op == Element && s.holds: // its terms follow
		case taken > 0 && chance[i+taken] > chance[i+other]:
			failures = failures[:0]
		case s.Op == Element:
			failures = append(failures, "no element of "+field+" satisfies all its conditions")
		default:
			failures = append(failures, describeFailure(shown, field, s.holds))
		}

		if taken == 0 {
			break
		}
		i += taken
	}

	return strings.Join(slices.Compact(failures), "; ")
}

// describeFailure says that a step had the outcome that was not wanted, and blames a type only if none fits.
func describeFailure(s *step, field string, isNegated bool) string {
	subject, condition := field, s.operator.Name+"…"
	if s.measure != 0 {
		subject = MeasureNames[s.measure] + "(" + field + ")"
	}
	switch {
	case s.Op == Contains:
		subject, condition = "", "the search for a word"
	case s.Op == Present:
		condition = ":*"
	case s.operator.Family == Function:
		subject, condition = "", s.operator.Name+"("+field+", …)"
	}

	failure := subject + condition + " does not hold"
	a := s.attribute
	switch {
	case isNegated:
		return "NOT " + failure
	case a == nil, s.Op == Present, s.measure != 0, len(a.ends) == 0 && a.inArray:
		return failure
	case len(a.ends) == 0:
		return failure + ", because the user has no such attribute"
	}

	start := 0
	for _, end := range a.ends {
		kind := a.keys[start]
		if kind == s.key[0] || (kind == timeKey && s.isPeriod) || (kind == otherKey && s.Op == Has) {
			return failure
		}
		start = end
	}

	return failure + ", because it compares " + typeNames[s.key[0]] + " with " + typeNames[a.keys[0]]
}
