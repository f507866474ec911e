package e2e

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tandem/bench/check"
	"tandem/bench/workload"
	"tandem/internal/slow"
)

// foreignUser is a user with another team's field names. Name holds a login, which has no equivalent in Tandem.
type foreignUser struct {
	UserID   string `json:"userId,omitempty"`
	FullName string `json:"fullName,omitempty"`
	Mail     string `json:"mail,omitempty"`
	GroupID  int64  `json:"groupId,omitempty"`
	Name     string `json:"name,omitempty"`
}

// foreignNames is the content of the --fields file that maps those names.
const foreignNames = `{"id":"userId","name":"fullName","email":"mail","group":"groupId","count":"","users":"items"}`

// foreign wraps a store in another team's service. It has its own path prefix and field names, requires a token and a
// header, and has no ETags, totals or cursors. Creating an existing user replaces it.
func foreign(f *fakeStore) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path, ours := strings.CutPrefix(r.URL.Path, "/team/v2")
		if r.Header.Get("Authorization") != "Bearer s3cret" || r.Header.Get("X-Tenant") != "a:b" || !ours {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		f.lock.Lock()
		defer f.lock.Unlock()
		f.asked++
		wrong := ""
		if f.inject != nil {
			wrong = f.inject(f, f.asked, r)
		}
		r.Header.Del("If-Match")
		var sent foreignUser
		if r.Method == http.MethodPost || r.Method == http.MethodPut {
			if err := json.NewDecoder(r.Body).Decode(&sent); err != nil || sent.Name != "" || sent.UserID == "" {
				w.WriteHeader(http.StatusBadRequest)
				return
			}
		}
		if _, there := f.users[sent.UserID]; there && r.Method == http.MethodPost {
			f.users[sent.UserID] = workload.User{ID: sent.UserID, Name: sent.FullName, Email: sent.Mail, Group: sent.GroupID}
			return // 200 without a body
		}
		body := fmt.Sprintf(`{"id":%q,"name":%q,"email":%q,"group":%d}`, sent.UserID, sent.FullName, sent.Mail, sent.GroupID)
		plain := httptest.NewRequest(r.Method, path+"?"+r.URL.RawQuery, strings.NewReader(body))
		status, result := f.respond(plain, wrong)
		toTheirs := func(u workload.User) foreignUser { return foreignUser{u.ID, u.Name, u.Email, u.Group, "login"} }
		switch got := result.(type) {
		case workload.User:
			if result = toTheirs(got); r.Method != http.MethodGet {
				status, result = http.StatusOK, map[string]bool{"ok": true}
			}
		case []workload.User:
			page := []foreignUser{}
			for _, u := range got {
				page = append(page, toTheirs(u))
			}
			result = map[string]any{"items": page}
		case map[string]int:
			result = got["count"]
		}
		if status == http.StatusNoContent {
			status = http.StatusOK
		}
		w.WriteHeader(status)
		if result != nil {
			_ = json.NewEncoder(w).Encode(result)
		}
	})
}

// serveForeign starts such a service with TLS, and returns the arguments that bench needs for it.
func serveForeign(t *testing.T, f *fakeStore) []string {
	t.Helper()
	f.serve(t)
	server, dir := httptest.NewTLSServer(foreign(f)), t.TempDir()
	t.Cleanup(server.Close)
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, text := range map[string][]byte{"ca.pem": authority, "fields.json": []byte(foreignNames)} {
		succeed(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	return []string{"run", "--target", server.URL + "/team/v2", "--ca", filepath.Join(dir, "ca.pem"),
		"--fields", filepath.Join(dir, "fields.json"), "-H", "X-Tenant: a:b", "--out", dir, "--records", "100",
		"--connections", "8", // after a stall, more would all begin a handshake, and overlap too many writes to check
		"--rate", "300", "--duration", "1s", "--budget", "20s", "--timeout", "20s", "--max-stall", "1h"}
}

// TestThirdPartyService checks that bench verifies another team's service only on the features that the service has.
func TestThirdPartyService(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	env := []string{"TANDEM_BENCH_TOKEN=s3cret"}
	lost := func(f *fakeStore, n int, r *http.Request) string {
		if r.Method == http.MethodPut {
			if f.writes++; f.writes%5 == 0 {
				return "lost"
			}
		}
		return ""
	}
	without := []string{"--without", "etag,total,after,conflict,codes,body"}
	for _, c := range []struct {
		name   string
		inject func(*fakeStore, int, *http.Request) string
		more   []string
		code   int
		want   []string
	}{
		{"unsupported features are skipped", nil, without, check.ExitPass, []string{"PASS", "each is listed once", "not judged  totals of lists",
			"not judged  ETag"}},
		{"conditional updates", nil, slices.Concat(without, []string{"--mix", "f"}), check.ExitPass, []string{"PASS"}},
		{"lost updates", lost, without, check.ExitWrong, []string{"not linearizable"}},
		{"all checks enabled", nil, nil, check.ExitWrong, []string{"--without etag", "--without total",
			"--without codes"}},
		{"wrong token", nil, []string{"--token", "other"}, check.ExitUsage, []string{"401"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			code, text := runBenchWith(t, env, append(serveForeign(t, &fakeStore{inject: c.inject}), c.more...)...)
			if code != c.code || strings.Contains(text, "s3cret") {
				t.Errorf("got exit code %d, want %d and no token in the output: %s", code, c.code, text)
			}
			for _, want := range c.want {
				if !strings.Contains(text, want) {
					t.Errorf("want %q in the output: %s", want, text)
				}
			}
		})
	}
}
