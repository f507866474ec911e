package apitest

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// Client sends requests to a gateway, and checks each response against the OpenAPI description.
type Client struct {
	T       testing.TB
	URL     string
	Prefix  string       // that a proxy at the url takes off each path
	Handler http.Handler // is called directly if there is no url
}

// Result is an answer of the gateway.
type Result struct {
	Status int
	Header http.Header
	Body   string
}

// Do sends one request; headers are pairs of name and value.
func (r Client) Do(method, path, body string, headers ...string) Result {
	r.T.Helper()
	request, err := http.NewRequest(method, r.URL+path, strings.NewReader(body))
	if err != nil {
		r.T.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Add(headers[i], headers[i+1])
	}
	if r.URL == "" {
		answer := httptest.NewRecorder()
		r.Handler.ServeHTTP(answer, request)
		got := Result{answer.Code, answer.Header(), answer.Body.String()}
		CheckDescribed(r.T, request, body, got)
		return got
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request) // follows no redirect
	if err != nil {
		r.T.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		r.T.Fatal(err)
	}
	got := Result{response.StatusCode, response.Header, string(text)}
	request = request.Clone(request.Context())
	request.URL.Path = strings.TrimPrefix(request.URL.Path, r.Prefix)
	CheckDescribed(r.T, request, body, got)
	return got
}

// Must is ask that wants a status, and for every refusal a problem.
func (r Client) Must(status int, method, path, body string, headers ...string) Result {
	r.T.Helper()
	got := r.Do(method, path, body, headers...)
	if got.Status != status {
		r.T.Fatalf("%s %s %.200s: status %d, expected %d: %.300s", method, path, body, got.Status, status, got.Body)
	}
	if got.Header.Get("X-Request-Id") == "" || got.Header.Get("Tandem-Nodes-Touched") == "" {
		r.T.Errorf("%s %s: headers %v", method, path, got.Header)
	}
	if status >= 400 && method != http.MethodHead {
		CheckProblem(r.T, got)
	}
	return got
}

// CheckProblem holds that an answer is a problem as RFC 9457 has it, and returns the fields that it names.
func CheckProblem(t testing.TB, got Result) []string {
	t.Helper()
	var p struct {
		Type, Title, Detail string
		Status              int
		Errors              []struct{ Field, Detail string }
	}
	if err := json.Unmarshal([]byte(got.Body), &p); err != nil ||
		got.Header.Get("Content-Type") != "application/problem+json" {
		t.Errorf("no problem: %v in %s %.200s", err, got.Header.Get("Content-Type"), got.Body)
	}
	if p.Type != "about:blank" || p.Title != http.StatusText(got.Status) || p.Status != got.Status || p.Detail == "" {
		t.Errorf("status %d: problem %+v", got.Status, p)
	}
	passes := got.Status == http.StatusServiceUnavailable || got.Status == http.StatusTooManyRequests
	if again := got.Header.Get("Retry-After"); (again != "") != passes {
		t.Errorf("status %d: Retry-After %q", got.Status, again)
	}
	fields := []string{}
	for _, f := range p.Errors {
		if f.Detail == "" {
			t.Errorf("field %q without a detail", f.Field)
		}
		fields = append(fields, f.Field)
	}
	return fields
}
