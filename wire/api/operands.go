package api

import (
	"encoding/json/jsontext"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/shard/search"
)

const (
	expectedField = "id, name, email, group, created, updated or attributes.KEY, with an unusual key in double quotes"
	expectedTime  = "a time in RFC 3339, such as 2026-01-31T09:30:00Z, or a date such as 2026-01-31"
	expectedList  = `several values in the form FIELD=(1 OR 2) or FIELD=("a" OR "b")`
)

var (
	nextKey      = regexp.MustCompile(`^\.` + keyPattern)
	numeral      = regexp.MustCompile(`^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?$`)
	identifier   = regexp.MustCompile(`^[A-Za-z_][\w.]{0,40}$`)
	startsWithIn = regexp.MustCompile(`(?i)^\s+(not\s+)?in\b`)

	// foreignConnectives are those of other languages. Searching names for them would find the wrong users.
	foreignConnectives = []string{"and", "or", "not", "&&", "||", "&", "|"}
)

// parseField returns either the name of a field or the keys of an attribute, as the arguments of search.Path.
func parseField(text string) (name string, keys []string, ok bool) {
	rest, isAttribute := strings.CutPrefix(text, "attributes")
	if !isAttribute {
		return text, nil, slices.Contains(search.Fields, text)
	}

	for key := nextKey.FindString(rest); key != ""; key = nextKey.FindString(rest) {
		rest = rest[len(key):]
		key = strings.TrimPrefix(key, ".")
		if unquoted, err := jsontext.AppendUnquote(nil, key); err == nil {
			key = string(unquoted)
		} else if key[0] == '"' {
			return "", nil, false
		}
		keys = append(keys, key)
	}

	return "", keys, rest == "" && keys != nil
}

// unknownField explains a word that parseField rejects.
func unknownField(w *word) error {
	lower := strings.ToLower(w.Text)
	if identifier.MatchString(w.Text) && !slices.Contains(search.Fields, lower) && !strings.HasPrefix(lower, "attr") {
		return expectedAt(w.Pos.Offset, expectedField+"; for an attribute, write "+AttributePrefix+w.Text)
	}

	return expectedAt(w.Pos.Offset, expectedField)
}

