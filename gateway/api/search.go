package api

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"tandem/shard"
	"tandem/shard/search"
)

// AttributePrefix begins the name of each parameter that filters by an attribute. The attribute's key follows.
const AttributePrefix = "attributes."

// SearchParameters are the parameters that make a list a search. A name that ends in * stands for all with that prefix.
var SearchParameters = []string{"q", AttributePrefix + "*", "created_after", "created_before", "updated_after",
	"filter", "order_by"}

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

// parseSimple parses the search parameters with the given names, other than filter and order_by. It returns an entry
// for each invalid one. No entry quotes a value, which may be personal data.
func parseSimple(q *search.Parameters, values url.Values, names []string) (bad []FieldError) {
	for _, name := range names {
		text := values.Get(name)
		detail := search.CheckText(text)

		switch name {
		case "filter", "order_by":
			continue
		case "q":
			q.Text = text
			if len(search.AppendFolded(nil, text)) == 0 {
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
			} else if isComparison(key, text) {
				name, detail = "attributes", "this parameter tests only equality; write other conditions, and keys "+
					`that look like one, in the parameter filter: attributes.plan!="free"`
			} else if len(q.Attributes) == search.MaxAttributes+1 {
				detail = fmt.Sprintf("expected at most %d filters on attributes", search.MaxAttributes)
			}
		}

		if detail != "" {
			bad = append(bad, FieldError{name, detail})
		}
	}

	return bad
}

// isComparison reports whether the key and the text of an attribute are what a query string makes of plan!=free,
// logins>100 or phone:*.
func isComparison(key, text string) bool {
	lacksEquals := text == "" && (strings.ContainsAny(key, "<>=") || strings.HasSuffix(key, ":*"))

	return lacksEquals || strings.TrimRight(key, "!<>") != key
}

// parseBound parses a time filter, and returns it in ms since 1970, or why it is invalid.
// rounding is added before further digits are dropped.
func parseBound(text string, rounding time.Duration) (ms int64, detail string) {
	t, err := time.Parse(layoutOf(text), strings.ToUpper(text))
	if err != nil {
		return 0, "expected " + expectedTime
	}

	ms = min(t.Add(rounding).UnixMilli(), shard.MaxTime)
	if ms <= 0 {
		return -1, "" // before every user's time; 0 would be no filter
	}

	return ms, ""
}

// CheckOrder rejects an order by one of the hidden attributes. advice says how to ask for them.
func CheckOrder(q *ListQuery, hidden []string, advice string) []FieldError {
	if key, _ := search.TopKey(q.Search.Order); slices.Contains(hidden, key) {
		return []FieldError{{Field: "order_by",
			Detail: "the cursors would contain values of the private attribute " + key + "; " + advice}}
	}

	return nil
}

// AttributeKeys returns the top-level attributes on which the result of a query depends.
func AttributeKeys(q *ListQuery) (keys []string) {
	if key, isAttribute := search.TopKey(q.Search.Order); isAttribute {
		keys = append(keys, key)
	}
	for _, t := range q.Search.Terms {
		if key, isAttribute := search.TopKey(t.Field); isAttribute {
			keys = append(keys, key, strings.ReplaceAll(key, "+", " "))
		}
	}

	return keys
}
