package cli

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"

	"tandem/cli/internal/command"
)

// unreadable is a marker in a test's input: the reader returns an I/O error when it gets there.
const unreadable = "<EIO>"

// runImport imports text and returns the exit code, the output and the rejected lines.
func (r *rig) runImport(text string, flags ...string) (code int, output, rejected string) {
	r.T.Helper()
	out, log := filepath.Join(r.T.TempDir(), "rejected"), bytes.Buffer{}
	text, _, fails := strings.Cut(text, unreadable)
	in := io.Reader(strings.NewReader(text))
	if fails {
		in = io.MultiReader(in, iotest.ErrReader(syscall.EIO))
	}
	code = runCommand("import", append([]string{"-", "--gateway", r.URL, "--rejected", out}, flags...), in, nil, &log)
	all, _ := os.ReadFile(out)
	return code, log.String(), string(all)
}

func TestExportImportRoundTrip(t *testing.T) {
	t.Parallel()
	r, dir, log := newRig(t, ample, ample/2), t.TempDir(), bytes.Buffer{}
	r.store.Fill(2500)
	r.Must(201, "POST", "/api/user/", `{"id":"odd","name":"a,\"b\"\né \r\n\r\r\n\r","email":"","group":-9223372036854775808}`)
	odd := r.Must(200, "GET", "/api/user/odd", "").Body
	before := r.Must(200, "GET", "/api/user?limit=1000&offset=1600", "").Body
	files := []string{filepath.Join(dir, "users.ndjson"), filepath.Join(dir, "users.csv")}
	for _, file := range files {
		if code := runCommand("export", []string{file, "--gateway", r.URL}, nil, nil, &log); code != 0 {
			t.Fatalf("%d %s", code, log.String())
		}
	}
	for _, file := range files {
		r.store.Mutex.Lock()
		clear(r.store.Users)
		r.store.Order = nil
		r.store.Mutex.Unlock()
		code := runCommand("import", []string{file, "--gateway", r.URL}, nil, nil, &log)
		after := r.Must(200, "GET", "/api/user?limit=1000&offset=1600", "").Body
		if code != 0 || !strings.Contains(log.String(), "2501 created, 0 changed, 0 skipped, 0 rejected") || after != before {
			t.Errorf("%s: %d %s", file, code, log.String())
		}
		if got := r.Must(200, "GET", "/api/user/odd", "").Body; got != odd {
			t.Errorf("%s: %s has become %s", file, odd, got)
		}
		log.Reset()
	}
}

// Rejected lines are saved with their reasons, and --on-conflict determines what happens to existing users.
func TestLinesThatAreRejected(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user/", ada)
	text := strings.Replace(ada, "7}", "8}", 1) + "\n\n{\"id\":\"a\"}\n{\"id\":\n" + strings.Replace(ada, "13AE742", "b", 1)
	for _, k := range []struct {
		policy, output string
		lines          []string
		group          string
	}{
		{"fail", "1 created, 0 changed, 0 skipped, 3 rejected", []string{`{"line":1,"status":409`, `{"line":3,"status":422`,
			`{"line":4,"status":400`}, "7}"},
		{"skip", "0 created, 0 changed, 2 skipped, 2 rejected", []string{`{"line":3,"status":422`, `{"line":4,"status":400`}, "7}"},
		{"replace", "0 created, 2 changed, 0 skipped, 2 rejected", []string{`{"line":3,"status":422`,
			`{"line":4,"status":400`}, "8}"},
	} {
		code, output, rejected := r.runImport(text, "--on-conflict", k.policy)
		lines := strings.Split(strings.TrimSpace(rejected), "\n")
		same := slices.EqualFunc(lines, k.lines, strings.HasPrefix)
		if code != command.Failed || !strings.Contains(output, k.output) || !same || !strings.Contains(rejected, "group: required") {
			t.Errorf("%s: %d %s%s", k.policy, code, output, rejected)
		}
		if got := r.Must(200, "GET", "/api/user/13AE742", "").Body; !strings.Contains(got, k.group) {
			t.Errorf("%s: %s", k.policy, got)
		}
	}
	if code, output, _ := r.runImport("name,id,group,email\nn,c,x,e\nn,d,1,e\n", "--format", "csv"); code != command.Failed ||
		!strings.Contains(output, "1 created, 0 changed, 0 skipped, 1 rejected") {
		t.Errorf("%d %s", code, output)
	}
}

// An import resumes at the line it printed after a read error, and retries while the gateway is busy.
func TestImportResumes(t *testing.T) {
	t.Parallel()
	r, lines := newRig(t, ample, ample/2), []string{}
	for i := range 1200 {
		lines = append(lines, fmt.Sprintf(`{"id":"u%d","name":"n","email":"e","group":%d}`, i, i))
	}
	lines[1100] = `{"id":` + unreadable
	busy, requests := r.URL, atomic.Int64{}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if requests.Add(1)%2 == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		http.Redirect(w, q, busy+q.URL.Path, http.StatusTemporaryRedirect)
	}))
	defer proxy.Close()
	r.URL = proxy.URL
	code, output, _ := r.runImport(strings.Join(lines, "\n"))
	if code != ExitIncomplete || !strings.Contains(output, "--first 1101") {
		t.Fatalf("%d %s", code, output)
	}
	lines[1100] = `{"id":"u1100","name":"n","email":"e","group":1}`
	code, output, _ = r.runImport(strings.Join(lines, "\n"), "--first", "1101")
	r.URL = busy
	if got := r.Must(200, "GET", "/api/user/count", "").Body; code != 0 || got != "{\"count\":1200}\n" {
		t.Errorf("%d %s %s", code, output, got)
	}
}

