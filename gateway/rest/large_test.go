package rest

import (
	"encoding/json/v2"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/client/httpapi"
	"tandem/wire"
)

func TestAWriteThatNoNodeAcceptsIsNotSent(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	values := "=(" + strings.Repeat("1 OR ", 99) + "1)"

	// Escaping makes the second key six times as long, so that it nearly fills the largest frame between nodes.
	for _, key := range []string{strings.Repeat("k", 800), strings.Repeat("\x01", 1000)} {
		condition := "attributes." + key + values
		for method, body := range map[string]string{"PATCH": `{"group":2}`, "DELETE": ""} {
			got := r.Must(413, method, "/api/user/a?if="+url.QueryEscape(condition), body)
			if !hasCode(got.Body, "request_too_large") || !strings.Contains(got.Body, "65536 bytes") {
				t.Errorf("%s: got %s, want the code and the limit", method, got.Body)
			}
		}

		quoted, _ := json.Marshal(condition)
		lines := fmt.Sprintf(`{"op":"delete","user":{"id":"a"},"if":%s}`+"\n"+`{"op":"delete","user":{"id":"b"}}`, quoted)
		got := r.Must(200, "POST", "/api/user/batch", lines, "Content-Type", "application/x-ndjson")
		if first, second, _ := strings.Cut(got.Body, "\n"); !hasCode(first, "request_too_large") || !hasCode(second, "user_not_found") {
			t.Errorf("got %s, want only the first line to be too large", got.Body)
		}
	}

	for _, node := range r.nodes {
		for _, m := range node.Requests() {
			if m.Kind == wire.Write && m.Record.ID == "a" {
				t.Errorf("%s got a write with %d terms", node.Name, len(m.If))
			}
		}
	}
}

func TestABatchIsUploadedOnceAlthoughItNeedsAStamp(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	var uploaded atomic.Int64
	routes := Routes(r.service)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		counted := req.Clone(req.Context())
		counted.Body = countedBody{req.Body, &uploaded}
		routes.ServeHTTP(w, counted)
	}))
	defer server.Close()
	gateway, err := httpapi.NewBulk(httpapi.Flags{Gateway: server.URL}, ample)
	if err != nil {
		t.Fatal(err)
	}

	line := `{"op":"create","user":{"id":"a","email":"e","group":1,"name":"` + strings.Repeat("n", 16380) + `"}}`
	results, err := httpapi.PostBatch(gateway, strings.NewReader(line), 1)
	if err != nil || results[0].Status != 201 || uploaded.Load() != int64(len(line)) {
		t.Errorf("got %+v, %v after %d bytes; want a new user after %d", results, err, uploaded.Load(), len(line))
	}
}

// countedBody counts the bytes that are read.
type countedBody struct {
	io.ReadCloser
	read *atomic.Int64
}

func (b countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.read.Add(int64(n))
	return n, err
}
