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

	"tandem/internal/slow"
	"tandem/wire/api"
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

// exampleClient says how to run programs with one of the clients in examples. Each program is a list of arguments.
type exampleClient struct {
	name, interpreter string
	count             []string // reads all users, and prints their number
	quickstart        []string // nil if the client cannot write
	untrustedIDs      []string // reads and deletes each further argument
	conditional       []string // patches, deletes and batches under the condition in its last argument; prints the errors
}

var exampleClients = []exampleClient{{
	name: "python", interpreter: "python3", quickstart: []string{"-W", "error", "quickstart.py"},
	count: []string{"-c", `import tandem; print(len(list(tandem.Tandem().find())), "users")`},
	untrustedIDs: []string{"-c", `import sys, tandem
for id in sys.argv[1:]: assert not tandem.Tandem().get(id) and not tandem.Tandem().delete(id)`},
	conditional: []string{"-c", `import sys, tandem
client, condition = tandem.Tandem(), sys.argv[1]
for write in lambda: client.patch("a", {"name": "n"}, condition), lambda: client.delete("a", condition):
    try: write()
    except tandem.TandemError as error: print(error.code)
print(client.batch([{"op": "delete", "user": {"id": "a"}, "if": condition}])[0]["problem"]["code"])`},
}, {
	name: "javascript", interpreter: "node", quickstart: []string{"quickstart.mjs"},
	count: []string{"--input-type=module", "-e", `import {Tandem} from './tandem.mjs';
let n = 0;
for await (const _ of new Tandem().find()) n++;
console.log(n, 'users');`},
	untrustedIDs: []string{"--input-type=module", "-e", `import {Tandem} from './tandem.mjs';
import {rejects} from 'node:assert';
for (const id of [undefined, 1005]) {
  for (const call of ['get', 'patch', 'delete']) await rejects(new Tandem()[call](id), TypeError);
}
for (const id of process.argv.slice(1)) {
  if (await new Tandem().get(id) || await new Tandem().delete(id)) throw id;
}`},
	conditional: []string{"--input-type=module", "-e", `import {Tandem} from './tandem.mjs';
const client = new Tandem(), condition = process.argv[1];
await client.patch('a', {name: 'n'}, condition).catch(error => console.log(error.code));
await client.delete('a', condition).catch(error => console.log(error.code));
console.log((await client.batch([{op: 'delete', user: {id: 'a'}, if: condition}]))[0].problem.code);`},
}, {
	name: "mirror", interpreter: "python3", count: []string{"-W", "error", "mirror.py"},
}}

// The programs run in the virtual time of testdata/clocks, which passes only when they sleep or get tookHeader. Each of
// their requests says the time in clockHeader. Both are in seconds.
const (
	tookHeader  = "Test-Took"
	clockHeader = "Test-Clock"
)

// runExample runs a program beside a copy of the examples, and skips the test if it is not installed. env overrides
// the token.
func runExample(t *testing.T, gateway, program string, args []string, env ...string) (string, error) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		t.Skip(err)
	}

	dir := t.TempDir()
	for _, source := range []string{"../../examples/python", "../../examples/javascript", "testdata/clocks"} {
		if err := os.CopyFS(dir, os.DirFS(source)); err != nil {
			t.Fatal(err)
		}
	}
	// Replacing the global timers would also affect Node's own HTTP client.
	const useClock = "import {clearTimeout, fetch, performance, setTimeout} from './clock.mjs';"
	client, err := os.ReadFile(filepath.Join(dir, "tandem.mjs"))
	if err != nil {
		t.Fatal(err)
	}
	writeExampleFile(t, filepath.Join(dir, "tandem.mjs"), useClock+string(client))

	run := exec.CommandContext(t.Context(), program, args...)
	run.Dir = dir
	run.Env = slices.Concat(os.Environ(),
		[]string{"TANDEM_TOKEN=secret", "TANDEM_TOKEN_FILE=", "TANDEM_GATEWAY=" + gateway, "PYTHONPATH=" + dir}, env)
	out, err := run.CombinedOutput()
	return string(out), err
}

func writeExampleFile(t *testing.T, path, text string) {
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Error(err)
	}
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
	slow.Repetition(t, "it runs bash, which starts curl for each request")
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
	out, err := runExample(t, r.behindFlakyProxy(t, false), "bash", []string{"-c", recipe})
	if err != nil || !strings.Contains(out, "Ada King") {
		t.Fatalf("%v\n%s", err, out)
	}
	r.expectAdaKing(t)
}

func TestTheExampleClients(t *testing.T) {
	slow.Repetition(t, "it starts Python and Node.js for each of its scenarios")
	t.Parallel()
	for _, scenario := range []struct {
		name   string
		writes bool
		test   func(*testing.T, exampleClient)
	}{
		{"uses admin.env", false, usesAdminEnv},
		{"prefers the token to its file", false, prefersTheToken},
		{"rereads the token file", false, rereadsTheTokenFile},
		{"refuses a URL without a scheme", false, refusesABareAddress},
		{"leaves a failed gateway", false, leavesAFailedGateway},
		{"names the invalid field", false, namesTheInvalidField},
		{"waits as long as the gateway", false, waitsAsLongAsTheGateway},
		{"bounds its retries", false, boundsItsRetries},
		{"sends no token after a redirect", false, sendsNoTokenAfterARedirect},
		{"reads its own writes", true, readsItsOwnWrites},
		{"survives a flaky proxy", true, survivesAFlakyProxy},
		{"reuses connections and stamps", true, reusesConnectionsAndStamps},
		{"repeats a write at another gateway", true, repeatsAWriteElsewhere},
		{"retries a batch's failed lines", true, retriesFailedLines},
		{"bounds a batch's retries", true, boundsABatchsRetries},
		{"keeps an expired stamp", true, keepsAnExpiredStamp},
		{"sends no untrusted id", true, sendsNoUntrustedID},
		{"sends an empty condition", true, sendsAnEmptyCondition},
		{"doubts a 412 after a lost attempt", true, doubtsALateRefusal},
	} {
		for _, client := range exampleClients {
			if !scenario.writes || client.quickstart != nil {
				t.Run(client.name+" "+scenario.name, func(t *testing.T) { scenario.test(t, client) })
			}
		}
	}
}

