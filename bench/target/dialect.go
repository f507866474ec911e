package target

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
)

// dialect is the transport for a service that needs extra headers or has other JSON field names. It translates requests
// and responses, so that the rest of bench can treat every service as a Tandem gateway.
type dialect struct {
	service Service
	next    http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (d dialect) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" && strings.HasPrefix(d.service.URL, "https:") {
		return nil, errors.New("a link or redirect leads from https to http, which would expose the headers")
	}

	r = r.Clone(r.Context())
	maps.Copy(r.Header, d.service.Header)
	r.Host = cmp.Or(d.service.Header.Get("Host"), r.Host) // net/http ignores a Host entry in Header
	if d.service.Fields == nil {
		return d.next.RoundTrip(r)
	}

	if r.Body != nil && r.Body != http.NoBody {
		body, err := io.ReadAll(r.Body)
		_ = r.Body.Close() // cannot fail, because the body is in memory
		if err != nil {
			return nil, err
		}

		body = renameFields(body, tandemNames, d.service.Fields)
		r.ContentLength = int64(len(body))
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	}

	response, err := d.next.RoundTrip(r)
	if err != nil || response.StatusCode >= http.StatusMultipleChoices {
		return response, err
	}

	body, err := io.ReadAll(io.LimitReader(response.Body, MaxResponseSize))
	_ = response.Body.Close() // only the error from ReadAll matters
	if err != nil {
		return nil, err
	}

	total := ""
	switch path := strings.TrimSuffix(r.URL.Path, "/"); {
	case strings.HasSuffix(path, "/api/user/count"):
		body = translateCount(body, d.service.Fields)
	case r.Method == http.MethodGet && strings.HasSuffix(path, "/api/user"):
		body, total = translateList(body, d.service.Fields)
	default:
		body = renameFields(body, d.service.Fields, tandemNames)
	}

	if total != "" {
		response.Header.Set("X-Total-Count", total)
	}
	response.ContentLength = int64(len(body))
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

// translateCount converts a count response to Tandem's format. A body without a count is returned unchanged, so that
// ParseResponse reports it as invalid.
func translateCount(body []byte, names fieldNames) []byte {
	count := body
	if field := names["count"]; field != "" {
		var object map[string]json.RawMessage
		_ = json.Unmarshal(body, &object) // on error, the count is empty
		count = object[field]
	}

	if len(bytes.TrimSpace(count)) == 0 {
		return body
	}
	return []byte(`{"count":` + string(count) + `}`)
}

// translateList converts a list response to Tandem's format, and extracts the total if the body has one. A body without
// a list is returned unchanged, so that ParseResponse reports it as invalid.
func translateList(body []byte, names fieldNames) (translated []byte, total string) {
	list := body
	if field := names["users"]; field != "" {
		var object map[string]json.RawMessage
		_ = json.Unmarshal(body, &object) // on error, the list is empty and fails to parse below
		list = object[field]
		total = string(object[names["total"]])
	}

	var users []json.RawMessage
	if err := json.Unmarshal(list, &users); err != nil {
		return body, total
	}
	for i, u := range users {
		users[i] = renameFields(u, names, tandemNames)
	}

	translated, _ = json.Marshal(users) // cannot fail: every element is valid JSON
	return translated, total
}

// renameFields renames the fields of a JSON user and drops unknown ones. Anything but a JSON object is left unchanged.
func renameFields(user []byte, from, to fieldNames) []byte {
	var original map[string]json.RawMessage
	if err := json.Unmarshal(user, &original); err != nil {
		return user
	}

	renamed := map[string]json.RawMessage{}
	for _, field := range userFields {
		if value, ok := original[from[field]]; ok {
			renamed[to[field]] = value
		}
	}

	user, _ = json.Marshal(renamed) // cannot fail: every value is valid JSON
	return user
}

// fieldNames maps Tandem's JSON field names to a service's. Besides the fields of a user, it has three keys:
//
//   - count: the field of a count response, or "" if the body is the number itself
//   - users: the field of a list response that contains the users, or "" if the body is the array itself
//   - total: the field next to users that contains the total, or "" if X-Total-Count does
type fieldNames map[string]string

// tandemNames are the names that a Tandem gateway uses.
var tandemNames = fieldNames{
	"id": "id", "name": "name", "email": "email", "group": "group",
	"count": "count", "users": "", "total": "",
}

var userFields = []string{"id", "name", "email", "group"}

// readFieldNames reads the file given by --fields. Fields that the file omits keep Tandem's names. For an empty path it
// returns nil.
func readFieldNames(path string) (fieldNames, error) {
	if path == "" {
		return nil, nil
	}

	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var overrides fieldNames
	if err = json.Unmarshal(text, &overrides); err != nil {
		return nil, err
	}

	names := maps.Clone(tandemNames)
	for _, field := range slices.Sorted(maps.Keys(overrides)) {
		if _, ok := names[field]; !ok {
			known := slices.Sorted(maps.Keys(names))
			return nil, fmt.Errorf("unknown field %q, expected any of %v", field, known)
		}
		names[field] = overrides[field]
	}

	usedBy := map[string]string{}
	for _, field := range userFields {
		name := names[field]
		if name == "" {
			return nil, fmt.Errorf("the field %s is mapped to an empty name", field)
		}
		if other, ok := usedBy[name]; ok {
			return nil, fmt.Errorf("%s and %s are both mapped to %q: each needs a name of its own", other, field, name)
		}
		usedBy[name] = field
	}

	if names["total"] != "" && names["users"] == "" {
		return nil, errors.New(`the key "total" can only be set together with the key "users"`)
	}
	return names, nil
}
