package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/cli/backup/manifest"
	"tandem/gateway/rest"
	"tandem/internal/slow"
	"tandem/wire/api"
)

// isWrite reports whether a request is a batch, other than the probe for the operation replace.
func isWrite(q *http.Request) bool {
	body, _ := io.ReadAll(q.Body)
	q.Body = io.NopCloser(bytes.NewReader(body))

	return q.Method == http.MethodPost && !bytes.Contains(body, []byte(`"if_match":"*","if_none_match":"*"`))
}

func TestInterruptedRestoreResumes(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, 3000, "old") + caughtUp(1))

	// The proxy forwards only as many batches as limit allows. It replaces the response to the first one with a 502.
	target := newRig(t, ample, ample)
	address, _ := url.Parse(target.URL)
	forward := httputil.NewSingleHostReverseProxy(address)
	var batches, limit atomic.Int64
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isWrite(r) {
			switch n := batches.Add(1); {
			case n == 1:
				forward.ServeHTTP(httptest.NewRecorder(), r)
				w.WriteHeader(http.StatusBadGateway)
				return
			case n > limit.Load():
				w.WriteHeader(http.StatusNotFound)
				return
			}
		}
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()

	limit.Store(3)
	expectRun(t, 2, "continue with --resume", "restore", f.dir, "--gateway", proxy.URL)
	expectRun(t, 1, "is not empty", "restore", f.dir, "--gateway", proxy.URL)
	expectRun(t, 1, "now means another time", "restore", f.dir, "--gateway", proxy.URL, "--resume", "--at", "1m ago")

	limit.Store(1000)
	expectRun(t, 0, "3000 users restored and verified", "restore", f.dir, "--gateway", proxy.URL, "--resume")
	if got := namesIn(t, target.URL); !maps.Equal(got, map[string]int{"old": 3000}) {
		t.Errorf("got the names %v", got)
	}

	// If the cluster already has all users, a resumed restore sends no batch.
	limit.Store(0)
	expectRun(t, 0, "3000 users restored and verified", "restore", f.dir, "--gateway", proxy.URL, "--resume")
}

func TestRestoreKeepsOtherUsersAndReportsThem(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, 10, "old") + caughtUp(1))

	target := newRig(t, ample, ample)
	expectRun(t, 0, "", "user", "create", "u3", "--name=changed", "--email=u3@example.org", "--group=7", "--gateway",
		target.URL)
	said := expectRun(t, 5, "users with other values: 1 (u3)", "restore", f.dir, "--gateway", target.URL, "--resume")
	if !strings.Contains(said, "restore finished") || !strings.Contains(said, "9 users created; 1 existed already") {
		t.Errorf("the success and its counts were not reported: %s", said)
	}

	if got := namesIn(t, target.URL); !maps.Equal(got, map[string]int{"old": 9, "changed": 1}) {
		t.Errorf("got the names %v", got)
	}
}

func TestRestoreNamesUsersThatCannotBeCreated(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, 10, "old") + f.line("copy", 0, "changes", "from an old release") + caughtUp(1))

	target := newRig(t, ample, ample)
	expectRun(t, 5, `user "changes" rejected`, "restore", f.dir, "--gateway", target.URL)
	if got := namesIn(t, target.URL); !maps.Equal(got, map[string]int{"old": 10}) {
		t.Errorf("got the names %v", got)
	}
}

func TestCorruptionDuringARestoreExitsWith4(t *testing.T) {
	t.Parallel()
	for says, damage := range map[string]func(string) error{
		"missing": os.Remove,
		"line 1":  func(path string) error { return os.Truncate(path, 5) },
	} {
		f := newMockFeed(t)
		f.backUp(f.users("copy", 0, 0, 100, "old") + caughtUp(1))
		m := manifestIn(f.dir)
		file := filepath.Join(f.dir, manifest.FileOf(m, 0, m.Ranges[0].Spans[0].Copy).Name())

		// Damage the file when the restore counts the cluster's users, which it does after checking the files and
		// before reading them.
		gateway := newRig(t, ample, ample).behind(func(q *http.Request) int {
			if strings.HasSuffix(q.URL.Path, "/count") {
				if err := damage(file); err != nil {
					t.Error(err)
				}
			}
			return 0
		})

		if said := expectRun(t, 4, says, "restore", f.dir, "--gateway", gateway); !strings.Contains(said, "incomplete") {
			t.Errorf("the restore is not reported as incomplete: %s", said)
		}
	}
}

func TestRefusedTokenExitsWith1(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, 10, "old") + caughtUp(1))

	// The mock gateway rejects writes with 403, and a resumed feed with 401, as if the token had been revoked.
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPost:
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == api.ErasuresPath:
			fmt.Fprint(w, `{"shards":4}`)
		case r.URL.Path == api.PrivatePath:
			fmt.Fprint(w, `{"keys":[]}`)
		case r.URL.Path != api.FeedPath:
			fmt.Fprint(w, `{"count":0}`)
		case r.URL.Query().Get("since") == "":
			w.Header().Set(api.ShardsHeader, "4")
			fmt.Fprint(w, stillCopying(1))
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	t.Cleanup(gateway.Close)

	// A feed's first failure only starts its timeout, so even the shortest one lets the command see the 401.
	for _, command := range [][]string{{"restore", f.dir}, {"backup", t.TempDir(), "--wait=1ms"},
		{"changes", "--retry-for=1ms"}} {
		t.Run(command[0], func(t *testing.T) {
			expectRun(t, 1, "a token with a sufficient role", append(command, "--gateway", gateway.URL)...)
		})
	}
}

