package gatewaytest

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"tandem/wire/api"
)

// Client sends requests to a gateway, and checks each response against the OpenAPI description.
type Client struct {
	T       testing.TB
	URL     string
	Prefix  string       // a path prefix that a proxy at URL strips from each request
	Handler http.Handler // called directly if URL is empty
}

// Result is a response from the gateway.
type Result struct {
	Status int
	Header http.Header
	Body   string
}

// Do sends one request; headers are pairs of name and value.
func (c Client) Do(method, path, body string, headers ...string) Result {
	c.T.Helper()

	request, err := http.NewRequest(method, c.URL+path, strings.NewReader(body))
	if err != nil {
		c.T.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Add(headers[i], headers[i+1])
	}

	var got Result
	if c.URL == "" {
		got = c.callHandler(request)
	} else {
		got = c.send(request)
		request = request.Clone(request.Context())
		request.URL.Path = strings.TrimPrefix(request.URL.Path, c.Prefix)
	}

	CheckDescribed(c.T, request, body, got)
	return got
}

// callHandler passes a request directly to Handler.
func (c Client) callHandler(request *http.Request) Result {
	recorder := httptest.NewRecorder()
	c.Handler.ServeHTTP(recorder, request)

	got := Result{Status: recorder.Code, Header: http.Header{}, Body: recorder.Body.String()}
	for name, values := range recorder.Header() {
		got.Header[http.CanonicalHeaderKey(name)] = values // as a client would, when it parses the response
	}
	return got
}

// send sends a request on a new connection. It does not follow redirects.
func (c Client) send(request *http.Request) Result {
	c.T.Helper()

	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		c.T.Fatal(err)
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	if err != nil {
		c.T.Fatal(err)
	}
	return Result{Status: response.StatusCode, Header: response.Header, Body: string(text)}
}

// Must is like Do, but fails the test unless the response has the given status and the standard headers. An error
// response must also have a valid problem body (RFC 9457).
func (c Client) Must(status int, method, path, body string, headers ...string) Result {
	c.T.Helper()

	got := c.Do(method, path, body, headers...)
	c.Check(got, status, method, path, body)
	return got
}

// Check makes the checks of Must, for a response that Do has returned.
func (c Client) Check(got Result, status int, method, path, body string) {
	c.T.Helper()

	if got.Status != status {
		c.T.Fatalf("%s %s %.200s: got status %d, want %d: %.300s", method, path, body, got.Status, status, got.Body)
	}

	if got.Header.Get("X-Request-Id") == "" || got.Header.Get("Tandem-Nodes-Touched") == "" {
		c.T.Errorf("%s %s: missing standard headers: %v", method, path, got.Header)
	}
	if status >= 400 && method != http.MethodHead {
		CheckProblem(c.T, got)
	}
}

// CheckProblem checks that a response is a valid problem (RFC 9457), and returns the invalid fields that it lists.
func CheckProblem(t testing.TB, got Result) []string {
	t.Helper()

	var p struct {
		Type, Title, Detail, Code string
		Status                    int
		Errors                    []struct{ Field, Detail string }
	}
	err := json.Unmarshal([]byte(got.Body), &p)
	if err != nil || got.Header.Get("Content-Type") != "application/problem+json" {
		t.Errorf("not a problem response: %v in %s %.200s", err, got.Header.Get("Content-Type"), got.Body)
	}
	matchesStatus := p.Status == got.Status && p.Title == http.StatusText(got.Status)
	if p.Type != "about:blank" || p.Detail == "" || !matchesStatus {
		t.Errorf("got status %d with problem %+v, want type about:blank, a detail, and the matching title and status",
			got.Status, p)
	}
	if api.CodeStatuses[p.Code] != got.Status {
		t.Errorf("got status %d with code %q, want one of that status's codes", got.Status, p.Code)
	}

	retryable := got.Status == http.StatusServiceUnavailable || got.Status == http.StatusTooManyRequests
	if retryAfter := got.Header.Get("Retry-After"); (retryAfter != "") != retryable {
		t.Errorf("got status %d with Retry-After %q, want that header on 429 and 503 only", got.Status, retryAfter)
	}

	fields := []string{}
	for _, f := range p.Errors {
		if f.Detail == "" {
			t.Errorf("the problem lists field %q without a detail", f.Field)
		}
		fields = append(fields, f.Field)
	}
	return fields
}

// sharedJudge loads the OpenAPI description once. A test runs in its package's directory, so the repository's root is
// the nearest directory above that has a go.mod.
var sharedJudge = sync.OnceValues(func() (Judge, error) {
	root, err := os.Getwd()
	if err != nil {
		return Judge{}, err
	}
	for ; root != "/"; root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			break
		}
	}

	return LoadJudge(filepath.Join(root, "gateway/rest/page/openapi.yaml"))
})

// judging makes parallel tests take turns with sharedJudge.
var judging sync.Mutex

// CheckDescribed validates a request and its response against the OpenAPI description. Client calls it for every
// request.
func CheckDescribed(t testing.TB, request *http.Request, body string, got Result) {
	t.Helper()

	judging.Lock()
	defer judging.Unlock()

	v, err := sharedJudge()
	if err == nil {
		exchange := Exchange{Request: request, Sent: body, Status: got.Status, Header: got.Header, Body: got.Body}
		err = CheckExchange(v, exchange)
	}
	if err != nil {
		t.Error(err)
	}
}
