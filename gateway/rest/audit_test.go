package rest

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"golang.org/x/time/rate"

	"tandem/gateway/auth"
)

// auditOf serves a rig's routes with tokens and an audit log. It returns the handler, the channel that reopens the log,
// and the log's path.
func auditOf(t *testing.T) (w *Service, handler http.Handler, reopen chan os.Signal, log string) {
	r, dir := newRig(t, ample, ample/2), t.TempDir()
	w, log = r.service, filepath.Join(dir, "audit")
	tokenFile := filepath.Join(dir, "tokens")
	text := hashed("r") + " read reader\n" + hashed("w") + " write shop\n"
	file, err := os.Create(log)
	if err == nil {
		err = os.WriteFile(tokenFile, []byte(text), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	reopen = make(chan os.Signal)
	w.Audit = startAuditLog(file, reopen, slog.New(slog.DiscardHandler))
	return w, guarded(t, w, auth.Config{Tokens: tokenFile}, Routes(w)), reopen, log
}

// readAudit flushes an audit log and returns its entries.
func readAudit(t *testing.T, a *AuditLog, log string) (lines []auditEntry) {
	t.Helper()
	FlushAuditLog(t.Context(), a)
	text, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		at := auditEntry{}
		if err = json.Unmarshal([]byte(line), &at); err != nil || time.Since(at.Time) > time.Hour {
			t.Errorf("%s: %v", line, err)
		}
		if (at.Code != "") != (at.Status >= 400) {
			t.Errorf("%s: want a code for each failure, and only then", line)
		}
		lines = append(lines, at)
	}
	if strings.Contains(string(text), "Ada") {
		t.Errorf("the log has a user's name: %s", text)
	}
	return lines
}

// TestTheAuditLog checks that every write and every rejected request is logged with its caller, and without user data.
func TestTheAuditLog(t *testing.T) {
	t.Parallel()
	w, handler, reopen, log := auditOf(t)
	ask := func(method, path, token, body string) {
		request := httptest.NewRequest(method, path, strings.NewReader(body))
		request.Header.Set("Authorization", "Bearer "+token)
		request.Header.Set("X-Request-Id", "q")
		handler.ServeHTTP(httptest.NewRecorder(), request)
	}
	ask("POST", "/api/user", "w", ada)
	ask("POST", "/api/user", "w", ada)
	ask("GET", "/api/user/13AE742", "r", "")
	ask("PUT", "/api/user", "w", `{"id":"13AE742","name":"Ada King"}`)
	ask("PUT", "/api/user/13AE742", "w", `{"id":"other"}`)
	ask("POST", "/api/user/batch", "w", `{"op":"update","user":{"id":"13AE742","name":"Ada"}}`+"\n"+
		`{"op":"delete","user":{"id":"nobody"}}`+"\n"+`{"op":"Ada"}`)
	ask("DELETE", "/api/user/13AE742?name=Ada", "r", "")
	ask("DELETE", "/api/user/13AE742", "w", "")
	ask("GET", "/api/user/"+strings.Repeat("x", 1000), "none", "")
	ask("DELETE", "/api/user/"+strings.Repeat("y", 1000), "w", "")
	got := []string{}
	for _, at := range readAudit(t, w.Audit, log) {
		got = append(got, fmt.Sprintf("%s %.20s %s|%.260s by %s %d %s %t", at.Method, at.Path, at.Op, at.ID, at.By, at.Status,
			at.Request, at.From == "192.0.2.1:1234"))
	}
	want := []string{"POST /api/user |13AE742 by shop 201 q true", "POST /api/user |13AE742 by shop 409 q true",
		"PUT /api/user |13AE742 by shop 200 q true", "PUT /api/user/13AE742 |13AE742 by shop 422 q true",
		"POST /api/user/batch update|13AE742 by shop 200 q true", "POST /api/user/batch delete|nobody by shop 404 q true",
		"POST /api/user/batch | by shop 422 q true",
		"DELETE /api/user/13AE742 | by reader 403 q true", "DELETE /api/user/13AE742 |13AE742 by shop 204 q true",
		"GET /api/user/xxxxxxxxxx | by  401 q true",
		"DELETE /api/user/yyyyyyyyyy |" + strings.Repeat("y", maxLoggedPathBytes) + " by shop 422 q true"}
	if !slices.Equal(got, want) {
		t.Errorf("found\n%s\nexpected\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if err := os.Rename(log, log+".1"); err != nil {
		t.Fatal(err)
	}
	reopen <- nil
	ask("DELETE", "/api/user/13AE742", "w", "")
	if old, new := readAudit(t, w.Audit, log+".1"), readAudit(t, w.Audit, log); len(old) != len(want) || len(new) != 1 {
		t.Errorf("after it was rotated: %d lines in the former file, %d in the new one", len(old), len(new))
	}
}

func TestAuditLogSaysWhosePrivateAttributesWereListed(t *testing.T) {
	w, _, _, log := auditOf(t)
	handler := Routes(w)
	for i := range maxAuditIDs + 2 {
		user := strings.Replace(ada, "13AE742", fmt.Sprint("u", i), 1)
		handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/api/user", strings.NewReader(user)))
	}

	for query, want := range map[string]string{"filter=id=u1": `{1 \[u1]}`, "filter=id=u2&fields=name": `{1 \[u2]}`,
		"filter=id=nobody": `{0 \[]}`, "limit=100": `{12 \[(u\d+ ?){10}]}`, "limit=x": "nil"} {
		handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/api/user?include=private&"+query, nil))
		lines := readAudit(t, w.Audit, log)
		if got := fmt.Sprint(lines[len(lines)-1].Page); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}

// countOf reads a counter.
func countOf(t *testing.T, c prometheus.Counter) float64 {
	m := dto.Metric{}
	if err := c.Write(&m); err != nil {
		t.Fatal(err)
	}
	return m.GetCounter().GetValue()
}

// Entries that do not fit the queue or cannot be written are dropped and counted.
func TestRecordNeverBlocks(t *testing.T) {
	a := newAuditLog()
	a.lines = make(chan auditEntry, 2)
	for range 5 {
		recordAudit(a, auditEntry{})
	}
	if got := countOf(t, a.dropped); got != 3 {
		t.Errorf("%v of 5 lines are dropped, where there is room for 2", got)
	}
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	go runAuditLog(a, full, nil, slog.New(slog.DiscardHandler))
	FlushAuditLog(t.Context(), a)
	FlushAuditLog(t.Context(), a)
	if got := countOf(t, a.dropped); got != 5 {
		t.Errorf("%v of 5 lines are dropped, where the disk is full", got)
	}
}

// If the disk fills up inside a line, later lines stay readable.
func TestPartialLineIsTerminated(t *testing.T) {
	for _, c := range []struct {
		pending string
		written int
		next    string
		lost    int
	}{{"", 0, "", 0}, {"a\nb\n", 4, "", 0}, {"a\nb\n", 2, "", 1}, {"a\nb\n", 0, "", 2}, {"a\nbc\n", 3, "\n", 1},
		{"a\nbc\n", 4, "\n", 1}, {"\na\n", 0, "\n", 1}, {"\na\n", 1, "", 1}, {"\na\n", 3, "", 0}, {"\n", 0, "\n", 0}} {
		if next, lost := afterWrite([]byte(c.pending), c.written); string(next) != c.next || lost != c.lost {
			t.Errorf("%d of %q: %q and %d lost, expected %q and %d", c.written, c.pending, next, lost, c.next, c.lost)
		}
	}
}

// Entries about rejected requests neither fill the log nor displace entries about writes.
func TestRejectionsAreRateLimited(t *testing.T) {
	a := newAuditLog()
	for range 10 * rejectedBurst {
		auditRejected(a, auditEntry{})
	}
	if n := len(a.lines); n < rejectedBurst || n > 3*rejectedBurst {
		t.Errorf("%d lines about %d rejected calls", n, 10*rejectedBurst)
	}
	a.rejected.SetLimit(rate.Inf)
	for range 2 * auditQueueSize {
		auditRejected(a, auditEntry{})
	}
	if n := len(a.lines); n != rejectedQueueSize || countOf(t, a.dropped) != 0 {
		t.Errorf("%d lines about rejected calls wait", n)
	}
	recordAudit(a, auditEntry{ID: "a"})
	if len(a.lines) != rejectedQueueSize+1 {
		t.Error("there is no room for a write")
	}
}