// lossyProxy returns the URL of a proxy that replaces the first successful response for each path with a 503. It also
// returns how many successful responses each has had.
func (r *rig) lossyProxy(paths ...string) (string, []atomic.Int64) {
	responses := make([]atomic.Int64, len(paths))
	target, err := url.Parse(r.URL)
	if err != nil {
		r.T.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ModifyResponse = func(response *http.Response) error {
		i := slices.Index(paths, response.Request.URL.Path)
		if i >= 0 && response.StatusCode == http.StatusOK && responses[i].Add(1) == 1 {
			response.StatusCode = http.StatusServiceUnavailable
		}
		return nil
	}
	server := httptest.NewServer(proxy)
	r.T.Cleanup(server.Close)
	return server.URL, responses
}

// After a lost response, the retry gets 409 for the users that the first attempt created. Those count as created, but
// an existing user with different fields is still a conflict.
func TestImportDetectsConflictAfterLostResponse(t *testing.T) {
	t.Parallel()
	text := strings.Replace(ada, "7}", "8}", 1) + "\n" + strings.Replace(ada, "13AE742", "b", 1)
	for _, k := range []struct {
		policy, output string
		code           int
	}{
		{"fail", "1 created, 0 changed, 0 skipped, 1 rejected", command.Failed},
		// with skip, a user that the lost attempt created counts as skipped too
		{"skip", "0 created, 0 changed, 2 skipped, 0 rejected", 0},
	} {
		t.Run(k.policy, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, ample, ample/2)
			r.Must(201, "POST", "/api/user/", ada)
			proxy, _ := r.lossyProxy("/api/user/batch", "/admin/private", "/api/user")
			code, output, rejected := r.runImport(text, "--gateway", proxy, "--on-conflict", k.policy)
			if code != k.code || !strings.Contains(output, k.output) || code != 0 && !strings.HasPrefix(rejected, `{"line":1,"status":409`) {
				t.Errorf("%s: %d %s%s", k.policy, code, output, rejected)
			}
			r.Must(204, "DELETE", "/api/user/b", "")
		})
	}
}

// A user without an id is imported once, even if the response to the create was lost.
func TestAUserWithoutAnIDIsImportedOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	proxy, batches := r.lossyProxy("/api/user/batch")
	text := `{"name":"n","email":"e","group":1}` + "\n" + `{"id":"given","name":"n","email":"e","group":1}`
	code, output, rejected := r.runImport(text, "--gateway", proxy)
	if code != 0 || !strings.Contains(output, "2 created") || batches[0].Load() < 2 {
		t.Errorf("%d %s%s", code, output, rejected)
	}
	if count := r.Must(200, "GET", "/api/user/count", "").Body; count != "{\"count\":2}\n" {
		t.Errorf("after an import of two users there are %s", count)
	}
}

// An interrupted import may already have created users beyond line --first, and those are not conflicts. The rejected
// lines of the earlier import are kept.
func TestResumedImportAcceptsFinishedLines(t *testing.T) {
	t.Parallel()
	r, out, log := newRig(t, ample, ample/2), filepath.Join(t.TempDir(), "rejected"), bytes.Buffer{}
	done := strings.Replace(ada, "13AE742", "done", 1)
	r.Must(201, "POST", "/api/user/", done)
	text := "{\"id\":\"a\"}\n" + ada + "\n" + done + "\n{\"id\":\"b\"}\n"
	flags := []string{"-", "--gateway", r.URL, "--rejected", out}
	expectCommand(t, command.Failed, "import", flags, strings.NewReader("{\"id\":\"a\"}\n"), nil, &log)
	code := runCommand("import", append(flags, "--first", "2"), strings.NewReader(text), nil, &log)
	rejected, _ := os.ReadFile(out)
	if lines := bytes.Count(rejected, []byte("\n")); code != command.Failed || lines != 2 ||
		!strings.Contains(log.String(), "2 created, 0 changed, 0 skipped, 1 rejected") {
		t.Errorf("%d %s%s", code, log.String(), rejected)
	}
}

func TestRejectedLinesOfAllImportsStay(t *testing.T) {
	t.Parallel()
	r, out := newRig(t, ample, ample/2), filepath.Join(t.TempDir(), "rejected")
	r.runImport(`{"id":"a"}`, "--rejected", out)
	r.runImport("{\"id\":\"b\"}\n"+unreadable, "--rejected", out) // this import ends early, with a read error
	log := bytes.Buffer{}
	if code := runCommand("import", []string{out, "--gateway", r.URL, "--rejected", out}, nil, nil, &log); code != ExitIncomplete {
		t.Errorf("an import of its own rejected lines: %d %s", code, &log)
	}
	if kept, err := os.ReadFile(out); bytes.Count(kept, []byte("\n")) != 2 {
		t.Errorf("%v: found\n%s", err, kept)
	}
}

func TestUnsavedRejectedLineIsNotDone(t *testing.T) {
	t.Parallel()
	code, output, _ := newRig(t, ample, ample/2).runImport(`{"id":"a"}`, "--rejected", "/dev/full")
	if code != ExitIncomplete || !strings.Contains(output, "--first 1\n") {
		t.Errorf("%d %s", code, output)
	}
}
