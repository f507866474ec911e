package api

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// AttributePrefix begins the name of each parameter that filters by an attribute. The attribute's key follows.
const AttributePrefix = "attributes."

// SearchParameters are the parameters that make a list a search. A name that ends in * stands for all with that prefix.
var SearchParameters = []string{"q", AttributePrefix + "*", "created_after", "created_before", "updated_after"}

// SearchParametersIn returns the names of the search parameters in a query, sorted.
func SearchParametersIn(values url.Values) (names []string) {
	for name := range values {
		if strings.HasPrefix(name, AttributePrefix) || slices.Contains(SearchParameters, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	return names
}

// ParseSearch parses the search parameters, and returns an entry for each invalid one. No entry quotes a value, which
// may be personal data.
func ParseSearch(values url.Values) (q search.Query, bad []FieldError) {
	for _, name := range SearchParametersIn(values) {
		text := values.Get(name)
		detail := search.CheckText(text)

		switch name {
		case "q":
			q.Text = text
			if text == "" {
				detail = "expected a text to search for"
			}
		case "created_after":
			q.CreatedAfter, detail = parseBound(text, 0)
		case "created_before":
			q.CreatedBefore, detail = parseBound(text, time.Millisecond-1)
		case "updated_after":
			q.UpdatedAfter, detail = parseBound(text, 0)
		default:
			key := name[len(AttributePrefix):]
			q.Attributes = append(q.Attributes, search.Attribute{Key: key, Text: text})
			if why := search.CheckText(key); why != "" {
				name, detail = "attributes", "invalid key: "+why
			} else if len(q.Attributes) == search.MaxAttributes+1 {
				detail = fmt.Sprintf("expected at most %d filters on attributes", search.MaxAttributes)
			}
		}

		if detail != "" {
			bad = append(bad, FieldError{name, detail})
		}
	}

	return q, bad
}

// parseBound parses a time filter, and returns it in ms since 1970, or why it is invalid. A date stands for its start
// in UTC. rounding is added before further digits are dropped.
func parseBound(text string, rounding time.Duration) (ms int64, detail string) {
	t, err := time.Parse(time.RFC3339, strings.ToUpper(text))
	if err != nil {
		t, err = time.Parse(time.DateOnly, text)
	}
	if err != nil {
		return 0, "expected a time in RFC 3339, such as 2026-01-31T09:30:00Z, or a date such as 2026-01-31"
	}

	ms = min(t.Add(rounding).UnixMilli(), shard.MaxTime)
	if ms <= 0 {
		return -1, "" // before every user's time; 0 would be no filter
	}

	return ms, ""
}

// SearchLinkHeader returns the Link header for a page of a search. Unless the search is done, the next page continues
// after the user with the given id.
func SearchLinkHeader(q ListQuery, after string, done bool) string {
	values := url.Values{"limit": {strconv.FormatUint(q.Limit, 10)}, "after": {""}}
	for name, text := range map[string]string{
		"q":              q.Search.Text,
		"created_after":  wire.FormatTime(q.Search.CreatedAfter),
		"created_before": wire.FormatTime(q.Search.CreatedBefore),
		"updated_after":  wire.FormatTime(q.Search.UpdatedAfter),
	} {
		if text != "" {
			values.Set(name, text)
		}
	}
	for _, a := range q.Search.Attributes {
		values.Set(AttributePrefix+a.Key, a.Text)
	}

	start := linkStart(q)
	links := start + EncodeQuery(values) + `>; rel="first"`
	if done {
		return links
	}

	values.Set("after", EncodeCursor(after))
	return links + ", " + start + EncodeQuery(values) + `>; rel="next"`
}
