package cli

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tandem/gateway/rest"
)

func TestExportReplacesFileOnlyWhenComplete(t *testing.T) {
	t.Parallel()
	r, file, log := newRig(t, ample, ample/2), filepath.Join(t.TempDir(), "users.csv"), bytes.Buffer{}
	r.store.Fill(1500)
	if err := os.WriteFile(file, []byte("yesterday"), 0o600); err != nil {
		t.Fatal(err)
	}
	gateway := rest.Routes(r.service)
	onePage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Query().Get("after") != "" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		gateway.ServeHTTP(w, q)
	}))
	defer onePage.Close()
	code := runCommand("export", []string{file, "--gateway", onePage.URL}, nil, nil, &log)
	after := regexp.MustCompile(`--after '(.+)'`).FindStringSubmatch(log.String())
	if text, _ := os.ReadFile(file); code != ExitIncomplete || after == nil || string(text) != "yesterday" {
		t.Fatalf("%d %s, the file has %.50q", code, &log, text)
	}
	part, _ := os.ReadFile(file + partSuffix)
	resumeWith := func(text []byte) int {
		if err := os.WriteFile(file+partSuffix, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return runCommand("export", []string{file, "--gateway", r.URL, "--after", after[1]}, nil, nil, &log)
	}
	if resumeWith(part[:100]) != ExitIncomplete || resumeWith(bytes.ToUpper(part)) != ExitIncomplete {
		t.Fatalf("it goes on with another part: %s", &log)
	}
	code = resumeWith(bytes.Repeat(part, 3)) // extra bytes after the checkpoint, as a killed export would leave
	if text, _ := os.ReadFile(file); code != 0 || bytes.Count(text, []byte("\n")) != 1+1500 {
		t.Errorf("%d %s, the file has %d lines", code, &log, bytes.Count(text, []byte("\n")))
	}
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 {
		t.Errorf("the file was its owner's alone: %v, %v", info, err)
	}
}

func TestOnlyTemporaryErrorsAreRetried(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]int{400: ExitIncomplete, 404: ExitIncomplete, 408: 0, 429: 0, 502: 0} {
		first := make(chan struct{}, 1)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			select {
			case first <- struct{}{}:
				w.WriteHeader(status)
			default:
				_, _ = w.Write([]byte("[]"))
			}
		}))
		log := bytes.Buffer{}
		if code := runCommand("export", []string{"--gateway", server.URL}, nil, &log, &log); code != want {
			t.Errorf("after a %d: exit code %d, expected %d: %s", status, code, want, &log)
		}
		server.Close()
	}
}

func TestExportAppendsToDescriptor(t *testing.T) {
	t.Parallel()
	r, log := newRig(t, ample, ample/2), bytes.Buffer{}
	r.Must(201, "POST", "/api/user/", ada)
	file, err := os.Create(filepath.Join(t.TempDir(), "users"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	fmt.Fprintln(file, "before")
	expectCommand(t, 0, "export", []string{fmt.Sprint("/dev/fd/", file.Fd()), "--gateway", r.URL}, nil, nil, &log)
	if text, _ := os.ReadFile(file.Name()); string(text) != "before\n"+ada+"\n" {
		t.Errorf("%s, the file has %q", &log, text)
	}
}

func refuseLaterPages(q *http.Request) int {
	if q.URL.Query().Get("after") != "" {
		return http.StatusUnauthorized
	}
	return 0
}

func TestResumedExportKeepsItsForm(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.store.Fill(1100)
	onePage := r.behind(refuseLaterPages)

	for name, format := range map[string]string{"users.txt": "csv", "users.gz": "tsv", "users.csv": "ndjson",
		"users.json": "json", "users.json.gz": "json"} {
		file, log := filepath.Join(t.TempDir(), name), bytes.Buffer{}
		expectCommand(t, ExitIncomplete, "export", []string{file, "--gateway", onePage, "--format", format}, nil, nil, &log)
		_, after, _ := strings.Cut(strings.TrimSuffix(log.String(), "'\n"), "--after '")

		expectCommand(t, 0, "export", []string{file, "--gateway", r.URL, "--after", after}, nil, nil, &log)
		expectCommand(t, 0, "import", []string{file, "--dry-run", "--gateway", r.URL}, nil, nil, &log)
		if !strings.Contains(log.String(), "format: "+format) || !strings.Contains(log.String(), "1100 valid, 0 rejected") {
			t.Errorf("%s: %s", name, &log)
		}
	}
}

func TestExportNamesTheFormatForAJSONFile(t *testing.T) {
	t.Parallel()
	r, file := newRig(t, ample, ample/2), filepath.Join(t.TempDir(), "users.json")
	r.Must(201, "POST", "/api/user/", ada)

	for format, want := range map[string]string{"": ada + "\n", "ndjson": ada + "\n", "json": "[\n" + ada + "\n]\n"} {
		said := expectRun(t, 0, "", "export", file, "--format="+format, "--gateway", r.URL)
		if text, _ := os.ReadFile(file); string(text) != want || strings.Contains(said, "--format json") != (format == "") {
			t.Errorf("--format=%s wrote %q and said %q", format, text, said)
		}
	}
	expectUsageError(t, "--format json", "export", "-o", "json", "--gateway", r.URL)
}

// syncedFile records its size at each sync.
type syncedFile struct {
	bytes.Buffer
	synced []int
}

func (f *syncedFile) Sync() error {
	f.synced = append(f.synced, f.Len())
	return nil
}

func TestExportSyncsAFileAsItGrows(t *testing.T) {
	var file syncedFile
	page := make([]byte, 3<<20)
	for range 9 {
		if err := writePage(&file, page, int64(file.Len())); err != nil {
			t.Fatal(err)
		}
	}

	if want := []int{9 << 20, 18 << 20, 24 << 20}; !slices.Equal(file.synced, want) {
		t.Errorf("got syncs at %v bytes, want %v", file.synced, want)
	}
}

func TestExportDoesNotSyncAPipe(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	defer writer.Close()

	if err := writePage(writer, []byte("{}\n"), syncEvery-1); err != nil {
		t.Error(err)
	}
}
