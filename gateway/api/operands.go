package api

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"tandem/shard/search"
)

const (
	expectedField = "id, name, email, group, created, updated or attributes.KEY, with an unusual key in double quotes"
	expectedTime  = "a time in RFC 3339, such as 2026-01-31T09:30:00Z, or a date such as 2026-01-31"
	expectedList  = `several values in the form FIELD=("a" OR "b")`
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
		rest, key = rest[len(key):], key[1:]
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
func unknownField(w *word) *fault {
	lower := strings.ToLower(w.Text)
	if identifier.MatchString(w.Text) && !slices.Contains(search.Fields, lower) && !strings.HasPrefix(lower, "attr") {
		return &fault{w.Pos.Offset, expectedField + "; for an attribute, write " + AttributePrefix + w.Text}
	}

	return &fault{w.Pos.Offset, expectedField}
}

// unquote sets what a word stands for.
func unquote(w *word) *fault {
	w.literal = w.Text
	if text, err := jsontext.AppendUnquote(nil, w.Text); err == nil {
		w.literal = string(text)
	} else if n := len(w.Text); n > 1 && w.Text[0] == '\'' && w.Text[n-1] == '\'' && !strings.Contains(w.Text, `\`) {
		w.literal = w.Text[1 : n-1]
	} else if strings.Contains(w.Text, `",`) {
		return &fault{w.Pos.Offset, "one text, or " + expectedList}
	} else if strings.ContainsAny(w.Text, `"“”\`) {
		return &fault{w.Pos.Offset, "a whole text in straight double quotes, with the escapes of JSON"}
	}

	return nil
}

// parseBareWord returns the text that a word of a filter searches for.
func parseBareWord(w *word, filter string) (string, *fault) {
	end := w.Pos.Offset + len(w.Text)
	isField := slices.Contains(search.Fields, w.Text) && strings.TrimSpace(filter) != w.Text
	isField = isField || strings.HasPrefix(w.Text, AttributePrefix)

	switch {
	case w.literal != w.Text:
		return w.literal, nil
	case isField && startsWithIn.MatchString(filter[end:]):
		return "", &fault{end, expectedList}
	case isField:
		return "", &fault{end, "one of " + signList + " after a field, or quotes to search for this word"}
	case slices.Contains(foreignConnectives, strings.ToLower(w.Text)) && strings.ContainsAny(filter, "<>=:"):
		return "", &fault{w.Pos.Offset, "AND, OR or NOT in capitals, or quotes to search for this word"}
	case strings.HasPrefix(filter[end:], "("):
		return "", &fault{w.Pos.Offset, expectedFunction}
	case strings.Contains(w.Text, "*"):
		return "", &fault{w.Pos.Offset, "a plain word; " + noWildcards}
	}

	return strings.Trim(w.Text, ","), nil
}

// parseComparison returns the term that compares a field with one of an operand's values.
func parseComparison(field string, o *operand, w *word, filter string) (search.Term, *fault) {
	quoted, _ := jsontext.AppendQuote(nil, w.literal) // the filter is valid UTF-8
	t := search.Term{Field: field, Op: operators[o.Op], Value: string(quoted)}
	isBare, isAttribute := w.literal == w.Text, field[0] == '"'
	isBoolean := w.Text == "true" || w.Text == "false"
	isText := field != "group" && field != "created" && field != "updated"

	var expected string
	switch {
	case strings.HasPrefix(filter[w.Pos.Offset+len(w.Text):], "(") && identifier.MatchString(w.Text) && !isBoolean:
		expected = "a value, not a function; write a time as 2026-01-31T09:30:00Z"
	case len(o.Values) > 1 && t.Op != search.Equal && t.Op != search.Has:
		expected = "one value; only = and : take several"
	case t.Op == search.Has && w.Text == "*":
		t.Op, t.Value = search.Present, ""
	case t.Op == search.Has && !isAttribute:
		expected = "* after the colon of this field; write FIELD=\"text\" to compare it, or only a word to search for it"
	case w.Text == "null":
		expected = "a value; NOT FIELD:* finds the users without one"
	case isBare && strings.Contains(w.Text, "*"):
		expected = "a value without *; " + noWildcards
	case isBare && strings.ContainsAny(w.Text, ",|["):
		expected = "double quotes around this value, or " + expectedList
	case isBare && (strings.ContainsAny(w.Text, "?;&]{}") || strings.IndexAny(w.Text, "'‘`~") == 0):
		expected = "double quotes around this value"

	case o.Call != "" && !isText:
		expected = "a comparison such as >= for this field, which is no text"
	case o.Call != "":
		if w.literal == "" {
			expected = "a text that is not empty" // an unset variable would select everybody
		}

	case field == "group":
		n, err := strconv.ParseInt(w.literal, 10, 64)
		t.Value = strconv.FormatInt(n, 10)
		if err != nil {
			expected = "a decimal integer from -2^63 to 2^63-1"
		}
	case field == "created" || field == "updated":
		at, err := time.Parse(layoutOf(w.literal), strings.ToUpper(w.literal))
		t.Value = fmt.Sprintf("%d.%06d", max(at.UnixMilli(), 0), at.Nanosecond()%1e6)
		if err != nil {
			expected = expectedTime
		}
	case isAttribute && (isBoolean || numeral.MatchString(w.Text)):
		t.Value = w.Text
		if !jsontext.Value(w.Text).IsValid() {
			expected = "a number as in JSON, or a text in double quotes"
		}
	}
	if expected != "" {
		return t, &fault{w.Pos.Offset, expected}
	}

	return t, nil
}

// layoutOf returns the layout for a time in a query. A date stands for its start in UTC.
func layoutOf(text string) string {
	if len(text) == len(time.DateOnly) {
		return time.DateOnly
	}

	return time.RFC3339
}
