package api

import (
	"slices"
	"strings"

	"tandem/shard/search"
)

// maxOrderBytes limits the parameter order_by.
const maxOrderBytes = 512

// parseOrder parses the parameter order_by. It may warn of it, unless the filter has a warning.
func parseOrder(q *ListQuery) []FieldError {
	text := strings.TrimSpace(q.parameters.Get("order_by"))
	if text == "" {
		return nil
	}

	field, descending := cutDirection(text)
	name, keys, ok := parseField(field)
	q.Search.Order = search.Path(name, keys...)
	q.Search.Descending = descending
	if !ok || len(field) > maxOrderBytes {
		return []FieldError{{"order_by", "expected one field, and then asc, desc or nothing: " + expectedField}}
	}

	if doubt := doubtOrder(text); doubt != "" && (q.Warning.Detail == "" || q.isAdvice) {
		q.Warning, q.isAdvice = FieldError{"order_by", doubt}, false
	}

	return nil
}

// cutDirection takes a final asc or desc off an order.
func cutDirection(text string) (field string, descending bool) {
	space := strings.LastIndexByte(text, ' ')
	direction := text[space+1:]
	descending = strings.EqualFold(direction, "desc")
	if space > 0 && (descending || strings.EqualFold(direction, "asc")) {
		return strings.TrimSpace(text[:space]), descending
	}

	return text, false
}

// CheckOrder rejects an order by one of the hidden attributes. advice says how to ask for them.
func CheckOrder(q *ListQuery, hidden []string, advice string) []FieldError {
	if key, _ := search.TopKey(q.Search.Order); slices.Contains(hidden, key) {
		return []FieldError{{Field: "order_by",
			Detail: "the cursors would contain values of the private attribute " + key + "; " + advice}}
	}

	return nil
}

// AttributeKeys returns the top-level attributes on which the result of a query depends. A plus in the key of a
// condition may stand for a space, so it returns both readings.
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
