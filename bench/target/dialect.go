package target

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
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
	r = r.Clone(r.Context())
	for name, values := range d.service.Header {
		r.Header[name] = values
	}
	if host := d.service.Header.Get("Host"); host != "" {
		r.Host = host // net/http ignores a Host entry in Header
	}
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
