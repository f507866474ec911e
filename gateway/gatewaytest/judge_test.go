//go:build openapi

package gatewaytest

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSchemaViolationsAreFound(t *testing.T) {
	j, err := LoadJudge("../rest/page/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	const line = `{"op":"delete","user":{"id":"a"}}` + "\n"
	for _, c := range []struct {
		method, path, sent, kind, body string
		valid                          bool
	}{
		{"GET", "/api/user/count", "", "application/json", `{"count":1}`, true},
		{"GET", "/api/user/count", "", "application/json", `{"count":"1"}`, false},
		{"GET", "/api/user/count", "", "application/json", `{"count":1,"other":1}`, false},
		{"GET", "/console.css", "", "text/css", "a {}", true},
		{"GET", "/console.css", "", "text/html", "a {}", false},
		{"GET", "/api/user/count", "", "text/plain", `{"count":1}`, false},
		{"GET", "/api/user/changes", "", ndjson, `{"op":"reset","shard":1}`, true},
		{"GET", "/api/user/changes", "", ndjson, `{"op":"reset","shard":"1"}`, false},
		{"GET", "/api/user/changes", "", ndjson, `{"op":"rename","shard":1}`, false},
		{"POST", "/api/user/batch", line, ndjson, `{"status":204}`, true},
		{"POST", "/api/user/batch", `{"op":"update","user":{"attributes":null}}`, ndjson, `{"status":200}`, true},
		{"POST", "/api/user/batch", line + line, ndjson, `{"status":204}`, false},
		{"POST", "/api/user/batch", line + line, ndjson, `{"status":204}` + "\n{}", false},
		{"POST", "/api/user/batch", `{"op":"rename","user":{"id":"a"}}`, ndjson, `{"status":204}`, false},
	} {
		header := http.Header{"Content-Type": {c.kind}}
		err := CheckExchange(j, Exchange{httptest.NewRequest(c.method, c.path, nil), c.sent, http.StatusOK, header, c.body})
		if (err == nil) != c.valid {
			t.Errorf("%+v: got error %v, want valid = %v", c, err, c.valid)
		}
	}
}

// The rules for all resources (404, 405, OPTIONS and HEAD) are checked too.
func TestRequestsWithoutAnOperationAreChecked(t *testing.T) {
	j, err := LoadJudge("../rest/page/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	const problem = `{"type":"about:blank","title":"t","status":404,"detail":"d","code":"path_not_found"}`
	for _, c := range []struct {
		method, path string
		status       int
		allow, body  string
		valid        bool
	}{
		{"GET", "/other", 404, "", problem, true},
		{"GET", "/other", 404, "", "{}", false},
		{"GET", "/other", 200, "", problem, false},
		{"PUT", "/livez", 405, "GET, HEAD, OPTIONS", problem, true},
		{"PUT", "/livez", 405, "GET, OPTIONS", problem, false},
		{"GET", "/livez", 405, "GET, HEAD, OPTIONS", problem, false},
		{"OPTIONS", "/livez", 204, "GET, HEAD, OPTIONS", "", true},
		{"OPTIONS", "/livez", 204, "GET, HEAD, OPTIONS, PUT", "", false},
		{"HEAD", "/api/user/a", 404, "", "", true},
		{"HEAD", "/api/user/a", 404, "", problem, false},
		{"HEAD", "/api/user/a", 409, "", "", false},
		{"HEAD", "/api/user?limit=0", 200, "", "", false},
	} {
		header := http.Header{"Content-Type": {"application/problem+json"}, "Allow": {c.allow}}
		err := CheckExchange(j, Exchange{httptest.NewRequest(c.method, c.path, nil), "", c.status, header, c.body})
		if (err == nil) != c.valid {
			t.Errorf("%+v: got error %v, want valid = %v", c, err, c.valid)
		}
	}
}

func TestInvalidDocumentIsRejected(t *testing.T) {
	text, err := os.ReadFile("../rest/page/openapi.yaml")
	broken := filepath.Join(t.TempDir(), "openapi.yaml")
	if err == nil {
		err = os.WriteFile(broken, []byte(strings.Replace(string(text), "\ninfo:", "\ninformation:", 1)), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err = LoadJudge(broken); err == nil {
		t.Error("a document without info was accepted")
	}
}
