package cli

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"tandem/cli/internal/command"
	"tandem/gateway/rest"
)

// behind returns the URL of a proxy in front of the rig's gateway. If refuse returns a nonzero status for a request,
// the proxy responds with that status instead of forwarding.
func (r *rig) behind(refuse func(*http.Request) int) string {
	gateway := rest.Routes(r.service)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if status := refuse(q); status != 0 {
			w.WriteHeader(status)
			return
		}
		gateway.ServeHTTP(w, q)
	}))
	r.T.Cleanup(proxy.Close)

	return proxy.URL
}

func TestBatchesShrinkToFitThePath(t *testing.T) {
	t.Parallel()
	text := "id,name,email,group\n"
	for i := range 60 {
		text += fmt.Sprintf("u%d,n,e,1\n", i)
	}

	for status, c := range map[int]struct{ more, want string }{
		http.StatusRequestEntityTooLarge: {"big," + strings.Repeat("n", 3000) + ",e,1\n", "line 62 rejected"},
		http.StatusGatewayTimeout:        {"", "0 rejected"},
	} {
		r := newRig(t, ample, ample/2)
		proxy := r.behind(func(q *http.Request) int {
			if q.ContentLength > 2000 {
				return status
			}
			return 0
		})

		_, output, _ := r.runImport(text+c.more, "--gateway", proxy)
		if !strings.Contains(output, "60 created") || !strings.Contains(output, c.want) {
			t.Errorf("%d: %s", status, output)
		}
	}
}

func TestBulkBatchesShrinkToFitThePath(t *testing.T) {
	t.Parallel()
	proxy := newBulkRig(t, 100).behind(func(q *http.Request) int {
		if q.ContentLength > 2000 {
			return http.StatusRequestEntityTooLarge
		}
		return 0
	})

	expectRun(t, 0, "100 deleted", "user", "delete", "--filter=id:*", "--yes", "--gateway", proxy)
}

func TestPagesShrinkToFitThePath(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.store.Fill(400)
	proxy := r.behind(func(q *http.Request) int {
		if limit, _ := strconv.Atoi(q.URL.Query().Get("limit")); limit > 300 {
			return http.StatusGatewayTimeout
		}
		return 0
	})

	var out, log bytes.Buffer
	code := runCommand("export", []string{"--gateway", proxy}, nil, &out, &log)
	if code != 0 || strings.Count(out.String(), "\n") != 400 {
		t.Errorf("%d %s", code, &log)
	}
}

func TestDryRunChangesNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	code, output, rejected := r.runImport("Id;Name;Email;Group\na;n;e;1\nb/;\x1b;e;2\n", "--dry-run")

	for _, want := range []string{`line 2: {"id":"a"`, "line 3 rejected: id: ", `"b/"`, "1 valid, 1 rejected"} {
		if !strings.Contains(output, want) {
			t.Errorf("no %q in %s", want, output)
		}
	}
	if count := r.Must(200, "GET", "/api/user/count", "").Body; code != command.Failed || rejected != "" ||
		count != "{\"count\":0}\n" {
		t.Errorf("%d %s%s", code, rejected, count)
	}
}

func TestImportStopsWhenNothingIsValid(t *testing.T) {
	t.Parallel()
	const maxInvalidStart, linesShown = 1000, 5
	r, text := newRig(t, ample, ample/2), strings.Repeat(`{"title":"x"}`+"\n", maxInvalidStart+5)+ada

	code, output, _ := r.runImport(text)
	if code != ExitIncomplete || strings.Count(output, "rejected: ") != linesShown ||
		!strings.Contains(output, `["title"]`) || !strings.Contains(output, "--first 1001") {
		t.Errorf("%d %s", code, output)
	}
	if code, output, _ = r.runImport(text, "--first", "1001"); code != command.Failed || !strings.Contains(output, "1 created") {
		t.Errorf("%d %s", code, output)
	}
}

func TestDeeplyNestedLineIsRejected(t *testing.T) {
	t.Parallel()
	text := `{"id":"a","name":` + strings.Repeat("[", 9999) + strings.Repeat("]", 9999) + "}"
	code, output, rejected := newRig(t, ample, ample/2).runImport(text)
	if code != command.Failed || !strings.HasPrefix(rejected, `{"line":1,`) {
		t.Errorf("%d %s", code, output)
	}
}

func TestCompressedExportResumesButWorkbookDoesNot(t *testing.T) {
	t.Parallel()
	r, dir := newRig(t, ample, ample/2), t.TempDir()
	r.store.Fill(1100)
	onePage := r.behind(refuseLaterPages)

	var log bytes.Buffer
	expectCommand(t, ExitIncomplete, "export", []string{filepath.Join(dir, "users.xlsx"), "--gateway", onePage}, nil, nil, &log)
	if left, _ := os.ReadDir(dir); len(left) > 0 || strings.Contains(log.String(), "--after") {
		t.Errorf("%v %s", left, &log)
	}

	file := filepath.Join(dir, "users.tsv.gz")
	expectCommand(t, ExitIncomplete, "export", []string{file, "--gateway", onePage}, nil, nil, &log)
	_, after, _ := strings.Cut(strings.TrimSuffix(log.String(), "'\n"), "--after '")
	expectCommand(t, 0, "export", []string{file, "--gateway", r.URL, "--after", after}, nil, nil, &log)
	expectCommand(t, 0, "import", []string{file, "--dry-run", "--gateway", r.URL}, nil, nil, &log)
	if text, _ := os.ReadFile(file); !bytes.HasPrefix(text, []byte("\x1f\x8b")) ||
		!strings.Contains(log.String(), "1100 valid, 0 rejected") {
		t.Error(&log)
	}
}
