package cli

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/cli/backup/manifest"
	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/wire/api"
)

const (
	mockShards      = 4
	mockIncarnation = "00000000-0000-4000-8000-000000000001"
)

// mockEpoch is second 0 of the scripted feeds.
var mockEpoch = time.Date(2026, 1, 5, 9, 0, 0, 0, time.UTC)

func mockTime(second int) time.Time { return mockEpoch.Add(time.Duration(second) * time.Second) }

func atSecond(second int) string { return "--at=" + manifest.FormatTime(mockTime(second)) }

// mockFeed serves a scripted change feed. A connection sends each string that it receives from scripts, and ends when
// it receives "".
type mockFeed struct {
	t       *testing.T
	url     string
	handler http.Handler
	dir     string // the backup directory
	scripts chan string
	shards  int
	lsn     uint64

	mutex       sync.Mutex
	incarnation string
	indexes     []string
	indexed     string // the value of api.IndexedHeader
	unique      []string
	erasures    map[int][]api.Erasure // by shard
	refusal     http.HandlerFunc      // if set, it responds instead of the list of erasures
	addProblem  string                // the code with which adding erasures fails
	since       []string              // the resume token that each connection requested
}

func newMockFeed(t *testing.T) *mockFeed {
	f := &mockFeed{t: t, dir: filepath.Join(t.TempDir(), "my backups", "today"), scripts: make(chan string, 16),
		shards: mockShards, incarnation: mockIncarnation, indexed: api.FormatUniqueFields(nil)}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != api.FeedPath {
			f.mutex.Lock()
			defer f.mutex.Unlock()
			if r.URL.Path == api.ErasuresPath {
				f.serveErasures(w, r)
				return
			}
			for field := range r.URL.Query() {
				if !slices.Contains(f.indexes, field) {
					w.WriteHeader(http.StatusBadRequest)
					_, _ = w.Write([]byte(`{"detail":"finding users needs an index","code":"no_index"}`))
					return
				}
			}
			w.Header().Set(api.IndexedHeader, f.indexed)
			w.Header().Set(api.UniqueHeader, api.FormatUniqueFields(f.unique))
			fmt.Fprint(w, `{"count":100}`)
			return
		}

		f.mutex.Lock()
		f.since = append(f.since, r.URL.Query().Get("since"))
		w.Header().Set(api.IncarnationHeader, f.incarnation)
		f.mutex.Unlock()
		w.Header().Set(api.ShardsHeader, strconv.Itoa(f.shards))

		for {
			w.(http.Flusher).Flush()
			select {
			case script := <-f.scripts:
				fmt.Fprint(w, script)
				if script == "" || r.URL.Query().Get("follow") != "true" && strings.Contains(script, `"caught_up":true`) {
					return
				}
			case <-r.Context().Done():
				return
			}
		}
	}))
	t.Cleanup(server.Close)
	f.url, f.handler = server.URL, server.Config.Handler

	return f
}

// users returns a feed line for each of the users u<from> to u<to-1>. They all get the given name.
func (f *mockFeed) users(op string, second, from, to int, name string) string {
	var b []byte
	for i := from; i < to; i++ {
		b = append(b, f.line(op, second, "u"+strconv.Itoa(i), name)...)
	}
	return string(b)
}

func (f *mockFeed) line(op string, second int, id, name string) string {
	f.lsn++
	s, _ := shard.ShardOf(shard.Layout{Shards: f.shards}, id)
	user := shard.Record{ID: id, Name: name, Email: id + "@example.org", Group: 7, Epoch: 1, LSN: f.lsn}
	return string(api.AppendFeedUser(nil, op, s, &user, mockTime(second).UnixMilli(), api.Include{}))
}

func resetAll() (lines string) {
	for s := range mockShards {
		lines += string(api.AppendFeedReset(nil, s))
	}
	return lines
}

func caughtUp(second int) string {
	return string(api.AppendFeedCheckpoint(nil, api.FeedLine{Token: "t" + strconv.Itoa(second), Time: mockTime(second),
		Complete: true, CaughtUp: true}))
}

