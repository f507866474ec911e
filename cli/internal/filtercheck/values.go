package filtercheck

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"tandem/shard/attributes"
	"tandem/shard/search"
)

func familyOf(term search.Term) search.Family { return search.OperatorOf(term.Op).Family }

// These match JSON.
var (
	period       = regexp.MustCompile(`^"(19|20)\d\d(-\d\d)?"`)
	yearLastDate = regexp.MustCompile(`^"\d\d?[-/.]\d\d?[-/.](19|20)\d\d\b`)
)

// mismatch says why a stored value cannot be compared with that of a term, as the rest of a sentence about the stored
// one. It returns "" if it can.
func mismatch(stored string, term search.Term) string {
	seeksKey := term.Op == search.Has && stored[0] == '{'
	if seeksKey || isBlank(term.Value) {
		return ""
	}
	if typeOf(stored) != typeOf(term.Value) {
		return fmt.Sprintf("is %s, but %s is %s", typeOf(stored), term.Value, typeOf(term.Value))
	}

	ordersTexts := familyOf(term) == search.Ordering && stored[0] == '"'
	a, errA := strconv.ParseFloat(strings.Trim(stored, `"`), 64)
	b, errB := strconv.ParseFloat(strings.Trim(term.Value, `"`), 64)
	areNumerals := errA == nil && errB == nil
	isPeriod := ordersTexts && !areNumerals && period.MatchString(term.Value)
	expectsTime := isPeriod || (isTime(term.Value) && familyOf(term) != search.Function)
	fitsPeriod := isPeriod && period.MatchString(stored)
	mixesUnits := isUnixTime(min(a, b)) && isUnixTime(max(a, b)/1000)

	switch {
	case mixesUnits && familyOf(term) == search.Ordering && !ordersTexts:
		return "and " + term.Value + " look like times in different units, seconds and milliseconds"
	case expectsTime && !isTime(stored) && !fitsPeriod:
		return "is not a time, but " + term.Value + " is"
	case !ordersTexts:
		return ""
	case isTime(stored) && !expectsTime:
		return "is a time, but " + term.Value + " is not"
	case yearLastDate.MatchString(stored):
		return "is a date that ends with its year, but texts are compared letter by letter"
	case areNumerals && a != b && cmp.Compare(a, b) != cmp.Compare(stored, term.Value):
		return "is a number in a text, and so is compared with " + term.Value + " digit by digit"
	}

	return ""
}

func isTime(value string) bool { return search.IsTime(strings.Trim(value, `"`)) }

// isUnixTime accepts only the years 2008 to 2039, so that few amounts pass for times.
func isUnixTime(seconds float64) bool {
	return 1.2e9 < seconds && seconds < 2.2e9
}

// looksAlike reports whether two values are texts that differ at most in case and surrounding spaces.
func looksAlike(a, b string) bool {
	areTexts := !isBlank(a) && !isBlank(b) && a[0] == '"' && b[0] == '"'

	return areTexts && strings.EqualFold(strings.Trim(a, `" `), strings.Trim(b, `" `))
}

// minTypoLength leaves out short codes, such as US and UK.
const minTypoLength = len(`"free"`)

// isTypo reports whether two values are texts that differ in one character, or in the order of two. A digit does not
// count, because "tier2" follows "tier1".
func isTypo(a, b string) bool {
	if a[0] != '"' || b[0] != '"' || max(len(a), len(b)) < minTypoLength {
		return false
	}

	x, y := []rune(strings.ToLower(a)), []rune(strings.ToLower(b))
	for min(len(x), len(y)) > 0 && x[0] == y[0] {
		x, y = x[1:], y[1:]
	}
	for min(len(x), len(y)) > 0 && x[len(x)-1] == y[len(y)-1] {
		x, y = x[:len(x)-1], y[:len(y)-1]
	}
	isSwap := len(x) == 2 && slices.Equal(y, []rune{x[1], x[0]})

	return (max(len(x), len(y)) == 1 || isSwap) && !slices.ContainsFunc(slices.Concat(x, y), unicode.IsDigit)
}

func typeOf(value string) string {
	switch value[0] {
	case '"':
		return "a text"
	case 't', 'f':
		return "a boolean"
	case '[':
		return "an array"
	case '{':
		return "an object"
	}

	return "a number"
}

func isBlank(value string) bool {
	return value == "" || value == "null" || value == `""` || value == "[]" || value == "{}"
}

// ValuesAt returns the JSON that attributes in normal form have under a path. With members, an array stands for its
// members. Without, an array ends the path, so there is at most one value.
func ValuesAt(text string, keys []string, members bool) []string {
	values := []string{text}
	for _, key := range keys {
		var found []string
		for _, parent := range values {
			value := childOf(parent, search.Quote(key))
			switch isArray := strings.HasPrefix(value, "["); {
			case isArray && !members:
				return []string{value}
			case isArray && value != "[]":
				for value != "]" {
					member, rest := attributes.Next(value)
					found, value = append(found, member), rest
				}
			case value != "":
				found = append(found, value)
			}
		}
		values = found
	}

	return values
}

// childOf returns the value under a quoted key, or "" if the parent is not an object with that key.
func childOf(parent, key string) string {
	for rest := parent; strings.HasPrefix(parent, "{") && attributes.HasMember(rest); {
		name, afterName := attributes.Next(rest)
		value, afterValue := attributes.Next(afterName)
		if name == key {
			return value
		}
		rest = afterValue
	}

	return ""
}
