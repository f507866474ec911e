package rest

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/gateway/audit"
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
	w.Audit = audit.Start(file, reopen, slog.New(slog.DiscardHandler))
	return w, guarded(t, w, auth.Config{Tokens: tokenFile}, Routes(w)), reopen, log
}

// readAudit flushes an audit log and returns its entries.
func readAudit(t *testing.T, a *audit.Log, log string) (lines []audit.Entry) {
	t.Helper()
	audit.Flush(t.Context(), a)
	text, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		at := audit.Entry{}
		if err = json.Unmarshal([]byte(line), &at); err != nil || time.Since(at.Time) > time.Hour {
			t.Errorf("%s: %v", line, err)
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
		"PUT /api/user |13AE742 by shop 200 q true",
		"POST /api/user/batch update|13AE742 by shop 200 q true", "POST /api/user/batch delete|nobody by shop 404 q true",
		"POST /api/user/batch | by shop 422 q true",
		"DELETE /api/user/13AE742 | by reader 403 q true", "DELETE /api/user/13AE742 |13AE742 by shop 204 q true",
		"GET /api/user/xxxxxxxxxx | by  401 q true",
		"DELETE /api/user/yyyyyyyyyy |" + strings.Repeat("y", audit.MaxPathBytes) + " by shop 422 q true"}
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
