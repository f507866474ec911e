package rest

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"tandem/gateway/api"
)

// parseQuery parses a query string and lists its unknown and repeated parameters, sorted by name. Only id and names
// that end in [] may be repeated. It returns a problem if the query is malformed.
//
// A + is a plus, as in RFC 3986, not a space as in HTML forms: people type addresses such as ada+news@example.org
// without escaping them.
func parseQuery(raw string, known []string) (values url.Values, bad []api.FieldError, malformed *response) {
	values, err := url.ParseQuery(strings.ReplaceAll(raw, "+", "%2B"))
	if err != nil {
		return nil, nil, newProblem(http.StatusBadRequest, "malformed query: "+err.Error())
	}

	for name, given := range values {
		var detail string
		switch {
		case len(known) == 0:
			detail = "unknown parameter; this resource takes none"
		case !slices.Contains(known, name):
			detail = fmt.Sprintf("unknown parameter; expected one of %v", known)
		case len(given) > 1 && name != "id" && !strings.HasSuffix(name, "[]"):
			detail = "repeated parameter"
		default:
			continue
		}
		bad = append(bad, api.FieldError{Field: name, Detail: detail})
	}

	slices.SortFunc(bad, func(a, b api.FieldError) int { return strings.Compare(a.Field, b.Field) })
	return values, bad, nil
}

// parameterProblem returns the response to invalid query parameters, or nil if there are none.
func parameterProblem(bad []api.FieldError) *response {
	if len(bad) == 0 {
		return nil
	}
	return newProblem(http.StatusBadRequest, "invalid query parameters", bad...)
}