// interruptedRestore restores one batch of a backup into a new cluster, and returns the flags that continue it.
func interruptedRestore(t *testing.T, f *mockFeed, flags ...string) (*rig, []string) {
	t.Helper()
	target := newRig(t, ample, ample)
	var batches atomic.Int64
	gateway := target.behind(func(q *http.Request) int {
		if isWrite(q) && batches.Add(1) > 1 {
			return http.StatusNotFound
		}
		return 0
	})

	said := expectRun(t, 2, "continue with", append([]string{"restore", f.dir, "--gateway", gateway}, flags...)...)

	return target, strings.Fields(said[strings.LastIndex(said, "--resume"):])
}

func TestResumedRestoreKeepsItsState(t *testing.T) {
	slow.Test(t, "it restores 3,000 users four times")
	t.Parallel()
	// One node's clock is ahead of the gateway's, which ends the run, and another's is behind.
	for name, later := range map[string]func(*mockFeed) string{
		"events": func(f *mockFeed) string {
			return f.users("update", 9, 0, 1500, "new") + f.users("delete", 20, 1500, 3000, "")
		},
		"new copy": func(f *mockFeed) string { return resetAll() + f.users("copy", 0, 0, 1500, "new") },
	} {
		t.Run(name, func(t *testing.T) {
			f := newMockFeed(t)
			f.backUp(f.users("copy", 0, 0, 3000, "old") + caughtUp(1))
			f.backUp(f.users("update", 12, 0, 10, "ahead") + caughtUp(10))
			latest, resumeLatest := interruptedRestore(t, f)
			timed, resumeTimed := interruptedRestore(t, f, atSecond(10))
			f.backUp(later(f) + caughtUp(30))

			latest.run(t, 1, "an earlier state of this backup", "restore", f.dir, "--resume")
			latest.run(t, 1, "names no state", "restore", f.dir, "--resume", atSecond(1), "--pin", resumeLatest[4])
			latest.run(t, 0, "verified", append([]string{"restore", f.dir}, resumeLatest...)...)
			latest.expectNames(t, map[string]int{"old": 2990, "ahead": 10})

			timed.run(t, 0, "verified", append([]string{"restore", f.dir}, resumeTimed...)...)
			timed.expectNames(t, map[string]int{"old": 3000})
		})
	}
}

func TestRestoreCreatesIndexesAfterTheUsers(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, 10, "old") + caughtUp(1))
	dir, err := os.OpenRoot(f.dir)
	if err == nil {
		defer dir.Close()
		m, _ := manifest.RecordIndexes(manifestIn(f.dir), []string{"group", "attributes.$a?"}, nil)
		err = manifest.Write(dir, m)
	}
	if err != nil {
		t.Fatal(err)
	}
	expectRun(t, 0, "the index group would be created", "restore", f.dir, "--dry-run")

	for status, says := range map[int]string{http.StatusOK: "the index group is being built",
		http.StatusForbidden: " index create 'attributes.$a?' --gateway http://"} {
		target := newRig(t, ample, ample)
		requested := make(chan string, 10)
		gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			name, isIndex := strings.CutPrefix(q.URL.Path, "/admin/indexes/")
			if !isIndex {
				rest.Routes(target.service).ServeHTTP(w, q)
				return
			}
			requested <- fmt.Sprint(q.Method, " ", name, " ", namesIn(t, target.URL))
			w.WriteHeader(status)
			_ = json.NewEncoder(w).Encode(api.IndexChange{Changed: true, Projection: &api.IndexProjection{}})
		}))
		defer gateway.Close()

		expectRun(t, 0, says, "restore", f.dir, "--gateway", gateway.URL)
		if len(requested) != 2 || <-requested != "PUT group map[old:10]" || <-requested != "PUT attributes.$a? map[old:10]" {
			t.Errorf("status %d: the indexes were not requested once each, after the users", status)
		}
	}
}

func TestConstraintsAreCheckedWhileARestoreCompares(t *testing.T) {
	t.Parallel()
	f, target := newMockFeed(t), newRig(t, ample, ample)
	f.unique = []string{"attributes.login"}
	f.backUp(f.users("copy", 0, 0, 1, "old") + caughtUp(1))

	steps, gateway := make(chan string, 100), rest.Routes(target.service)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		switch {
		case q.URL.Path == "/admin/unique/attributes.login":
			steps <- "create"
			_ = json.NewEncoder(w).Encode(api.IndexChange{Applied: true, Revision: 1})
			return
		case q.URL.Path == "/admin/indexes":
			steps <- "await"
			_ = json.NewEncoder(w).Encode(withConstraint(1, api.ConstraintVerified))
			return
		case q.URL.Query().Has("after"):
			steps <- "compare"
		case isWrite(q):
			steps <- "write"
		}
		gateway.ServeHTTP(w, q)
	}))
	expectRun(t, 0, "attributes.login is unique", "restore", f.dir, "--gateway", proxy.URL)
	proxy.Close()
	close(steps)

	got := ""
	for step := range steps {
		got += " " + step
	}
	if want := " write create compare await"; got != want {
		t.Errorf("got the steps%s, want%s", got, want)
	}
}
