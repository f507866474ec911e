package rest

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"tandem/gateway/api"
)

// checkQuery reads a query of which these parameters are known, each at most once but for id and name[], and names
// those that are not as they should be. A query that is malformed is refused.
func checkQuery(raw string, known []string) (values url.Values, bad []api.FieldError, refused *response) {
	values, err := url.ParseQuery(raw)
	if err != nil {
		a := problem(http.StatusBadRequest, "the query is malformed: "+err.Error(), nil)
		return nil, nil, &a
	}
	for name, given := range values {
		switch {
		case len(known) == 0:
			bad = append(bad, api.FieldError{Field: name, Detail: "unknown parameter; this resource takes none"})
		case !slices.Contains(known, name):
			bad = append(bad, api.FieldError{Field: name, Detail: "unknown parameter; expected one of [" + strings.Join(known, " ") + "]"})
		case len(given) > 1 && name != "id" && !strings.HasSuffix(name, "[]"):
			bad = append(bad, api.FieldError{Field: name, Detail: "repeated parameter"})
		}
	}
	slices.SortFunc(bad, func(a, b api.FieldError) int { return strings.Compare(a.Field, b.Field) })
	return values, bad, nil
}

// refuseParameters is the problem with parameters, nil if there is none.
func refuseParameters(bad []api.FieldError) *response {
	if len(bad) == 0 {
		return nil
	}
	a := problem(http.StatusBadRequest, "parameters that are wrong", bad)
	return &a
}
