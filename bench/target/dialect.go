package target

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
)

// dialect is the way of requests to a service that wants headers or has other names of fields. It changes requests and
// answers, so that everything before it speaks as to Tandem's gateway.
type dialect struct {
	at   Service
	next http.RoundTripper
}

// RoundTrip sends a request in the words of the service, and returns its answer in those of Tandem.
func (d dialect) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	for name, values := range d.at.Header {
		r.Header[name] = values
	}
	if host := d.at.Header.Get("Host"); host != "" {
		r.Host = host // the header itself is not sent (http.Request)
	}
	if d.at.Fields == nil {
		return d.next.RoundTrip(r)
	}
	if r.Body != nil && r.Body != http.NoBody {
		body, err := io.ReadAll(r.Body)
		_ = r.Body.Close() // it is in memory
		if err != nil {
			return nil, err
		}
		body = renameUser(body, d.at.Fields, false)
		r.ContentLength, r.Body = int64(len(body)), io.NopCloser(bytes.NewReader(body))
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	}
	answer, err := d.next.RoundTrip(r)
	if err != nil || answer.StatusCode >= http.StatusMultipleChoices {
		return answer, err
	}
	body, err := io.ReadAll(io.LimitReader(answer.Body, MaxResponseSize))
	_ = answer.Body.Close() // what is wrong with it has been said by the read
	if err != nil {
		return nil, err
	}
	said, total := translate(r, body, d.at.Fields)
	if total != "" {
		answer.Header.Set("X-Total-Count", total)
	}
	answer.ContentLength, answer.Body = int64(len(said)), io.NopCloser(bytes.NewReader(said))
	return answer, nil
}

// translate returns a good answer as Tandem would say it, and the total of a list if it is in the body. What is no such
// answer stays as it is, for whoever judges it.
func translate(r *http.Request, body []byte, names fieldNames) (said []byte, total string) {
	path := strings.TrimSuffix(r.URL.Path, "/")
	switch {
	case strings.HasSuffix(path, "/api/user/count"):
		count, whole := json.RawMessage(body), map[string]json.RawMessage{}
		if field := names["count"]; field != "" {
			_ = json.Unmarshal(body, &whole) // without it there is no count
			count = whole[field]
		}
		if len(bytes.TrimSpace(count)) > 0 {
			return append(append([]byte(`{"count":`), count...), '}'), ""
		}
	case r.Method == http.MethodGet && strings.HasSuffix(path, "/api/user"):
		users, whole, list := json.RawMessage(body), map[string]json.RawMessage{}, []json.RawMessage{}
		if field := names["users"]; field != "" {
			_ = json.Unmarshal(body, &whole) // without it there is no list
			users, total = whole[field], string(whole[names["total"]])
		}
		if json.Unmarshal(users, &list) != nil {
			return body, total
		}
		for i, u := range list {
			list[i] = renameUser(u, names, true)
		}
		said, _ = json.Marshal(list) // its parts have been JSON before
		return said, total
	case len(bytes.TrimSpace(body)) > 0:
		return renameUser(body, names, true), ""
	}
	return body, ""
}

// renameUser gives the fields of a user the names that a service has for them, or back. Other fields are left out; what
// is no JSON object stays as it is.
func renameUser(text []byte, names fieldNames, back bool) []byte {
	was, is := map[string]json.RawMessage{}, map[string]json.RawMessage{}
	if json.Unmarshal(text, &was) != nil {
		return text
	}
	for _, field := range userFields {
		from, to := field, names[field]
		if back {
			from, to = to, from
		}
		if value, there := was[from]; there {
			is[to] = value
		}
	}
	text, _ = json.Marshal(is) // its parts have been JSON before
	return text
}
