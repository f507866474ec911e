package rest

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"tandem/wire/api"
)

// parseQuery parses a query string and lists its unknown and repeated parameters, sorted by name. Only id and the
// known names that end in [] may be repeated. It returns a problem if the query is malformed.
func parseQuery(raw string, known []string) (values url.Values, bad []api.FieldError, malformed *response) {
	values, _, err := api.DecodeQuery(raw)
	if err != nil {
		return nil, nil, newProblem(api.CodeInvalidParameter, "malformed query: "+err.Error())
	}

	unknown := "" // one text for all, because there can be thousands
	for name, given := range values {
		listed := name // the name as in known, where attributes.* stands for every attribute
		if strings.HasPrefix(name, api.AttributePrefix) {
			listed = api.AttributePrefix + "*"
		}
		mayRepeat := name == "id" || strings.HasSuffix(listed, "[]")

		var detail string
		switch {
		case len(known) == 0:
			detail = "unknown parameter; this resource takes none"
		case !slices.Contains(known, listed):
			if unknown == "" {
				unknown = fmt.Sprintf("unknown parameter; expected one of %v", known)
			}
			detail = unknown
		case len(given) > 1 && !mayRepeat:
			detail = "repeated parameter"
		default:
			continue
		}
		bad = append(bad, api.FieldError{Field: name, Detail: detail})
	}

	slices.SortFunc(bad, func(a, b api.FieldError) int { return strings.Compare(a.Field, b.Field) })
	return values, bad, nil
}

// couldReadOneUser reports whether a read by id could have sent a query. An id that a visitor has typed can lead to the
// path of the list or the feed, which must not answer such a request with everybody.
func couldReadOneUser(query url.Values) bool {
	for name := range query {
		if !slices.Contains(userParameters, name) {
			return false
		}
	}
	return true
}

// parseStrict reports whether a write accepts a doubtful filter, as a query with strict=false does.
func parseStrict(query url.Values) (lenient bool, bad []api.FieldError) {
	lenient = query.Get("strict") == "false"
	if query.Has("strict") && !lenient && query.Get("strict") != "true" {
		bad = []api.FieldError{{Field: "strict", Detail: "expected true or false"}}
	}
	return lenient, bad
}

// parameterProblem returns the response to invalid query parameters, or nil if there are none.
func parameterProblem(bad []api.FieldError) *response {
	if len(bad) == 0 {
		return nil
	}
	return newProblem(api.CodeInvalidParameter, "invalid query parameters", bad...)
}
