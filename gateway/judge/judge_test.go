//go:build !race && !unjudged

package judge

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestWhatIsNotDescribedIsFound(t *testing.T) {
	by, err := By("../page/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	const line = `{"op":"delete","user":{"id":"a"}}` + "\n"
	for _, c := range []struct {
		method, path, sent, kind, body string
		described                      bool
	}{
		{"GET", "/api/user/count", "", "application/json", `{"count":1}`, true},
		{"GET", "/api/user/count", "", "application/json", `{"count":"1"}`, false},
		{"GET", "/api/user/count", "", "text/plain", `{"count":1}`, false},
		{"POST", "/api/user/batch", line, ndjson, `{"status":204}`, true},
		{"POST", "/api/user/batch", line + line, ndjson, `{"status":204}`, false},
		{"POST", "/api/user/batch", line + line, ndjson, `{"status":204}` + "\n{}", false},
		{"POST", "/api/user/batch", `{"op":"rename","user":{"id":"a"}}`, ndjson, `{"status":204}`, false},
	} {
		header := http.Header{"Content-Type": {c.kind}}
		err := Check(by, Exchange{httptest.NewRequest(c.method, c.path, nil), c.sent, http.StatusOK, header, c.body})
		if (err == nil) != c.described {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
