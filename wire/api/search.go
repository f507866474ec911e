package api

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"tandem/shard"
	"tandem/shard/search"
)

// MaxFilterEmailBytes limits the email that a query may search for, because the Link header repeats it. A deliverable
// address has at most 254 bytes (RFC 5321).
const MaxFilterEmailBytes = 1024

// ParseFilter parses the parameters email and group, and returns an entry for each invalid one. No entry quotes the
// email, which is personal data.
func ParseFilter(values url.Values) (f shard.Filter, bad []FieldError) {
	if values.Has("email") {
		f.Fields |= shard.HasEmail
		f.Email = values.Get("email")

		switch {
		case f.Email == "":
			bad = append(bad, FieldError{"email", "expected an address; users with an empty email cannot be searched for"})
		case len(f.Email) > MaxFilterEmailBytes:
			detail := fmt.Sprintf("expected at most %d bytes, found %d", MaxFilterEmailBytes, len(f.Email))
			bad = append(bad, FieldError{"email", detail})
		case !utf8.ValidString(f.Email):
			bad = append(bad, FieldError{"email", "expected UTF-8"})
		}
	}

	if values.Has("group") {
		group, err := strconv.ParseInt(values.Get("group"), 10, 64)
		if err != nil {
			bad = append(bad, FieldError{"group", "expected a decimal integer from -2^63 to 2^63-1"})
		}
		f.Fields |= shard.HasGroup
		f.Group = group
	}

	return f, bad
}

// parseSearch parses the named search parameters, other than an Expression, into q.Simple. It returns the
// conditions that have no place there, and an entry for each invalid parameter. No entry quotes a value, which may be
// personal data.
func parseSearch(q *ListQuery, names []string) (later []*search.Clause, bad []FieldError) {
	for _, name := range names {
		text := q.parameters.Get(name)
		invalid := FieldError{Field: name}

		switch p := ParameterOf(name); p.Kind {
		case Words:
			q.Simple.Text = text
			invalid.Detail = search.CheckText(text)
			if len(search.AppendFolded(nil, text)) == 0 {
				invalid.Detail = "expected a text to search for"
			}

		case TimeBound:
			ms, ok := parseBound(text, p.Op)
			if !ok {
				invalid.Detail = "expected " + expectedTime
			} else if !search.SetBound(&q.Simple, p.Field, p.Op, ms) {
				later = append(later, search.Bound(p.Field, p.Op, ms))
			}

		case AttributeValue:
			key := strings.TrimPrefix(name, AttributePrefix)
			q.Simple.Attributes = append(q.Simple.Attributes, search.Attribute{Key: key, Text: text})
			if text == "" {
				q.Empty = append(q.Empty, search.Path("", key))
			}

			switch badKey := search.CheckText(key); {
			case badKey != "":
				invalid = FieldError{"attributes", "invalid key: " + badKey}
			case isComparison(key, text):
				invalid = FieldError{"attributes", onlyEquality}
			case len(q.Simple.Attributes) == search.MaxAttributes+1: // the first that is too many
				invalid.Detail = fmt.Sprintf("expected at most %d filters on attributes", search.MaxAttributes)
			default:
				invalid.Detail = search.CheckText(text)
			}
		}

		if invalid.Detail != "" {
			bad = append(bad, invalid)
		}
	}

	return later, bad
}

const onlyEquality = "this parameter tests only equality; write other conditions, and keys that look like one, in " +
	`the parameter filter: attributes.plan!="free"`

// isComparison reports whether the key and the text of an attribute are what a query string makes of plan!=free,
// logins>100 or phone:*.
func isComparison(key, text string) bool {
	lacksEquals := text == "" && (strings.ContainsAny(key, "<>=") || strings.HasSuffix(key, ":*"))

	return lacksEquals || strings.TrimRight(key, "!<>") != key
}

// beforeAllTimes is a bound that precedes every user's time. It is not 0, which in a search.SimpleQuery is no bound.
const beforeAllTimes = -1

// parseBound returns the time of a TimeBound in ms since 1970, rounded so that it selects the same users.
func parseBound(text string, op search.Op) (ms int64, ok bool) {
	t, err := time.Parse(layoutOf(text), strings.ToUpper(text))
	if err != nil {
		return 0, false
	}

	if op == search.Less {
		t = t.Add(time.Millisecond - time.Nanosecond) // UnixMilli rounds down
	}
	if t.UnixMilli() <= 0 {
		return beforeAllTimes, true
	}

	return min(t.UnixMilli(), shard.MaxTime), true
}
