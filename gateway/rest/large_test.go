package rest

import (
	"encoding/json/v2"
	"fmt"
	"net/url"
	"strings"
	"testing"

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
