package api

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"tandem/shard/search"
)

// WarningHeader says how a query was read, if that is probably not what its author meant. Such a query needs
// strict=false, unless the warning is only advice. A warning depends on no user, and never quotes the query, so proxies
// may log it.
const WarningHeader = "Tandem-Warning"

// The patterns apply to a value as it is written. So an escape silences a warning, which BindFilter relies on.
var (
	onlyDate  = regexp.MustCompile(`^["']?\d{4}-\d\d-\d\d["']?$`)
	otherTime = regexp.MustCompile(`(?i)^["']?((now|today|yesterday)\b|\$|` +
		`-?\d+ ?([dhwy]|days?|hours?|weeks?|months?|years?)\b)`)
	wildcard  = regexp.MustCompile(`\*|^["']?%|%["']?$`)
	usualSign = regexp.MustCompile(`^["']?([\d.]+ ?%|[\w:]+:\*)["']?$`) // a percentage, or a permission
	month     = regexp.MustCompile(`^\d{4}-\d\d$`)
	likeTime  = regexp.MustCompile(`^["']?((\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[/.]\d\d?[/.]\d{4})([Tt ,+_].*)?|` +
		`\d{8}T\d.*|.*\b(Jan|Feb|Ma[ry]|Apr|Ju[nl]|Aug|Sep|Oct|Nov|Dec)[a-z]* (\d\d?,? )?\d{4}\b.*)["']?$`)

	arrayPosition   = regexp.MustCompile(`^attributes(\.` + keyPattern + `)+\.\d+(\.|$)`)
	arrayLength     = regexp.MustCompile(`^attributes(\.` + keyPattern + `)+\.(length|size|count)$`)
	joinedDirection = regexp.MustCompile(`(?i)[:+=|;](asc|desc|-?1)$`)

	foreignConstants = []string{"true", "false", "null", "none", "nil", "undefined"}
	foreignOperators = []string{"in", "is", "like", "between", "contains"}
)

// filterWarning returns the warning about the first doubtful part of a valid filter, if any, and its position. Without
// such a part it may return advice, which has no position.
func filterWarning(branches []branch, text string) (warning FieldError, position int) {
	const format = "at character %d: %s"

	for i, b := range branches {
		var doubt string
		isAttribute := b.Subject != nil && strings.HasPrefix(b.Subject.Text, AttributePrefix)
		at := b.Subject // the word that the doubt is about
		switch {
		case b.Group != nil:
			continue
		case b.Op == "":
			doubt = doubtWord(branches, i, text)
		case i > 0 && excludesEither(branches[i-1], b):
			doubt = "every value differs from one of these two, so OR selects all; write AND, or NOT (a AND b) for an " +
				"array that lacks one of two elements"
		case isNegative(b) && arrayLength.MatchString(b.Subject.Text) && numeral.MatchString(b.Values[0].Text):
			doubt = "the path's last word is read as a key, which an array lacks; write size(FIELD), or quote the key"
		case strings.Count(b.Subject.Text, ".") > 1 && arrayPosition.MatchString(b.Subject.Text):
			doubt = `a number in a path is read as a key, not as a position in an array; write FIELD:"text" to test for ` +
				"a member, or quote the key"
		}
		for _, value := range b.Values {
			if doubt != "" || b.measure != 0 {
				break
			}

			key := search.ConvertTime(search.TextKey(value.literal), 0, search.InstantForm)
			if isAttribute && search.IsInstant(key) {
				continue
			}

			// Quoted text is a value, whatever a visitor has typed. If it was meant otherwise, it selects too few users.
			// But under a negation those are too many, so the doubt stands.
			advice := doubtText(b, value)
			if isAdvice := value.literal != value.Text && !isNegative(b); !isAdvice {
				doubt = advice
			} else if advice != "" && warning.Detail == "" {
				warning = FieldError{"filter", fmt.Sprintf(format, characterAt(text, value), advice)}
			}
			doubt, at = cmp.Or(doubt, doubtValue(b, value)), value
		}

		if doubt != "" {
			return FieldError{"filter", fmt.Sprintf(format, characterAt(text, at), doubt)}, characterAt(text, at)
		}
	}

	return warning, 0
}

// isNegative reports whether a branch selects the users whose value fails a test.
func isNegative(b branch) bool { return b.measure == 0 && b.negated != (b.Op == "!=") }

// characterAt returns the position of a word in a filter, from 1.
func characterAt(text string, w *word) int { return utf8.RuneCountInString(text[:w.Pos.Offset]) + 1 }

// doubtText explains that a value of a comparison is an ordinary text, if it looks like a pattern or a relative time.
func doubtText(b branch, w *word) string {
	isAttribute := strings.HasPrefix(b.Subject.Text, AttributePrefix)
	hasWildcard := w.Text != "*" && strings.ContainsAny(w.Text, "*%") && wildcard.MatchString(w.Text)

	// A search box may send anything to a call, and attributes often have percentages and permissions.
	isUsual := b.Call != "" || (isAttribute && (b.Op == "=" || b.Op == ":") && usualSign.MatchString(w.Text))

	switch {
	case hasWildcard && (b.negated || !isUsual):
		return "* and % are read as ordinary characters; write " + anyCall + `, or \u002a and \u0025 for these characters`
	case isAttribute && strings.ContainsAny(b.Op, "<>") && otherTime.MatchString(w.Text):
		return `the value is read as a text, which no time is before or after; write a time such as "2026-01-31T09:30:00Z"`
	}

	return ""
}

