package rest

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"tandem/gateway/api"
)

// behindFlakyProxy puts the gateway behind a proxy that forces clients to retry. The proxy drops the first response to
// each request. For an update, it instead lets another client change the user first, and drops the second response. It
// also weakens ETags, as if it compressed the responses. A strict one requires a token and one stamp for all attempts
// at a write, and loses the responses to writes by closing the connection, before the headers or inside the body.
func (r *rig) behindFlakyProxy(t *testing.T, isStrict bool) string {
	lock, seen := sync.Mutex{}, map[string]int{}
	var stamps sync.Map // by key
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if isStrict && q.Header.Get("Authorization") != "Bearer secret" {
			t.Errorf("%s %s has no token", q.Method, q.URL)
		}
		if stamp := q.Header.Get(api.StampHeader); isStrict && !isRead(q.Method) {
			if stamp == api.NoStamp {
				Routes(r.service).ServeHTTP(w, q)
				return
			}
			if first, _ := stamps.LoadOrStore(q.Header.Get("Idempotency-Key"), stamp); stamp == "" || stamp != first {
				t.Errorf("%s has the stamp %q, after %q", q.Method, stamp, first)
			}
		}

		what := q.Method + q.URL.RequestURI()
		lock.Lock()
		seen[what]++
		overtaken, lost := false, seen[what] == 1
		if q.Method == http.MethodPatch {
			overtaken, lost = lost, seen[what] == 2
		}
		lock.Unlock()
		if overtaken {
			r.Must(200, "PATCH", q.URL.Path, `{"group":8}`)
		}
		again, err := http.NewRequest(q.Method, r.URL+q.URL.RequestURI(), q.Body)
		if err != nil {
			t.Error(err)
			return
		}
		again.Header = q.Header
		answer, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(again)
		if err != nil {
			t.Error(err)
			return
		}
		defer answer.Body.Close()
		if lost && isStrict && !isRead(q.Method) {
			if q.Method == http.MethodPatch {
				_, _ = io.CopyN(w, answer.Body, 5)
				w.(http.Flusher).Flush()
			}
			panic(http.ErrAbortHandler)
		}
		if lost && q.Method == http.MethodPost {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		if lost {
			w.Header().Set("Retry-After", "0")
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		for name, values := range answer.Header {
			w.Header()[name] = values
		}
		if tag := answer.Header.Get("ETag"); tag != "" {
			w.Header().Set("ETag", "W/"+tag)
		}
		w.WriteHeader(answer.StatusCode)
		_, _ = io.Copy(w, answer.Body)
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// exampleClient says how to run programs with one of the clients in examples.
type exampleClient struct {
	interpreter, dir, quickstart string
	untrustedIDs                 []string // the arguments for a program that reads and deletes each further argument
}

var exampleClients = []exampleClient{
	{"python3", "python", "quickstart.py", []string{"-c", `import sys, tandem
for id in sys.argv[1:]: assert not tandem.Tandem().get(id) and not tandem.Tandem().delete(id)`}},
	{"node", "javascript", "quickstart.mjs", []string{"--input-type=module", "-e", `import {Tandem} from './tandem.mjs';
for (const id of [undefined, ...process.argv.slice(1)]) {
  if (await new Tandem().get(id) || await new Tandem().delete(id)) throw id;
}`}},
}

// runExample runs a program in a directory of examples, and skips the test if it is not installed.
func runExample(t *testing.T, gateway, dir, program string, args ...string) (string, error) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		t.Skip(err)
	}
	run := exec.CommandContext(t.Context(), program, args...)
	run.Dir = filepath.Join("../../examples", dir)
	run.Env = append(os.Environ(), "TANDEM_TOKEN=secret", "TANDEM_GATEWAY="+gateway, "PYTHONDONTWRITEBYTECODE=1")
	out, err := run.CombinedOutput()
	return string(out), err
}

// expectAdaKing checks that a program has added one user to 250, and renamed her without undoing the proxy's update.
func (r *rig) expectAdaKing(t *testing.T) {
	t.Helper()
	if got := r.Must(200, "GET", "/api/user/count", "").Body; got != "{\"count\":251}\n" {
		t.Errorf("got %s, want 251 users", got)
	}
	for _, u := range r.store.Users {
		if u.Name != "n" && (u.Name != "Ada King" || u.Group != 8) {
			t.Errorf("got %+v, want Ada King in group 8", u)
		}
	}
}

func TestTheCurlRecipeRuns(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/recipes.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## curl\n")
	_, recipe, _ := strings.Cut(section, "```sh\n")
	recipe, _, _ = strings.Cut(recipe, "```")

	r := newRig(t, ample, ample/2)
	r.store.Fill(250)
	out, err := runExample(t, r.behindFlakyProxy(t, false), ".", "bash", "-c", recipe)
	if err != nil || !strings.Contains(out, "Ada King") {
		t.Fatalf("%v\n%s", err, out)
	}
	r.expectAdaKing(t)
}

func TestTheExampleClients(t *testing.T) {
	t.Parallel()
	for _, client := range exampleClients {
		for name, test := range map[string]func(*testing.T, exampleClient){
			"survives a flaky proxy":         survivesAFlakyProxy,
			"reuses connections and stamps":  reusesConnectionsAndStamps,
			"retries a batch's failed lines": retriesFailedLines,
			"keeps an expired stamp":         keepsAnExpiredStamp,
			"sends no untrusted id":          sendsNoUntrustedID,
		} {
			t.Run(client.dir+" "+name, func(t *testing.T) { test(t, client) })
		}
	}
}

// mustQuickstart runs a client's quickstart, which must report its batch and the given number of users.
func mustQuickstart(t *testing.T, client exampleClient, gateway, users string) {
	t.Helper()
	out, err := runExample(t, gateway, client.dir, client.interpreter, client.quickstart)
	if err != nil || !strings.HasSuffix(strings.ReplaceAll(out, " ", ""), "[201,201,201]\n"+users+"users\n") {
		t.Fatalf("%v\n%s", err, out)
	}
}

// serveExample starts a server for one test, and returns its URL.
func serveExample(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func survivesAFlakyProxy(t *testing.T, client exampleClient) {
	r := newRig(t, ample, ample/2)
	r.store.Fill(250)
	mustQuickstart(t, client, r.behindFlakyProxy(t, true), "251")
	r.expectAdaKing(t)
}

func reusesConnectionsAndStamps(t *testing.T, client exampleClient) {
	routes := Routes(newRig(t, ample, ample/2).service)
	var peers, keys sync.Map
	var reusedConnection, reusedStamp atomic.Bool
	mustQuickstart(t, client, serveExample(t, func(w http.ResponseWriter, q *http.Request) {
		if _, isKnown := peers.Swap(q.RemoteAddr, true); isKnown {
			reusedConnection.Store(true)
		}
		_, isRepeat := keys.Swap(q.Header.Get("Idempotency-Key"), true)
		if !isRead(q.Method) && !isRepeat && q.Header.Get(api.StampHeader) != api.NoStamp {
			reusedStamp.Store(true)
		}
		routes.ServeHTTP(w, q)
	}), "1")
	if !reusedConnection.Load() || !reusedStamp.Load() {
		t.Errorf("reused a connection: %t, a stamp: %t", reusedConnection.Load(), reusedStamp.Load())
	}
}

func retriesFailedLines(t *testing.T, client exampleClient) {
	routes := Routes(newRig(t, ample, ample/2).service)
	var first atomic.Value // the key and stamp of the first attempt that was executed
	mustQuickstart(t, client, serveExample(t, func(w http.ResponseWriter, q *http.Request) {
		response := httptest.NewRecorder()
		routes.ServeHTTP(response, q)
		if q.URL.Path != "/api/user/batch" || response.Code != http.StatusOK {
			maps.Copy(w.Header(), response.Header())
			w.WriteHeader(response.Code)
			_, _ = response.Body.WriteTo(w)
			return
		}

		lines := slices.Collect(strings.Lines(response.Body.String()))
		identity := q.Header.Get("Idempotency-Key") + " " + q.Header.Get(api.StampHeader)
		if first.CompareAndSwap(nil, identity) {
			lines[1] = `{"status":503,"problem":{"code":"uncertain"}}` + "\n"
		} else if identity != first.Load() || len(lines) != 1 {
			t.Errorf("retried %d lines as %s, want one as %s", len(lines), identity, first.Load())
		}
		_, _ = io.WriteString(w, strings.Join(lines, ""))
	}), "1")
}

// keepsAnExpiredStamp loses the response to a write, and then reports that its stamp has expired.
func keepsAnExpiredStamp(t *testing.T, client exampleClient) {
	var attempts atomic.Int32
	gateway := serveExample(t, func(w http.ResponseWriter, q *http.Request) {
		attempt := attempts.Add(1)
		if attempt == 2 {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set(api.StampHeader, fmt.Sprint("stamp-", attempt))
		w.WriteHeader(http.StatusPreconditionRequired)
	})
	out, err := runExample(t, gateway, client.dir, client.interpreter, client.quickstart)
	if err == nil || !strings.Contains(out, "uncertain: ") || attempts.Load() != 3 {
		t.Errorf("got %v after %d attempts, want an uncertain write after 3:\n%s", err, attempts.Load(), out)
	}
}

func sendsNoUntrustedID(t *testing.T, client exampleClient) {
	gateway := serveExample(t, func(_ http.ResponseWriter, q *http.Request) { t.Errorf("got %s %s", q.Method, q.URL) })
	ids := []string{"", "count", "changes", ".", "..", "?limit=1", "a/../count", "a#", "a\n", strings.Repeat("a", 129)}
	args := slices.Concat(client.untrustedIDs, ids)
	if out, err := runExample(t, gateway, client.dir, client.interpreter, args...); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