// mustQuickstart runs a client's quickstart, which must report its batch and the given number of users.
func mustQuickstart(t *testing.T, client exampleClient, gateway, users string) {
	t.Helper()
	out, err := runExample(t, gateway, client.interpreter, client.quickstart)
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

// repeatsAWriteElsewhere has a first gateway that executes a create, but loses the response.
func repeatsAWriteElsewhere(t *testing.T, client exampleClient) {
	routes := Routes(newRig(t, ample, ample/2).service)
	var lost atomic.Int32
	first := serveExample(t, func(w http.ResponseWriter, q *http.Request) {
		if q.Header.Get(api.StampHeader) == api.NoStamp {
			routes.ServeHTTP(w, q)
			return
		}
		routes.ServeHTTP(httptest.NewRecorder(), q)
		lost.Add(1)
		panic(http.ErrAbortHandler)
	})
	mustQuickstart(t, client, first+","+serveExample(t, routes.ServeHTTP), "1")
	if lost.Load() != 1 {
		t.Errorf("the failed gateway got %d requests, want 1", lost.Load())
	}
}

func readsItsOwnWrites(t *testing.T, client exampleClient) {
	routes := Routes(newRig(t, ample, ample/2).service)
	mustQuickstart(t, client, serveExample(t, func(w http.ResponseWriter, q *http.Request) {
		if isRead(q.Method) && !wantsCurrent(q.Header) {
			t.Errorf("an aggregator may serve %s", q.URL)
		}
		routes.ServeHTTP(w, q)
	}), "1")
}

// boundsABatchsRetries fails each line of a batch, and lets no stamp expire.
func boundsABatchsRetries(t *testing.T, client exampleClient) {
	routes := Routes(newRig(t, ample, ample/2).service)
	gateway := serveExample(t, func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path != "/api/user/batch" {
			routes.ServeHTTP(w, q)
		} else if !refusesLateRetry(t, w, q) {
			_, _ = io.WriteString(w, strings.Repeat(`{"status":503,"problem":{"code":"unavailable"}}`+"\n", 3))
		}
	})
	out, err := runExample(t, gateway, client.interpreter, client.quickstart)
	if err != nil || !strings.Contains(strings.ReplaceAll(out, " ", ""), "[503,503,503]") {
		t.Errorf("got %v, want three failed lines:\n%s", err, out)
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
	out, err := runExample(t, gateway, client.interpreter, client.quickstart)
	if err == nil || !strings.Contains(out, "uncertain: ") || attempts.Load() != 3 {
		t.Errorf("got %v after %d attempts, want an uncertain write after 3:\n%s", err, attempts.Load(), out)
	}
}

func sendsNoUntrustedID(t *testing.T, client exampleClient) {
	gateway := serveExample(t, func(_ http.ResponseWriter, q *http.Request) { t.Errorf("got %s %s", q.Method, q.URL) })
	ids := []string{"", "count", "changes", ".", "..", "?limit=1", "a/../count", "a#", "a\n", strings.Repeat("a", 129)}
	args := slices.Concat(client.untrustedIDs, ids)
	if out, err := runExample(t, gateway, client.interpreter, args); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// sendsAnEmptyCondition checks that a condition that is empty by mistake does not make a write unconditional.
func sendsAnEmptyCondition(t *testing.T, client exampleClient) {
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user", `{"id":"a","name":"Ada","email":"","group":1}`)
	out, err := runExample(t, r.URL, client.interpreter, slices.Concat(client.conditional, []string{""}))
	if err != nil || strings.Count(out, "\n") != 3 {
		t.Errorf("got %v, want three errors:\n%s", err, out)
	}
	if got := r.Must(200, "GET", "/api/user/a", "").Body; !strings.Contains(got, "Ada") {
		t.Errorf("got %s, want an unchanged user", got)
	}
}

// doubtsALateRefusal drops each write's first attempt. That may still arrive, when its condition holds again.
func doubtsALateRefusal(t *testing.T, client exampleClient) {
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user", `{"id":"a","name":"Ada","email":"","group":1}`)
	routes := Routes(r.service)
	var keys sync.Map
	lossy := serveExample(t, func(w http.ResponseWriter, q *http.Request) {
		if q.Header.Get(api.StampHeader) != api.NoStamp {
			if _, isRepeat := keys.Swap(q.Header.Get("Idempotency-Key"), true); !isRepeat {
				panic(http.ErrAbortHandler)
			}
		}
		routes.ServeHTTP(w, q)
	})

	args := slices.Concat(client.conditional, []string{`name="Ada" AND name="a+b &c"`})
	for gateway, code := range map[string]string{r.URL: "precondition_failed", lossy: "uncertain"} {
		out, err := runExample(t, gateway, client.interpreter, args)
		if err != nil || out != strings.Repeat(code+"\n", 3) {
			t.Errorf("got %v, want %s three times:\n%s", err, code, out)
		}
	}
}