// doubtValue explains how a value of a comparison is read, if it looks like something else.
func doubtValue(b branch, w *word) string {
	isAttribute := strings.HasPrefix(b.Subject.Text, AttributePrefix)
	isTime := b.Subject.Text == "created" || b.Subject.Text == "updated"
	ranksAttribute := isAttribute && strings.ContainsAny(b.Op, "<>")
	isQuoted := w.literal != w.Text
	isField := slices.Contains(search.Fields, strings.ToLower(strings.TrimPrefix(w.Text, "meta."))) ||
		strings.HasPrefix(w.Text+".", AttributePrefix)

	switch {
	case isTime && slices.Contains([]string{"=", "!=", "<="}, b.Op) && onlyDate.MatchString(w.Text):
		return "a date is read as its first instant in UTC, not as the whole day; for a day, write a range such as " +
			"created>=2026-01-31 AND created<2026-02-01"
	case ranksAttribute && likeTime.MatchString(w.Text):
		return "the value is read as a text, because it is no valid time; write " + expectedTime + ", and a + in a URL as %2B"
	case isQuoted, isAttribute && (w.Text == "true" || w.Text == "false"):
		return ""
	case slices.Contains(foreignConstants, strings.ToLower(w.Text)):
		return "the value is read as a text; write true or false in lower case, NOT FIELD:* for a missing value, or " +
			"quote the text"
	case isField, w.Text[0] == '$':
		return "the value is read as a text, not as a field or a variable; write the value itself, in double quotes"
	case ranksAttribute && !numeral.MatchString(w.Text) && !month.MatchString(w.Text):
		return "the value is read as a text, and compared letter by letter; write a number, a time such as " +
			"2026-01-31T09:30:00Z, or quote the text"
	}

	return ""
}

// excludesEither reports whether two branches are like a!=1 OR a!=2.
func excludesEither(a, b branch) bool {
	areAlternatives := a.clause == b.clause && a.negated == isNegated(a.operand) // a NOT around both makes the OR an AND
	bothExclude := excludes(a) && excludes(b)

	return areAlternatives && bothExclude && a.Subject.Text == b.Subject.Text && a.measure == b.measure
}

// excludes reports whether a branch selects the users who differ from its values.
func excludes(b branch) bool { return (b.Op == "!=" && !b.negated) || (b.Op == "=" && b.negated) }

// doubtWord explains that the word of branch i is searched for, if it looks like a part of a condition.
func doubtWord(branches []branch, i int, text string) string {
	const searched = "this is read as a search of names and emails; "
	b := branches[i]
	isQuoted := b.Subject.literal != b.Subject.Text
	lower := strings.ToLower(b.Subject.Text)
	isKeyword := slices.Contains(foreignConnectives, lower) || slices.Contains(foreignOperators, lower)
	isSign := !strings.ContainsFunc(lower, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) })

	// After a comparison, the word may be meant as another value (plan=free OR pro), or as more of it (name=Ada King).
	var isAlternative, continuesValue bool
	if i > 0 && len(branches[i-1].Values) > 0 {
		previous := branches[i-1]
		value := previous.Values[len(previous.Values)-1]
		between := strings.TrimSpace(text[value.Pos.Offset+len(value.Text) : b.Subject.Pos.Offset])
		isRepeat := isQuoted && !b.negated && value.literal == b.Subject.literal // as from a search box: id="ada" OR "ada"
		isAlternative = strings.Trim(between, ") -") == "OR" && !isRepeat
		isComplete := value.literal != value.Text || previous.Subject.Text == "group" ||
			slices.Contains([]string{"true", "false", "*"}, value.Text)
		continuesValue = (between == "" || between == "-") && !isComplete
	}

	switch {
	case isAlternative:
		return searched + "write " + expectedList
	case isQuoted && b.negated && strings.Contains(lower, "*"): // otherwise it may come from a search box
		return `* is read as an ordinary character; leave it out to search for a part, or write \u002a`
	case isQuoted:
		return ""
	case len(branches) > 1 && (isKeyword || isSign), strings.Contains(lower, "~"):
		return searched + "write AND, OR or NOT in capitals, compare with " + signList + ", or quote the word"
	case continuesValue:
		return searched + "quote a value that has spaces, or write AND before the word"
	case b.Not && identifier.MatchString(lower):
		return searched + "write NOT attributes.KEY=true for an attribute, or quote the word"
	}

	return ""
}

// doubtOrder explains how the parameter order_by is read, if it looks like something else.
func doubtOrder(text string) string {
	switch {
	case joinedDirection.MatchString(text):
		return "the direction is read as a part of the key; write a space and then asc or desc, or quote the key"
	case arrayPosition.MatchString(strings.Fields(text)[0]):
		return "a number in a path is read as a key, because arrays have no order; quote the key"
	}

	return ""
}

// WarnOfPlus sets the warning about a + inside a unique value. If the query is strict, it returns that as an error.
func WarnOfPlus(q *ListQuery) []FieldError {
	q.isAdvice = false
	q.Warning = FieldError{"attributes", "a + in a unique value is read as a plus; write a space as %20 and a plus as " +
		"%2B, or use the parameter filter"}

	return strictErrors(q)
}

// strictErrors returns the warning of a strict query as an error.
func strictErrors(q *ListQuery) []FieldError {
	if !q.strict || q.isAdvice || q.Warning.Detail == "" {
		return nil
	}

	return []FieldError{q.Warning}
}