func stillCopying(second int) string {
	return string(api.AppendFeedCheckpoint(nil, api.FeedLine{Token: "t" + strconv.Itoa(second), Time: mockTime(second),
		Copying: []int{0, 1, 2, 3}}))
}

// backUp runs a backup while the feed sends the scripts, and returns its output. The backup must succeed.
func (f *mockFeed) backUp(scripts ...string) string {
	f.t.Helper()
	for _, script := range scripts {
		f.scripts <- script
	}
	return expectRun(f.t, 0, "", "backup", f.dir, "--gateway", f.url)
}

func (f *mockFeed) tokens() string {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	return strings.Join(f.since, ",")
}

// awaitCommit waits until the backup has committed the checkpoint of the given second.
func (f *mockFeed) awaitCommit(second int) {
	f.t.Helper()
	for end := time.Now().Add(ample); ; time.Sleep(2 * time.Millisecond) {
		if m := manifestIn(f.dir); m.Token == "t"+strconv.Itoa(second) {
			return
		}
		if time.Now().After(end) {
			f.t.Fatalf("the checkpoint of second %d was not committed", second)
		}
	}
}

// manifestIn returns the manifest in a directory, or the zero value if there is none yet.
func manifestIn(path string) (m manifest.Manifest) {
	if dir, err := os.OpenRoot(path); err == nil {
		defer dir.Close()
		m, _ = manifest.Read(dir)
	}
	return m
}

// expectRun runs a command, checks its exit code and that it prints a text, and returns all that it printed.
func expectRun(t *testing.T, code int, says string, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if got := Run(args, nil, &out, &out); got != code || !strings.Contains(out.String(), says) {
		t.Fatalf("%q: exit code %d, want %d and %q:\n%s", args, got, code, says, &out)
	}
	return out.String()
}

// namesIn counts a gateway's users by name.
func namesIn(t *testing.T, gateway string) map[string]int {
	t.Helper()
	c, _ := httpapi.New(httpapi.Flags{Gateway: gateway}, ample)
	names := map[string]int{}
	for cursor := ""; ; {
		users, next, err := httpapi.ReadUsers(c, url.Values{"limit": {"1000"}, "after": {cursor}})
		if err != nil {
			t.Fatal(err)
		}
		for _, user := range users {
			names[user.Name]++
		}
		if cursor = next; next == "" {
			return names
		}
	}
}

// expectRestored restores a backup into a new cluster, and checks how many of its users have each name.
func expectRestored(t *testing.T, want map[string]int, args ...string) {
	t.Helper()
	target := newRig(t, ample, ample)
	expectRun(t, 0, "restored and verified", append([]string{"restore", "--gateway", target.URL}, args...)...)
	if got := namesIn(t, target.URL); !maps.Equal(got, want) {
		t.Fatalf("restore %q: got the names %v, want %v", args, got, want)
	}
}

const commandVariable = "CLI_TEST_COMMAND"

// TestCommandProcess is not a test: it runs a command for startCommand.
func TestCommandProcess(t *testing.T) {
	args := os.Getenv(commandVariable)
	if args == "" {
		t.Skip("only runs as a child process")
	}
	os.Exit(Run(strings.Split(args, "\n"), nil, os.Stdout, os.Stderr))
}

// startCommand runs a command in its own process. fileLimit limits the size of its files, in the blocks of "ulimit -f".
// The output may be read once the process has exited.
func startCommand(t *testing.T, fileLimit string, args ...string) (*exec.Cmd, *bytes.Buffer) {
	t.Helper()
	var out bytes.Buffer
	command := exec.Command("sh", "-c", `ulimit -f "$1" && exec "$0" -test.run '^TestCommandProcess$'`, os.Args[0],
		fileLimit)
	command.Env = append(os.Environ(), commandVariable+"="+strings.Join(args, "\n"))
	command.Stdout, command.Stderr = &out, &out
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = command.Process.Kill()
		_ = command.Wait()
	})
	return command, &out
}