// unquote sets the literal of a word.
func unquote(w *word) error {
	unquoted, err := jsontext.AppendUnquote(nil, w.Text)
	last := len(w.Text) - 1
	isInApostrophes := last > 0 && w.Text[0] == '\'' && w.Text[last] == '\''

	switch {
	case err == nil:
		w.literal = string(unquoted)
	case isInApostrophes && !strings.Contains(w.Text, `\`):
		w.literal = w.Text[1:last]
	case strings.Contains(w.Text, `",`):
		return expectedAt(w.Pos.Offset, "one text, or "+expectedList)
	case strings.HasPrefix(w.Text, `["`):
		return expectedAt(w.Pos.Offset, `a text, not an array; FIELD="a" tests the elements of an array`)
	case strings.ContainsAny(w.Text, `"“”\`):
		return expectedAt(w.Pos.Offset, "a whole text in straight double quotes, with the escapes of JSON")
	default:
		w.literal = w.Text
	}

	return nil
}

// parseBareWord returns the text that a word of a filter searches for.
func parseBareWord(w *word, filter string) (string, error) {
	end := w.Pos.Offset + len(w.Text)
	isField := slices.Contains(search.Fields, w.Text) && strings.TrimSpace(filter) != w.Text
	isField = isField || strings.HasPrefix(w.Text, AttributePrefix)

	switch {
	case w.literal != w.Text: // it is quoted
		return w.literal, nil
	case isField && startsWithIn.MatchString(filter[end:]):
		return "", expectedAt(end, expectedList)
	case isField:
		return "", expectedAt(end, "one of "+signList+" after a field, or quotes to search for this word; "+
			"NOT FIELD:* finds a missing value, and "+anyCall+" a part")
	case slices.Contains(foreignConnectives, strings.ToLower(w.Text)) && strings.ContainsAny(filter, "<>=:"):
		return "", expectedAt(w.Pos.Offset, "AND, OR or NOT in capitals, or quotes to search for this word")
	case strings.HasPrefix(filter[end:], "("):
		return "", expectedAt(w.Pos.Offset, expectedFunction)
	case strings.Contains(w.Text, "*"):
		return "", expectedAt(w.Pos.Offset, "a plain word; "+noWildcards)
	}

	return strings.Trim(w.Text, ","), nil
}

// checkComparison rejects a value that does not suit its operator, or that is written in the syntax of another
// language. Reading that as a text would select the wrong users.
func checkComparison(field string, o *operand, w *word, filter string) error {
	op := operators[o.Op]
	at := w.Pos.Offset
	precedesParenthesis := strings.HasPrefix(filter[at+len(w.Text):], "(")
	isCall := precedesParenthesis && identifier.MatchString(w.Text) && !isBoolean(w)
	isQuoted := w.literal != w.Text

	switch {
	case isCall, !isQuoted && strings.HasSuffix(w.Text, ")"):
		return expectedAt(at, "a value, not a function; write a time as 2026-01-31T09:30:00Z")
	case len(o.Values) > 1 && op != search.Equal && op != search.Has:
		return expectedAt(at, "one value; only = and : take several")
	case testsPresence(op, w):
		return nil
	case op == search.Has && !isAttributePath(field):
		return expectedAt(at,
			`* after the colon of this field; write FIELD="text" to compare it, or only a word to search for it`)
	case isQuoted, o.measure != 0: // the remaining cases are about the syntax of other languages, which quotes rule out
		return nil
	case w.Text == "null":
		return expectedAt(at, "a value; FIELD:* finds the users with one, and NOT FIELD:* those without")
	case strings.Contains(w.Text, "*"):
		return expectedAt(at, "a value without *; "+noWildcards)
	case w.Text == "[]", w.Text == "{}":
		return expectedAt(at, "a text, a number or a boolean; size(FIELD)=0 finds an empty array or object")
	case strings.ContainsAny(w.Text, ",|["):
		return expectedAt(at, "double quotes around this value, or "+expectedList)
	case strings.ContainsAny(w.Text, "?;&]{}") || strings.IndexAny(w.Text, "'‘`~") == 0:
		return expectedAt(at, "double quotes around this value")
	}

	return nil
}

// parseComparison returns the term that compares a field with one of an operand's values. The field decides the value's
// type. For an attribute, its spelling does.
func parseComparison(field string, o *operand, w *word) (search.Term, error) {
	t := search.Term{Field: field, Op: operators[o.Op]}
	at := w.Pos.Offset
	isFunction := o.Call != ""
	isTime := field == "created" || field == "updated"
	isNumberOrBoolean := isAttributePath(field) && (isBoolean(w) || numeral.MatchString(w.Text))

	switch {
	case testsPresence(t.Op, w):
		t.Op = search.Present

	case isFunction && (field == "group" || isTime):
		return t, expectedAt(at, "a comparison such as >= for this field, which is no text")
	case isFunction && w.literal == "": // an unset variable would select everybody
		return t, expectedAt(at, "a text that is not empty")

	case field == "group":
		n, err := strconv.ParseInt(w.literal, 10, 64)
		if err != nil {
			return t, expectedAt(at, "a decimal integer from -2^63 to 2^63-1")
		}
		t.Value = strconv.FormatInt(n, 10)

	case isTime:
		instant, err := time.Parse(layoutOf(w.literal), strings.ToUpper(w.literal))
		if err != nil {
			return t, expectedAt(at, expectedTime)
		}
		// The value is in ms since 1970, with the nanoseconds as its fraction.
		t.Value = fmt.Sprintf("%d.%06d", max(instant.UnixMilli(), 0), instant.Nanosecond()%int(time.Millisecond))

	case isNumberOrBoolean && !isFunction:
		if !jsontext.Value(w.Text).IsValid() {
			return t, expectedAt(at, "a number as in JSON, or a text in double quotes")
		}
		t.Value = w.Text

	default:
		quoted, _ := jsontext.AppendQuote(nil, w.literal) // the filter is valid UTF-8
		t.Value = string(quoted)
	}

	return t, nil
}

// parseMeasure returns the term that compares the size or the type of a field with one of an operand's values.
func parseMeasure(field string, o *operand, w *word) (search.Term, error) {
	t := search.Term{Field: field, Op: operators[o.Op] | o.measure, Value: `"` + w.literal + `"`}
	hasSize := o.measure == search.SizeOf && slices.Contains([]string{"id", "name", "email"}, field)
	size, err := strconv.ParseUint(w.Text, 10, 63)

	switch {
	case !isAttributePath(field) && !hasSize:
		return t, expectedAt(o.Subject.Pos.Offset, "an attribute; of the other fields, only id, name and email have a "+
			"size, and none needs a test of its type")
	case o.measure == search.SizeOf && err != nil:
		return t, expectedAt(w.Pos.Offset, "a size, which is a whole number without quotes")
	case o.measure == search.SizeOf:
		t.Value = strconv.FormatUint(size, 10)
	case !slices.Contains(search.Types, w.literal):
		return t, expectedAt(w.Pos.Offset, `one of the types "`+strings.Join(search.Types, `", "`)+`"`)
	}

	return t, nil
}

// testsPresence reports whether a comparison is FIELD:*.
func testsPresence(op search.Op, w *word) bool { return op == search.Has && w.Text == "*" }

func isBoolean(w *word) bool { return w.Text == "true" || w.Text == "false" }

// isAttributePath reports whether a field, as in a term, is an attribute. Only such a field begins with a quote.
func isAttributePath(field string) bool { return field[0] == '"' }

// layoutOf returns the layout for a time in a query. A date stands for its start in UTC.
func layoutOf(text string) string {
	if len(text) == len(time.DateOnly) {
		return time.DateOnly
	}

	return time.RFC3339
}
