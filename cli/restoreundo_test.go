package cli

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"tandem/cli/internal/bulk"
	"tandem/gateway/gatewaytest/ports"
	"tandem/gateway/rest"
	"tandem/internal/slow"
)

// accident restores a backup of the users u0 to u<n-1> into a cluster with another number of shards. There it then
// renames u1, deletes u2 and creates the user "newer".
func accident(t *testing.T, n int) (*mockFeed, *rig) {
	t.Helper()
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, n, "old") + caughtUp(1))

	target := newRig(t, ample, ample)
	if target.store.Layout.Shards == mockShards {
		t.Fatal("the cluster has the backup's number of shards")
	}
	target.run(t, 0, "", "restore", f.dir)
	target.run(t, 0, "", "user", "update", "u1", "--name=bad")
	target.run(t, 0, "", "user", "delete", "u2")
	target.run(t, 0, "", "user", "create", "newer", "--name=newer", "--email=newer@example.org", "--group=1")

	return f, target
}

// run is expectRun against the rig's gateway.
func (r *rig) run(t *testing.T, code int, says string, args ...string) string {
	t.Helper()
	return expectRun(t, code, says, append(args, "--gateway", r.URL)...)
}

func (r *rig) expectNames(t *testing.T, want map[string]int) {
	t.Helper()
	if got := namesIn(t, r.URL); !maps.Equal(got, want) {
		t.Fatalf("got the names %v, want %v", got, want)
	}
}

func TestUndoWritesOnlyWhatDiffers(t *testing.T) {
	t.Parallel()
	n := sized(3000, 1100) // more than a page
	f, target := accident(t, n)
	var written bytes.Buffer
	gateway := target.behind(func(q *http.Request) int {
		if isWrite(q) {
			body, _ := io.ReadAll(io.TeeReader(q.Body, &written))
			q.Body = io.NopCloser(bytes.NewReader(body))
		}
		return 0
	})
	undo := []string{"restore", f.dir, "--overwrite", "--gateway", gateway}

	said := expectRun(t, 0, fmt.Sprintf("1 user created, 1 changed and 0 deleted; %d were as in the backup", n-2), undo...)
	if !strings.Contains(said, "only --prune deletes: 1 (newer)") {
		t.Errorf("the newer user is not named: %s", said)
	}
	target.expectNames(t, map[string]int{"old": n, "newer": 1})

	expectRun(t, 0, "0 users created, 0 changed and 1 deleted", append(undo, "--prune")...)
	expectRun(t, 0, fmt.Sprintf("0 users created, 0 changed and 0 deleted; %d were", n), append(undo, "--prune")...)
	target.expectNames(t, map[string]int{"old": n})

	conditional := regexp.MustCompile(`(?m)("if_match":"\\"\d.*"|"if_none_match":"\*")}$`)
	if text := written.String(); strings.Count(text, "\n") != 3 || len(conditional.FindAllString(text, -1)) != 3 {
		t.Errorf("want three writes, each with a precondition:\n%s", text)
	}
}

func TestUndoDryRunListsFieldsAsText(t *testing.T) {
	t.Parallel()
	f, target := accident(t, 10)
	const odd = "\x1b[2J\"Zoë\"\\n\n\u202e"
	target.run(t, 0, "", "user", "update", "u3", "--name="+odd, "--group=8")

	said := target.run(t, 0, "1 user would be created, 2 changed and 1 deleted", "restore", f.dir, "--overwrite",
		"--prune", "--dry-run")
	for _, want := range []string{
		"update u1\n  name: \"bad\" -> \"old\"\n",
		"create u2\n  name: \"old\"\n  email: \"u2@example.org\"\n  group: 7\n",
		"update u3\n  name: " + `"\x1b[2J\"Zoë\"\\n\n\u202e"` + " -> \"old\"\n  group: 8 -> 7\n",
		"delete newer\n  name: \"newer\"\n",
	} {
		if !strings.Contains(said, want) {
			t.Errorf("want %q in:\n%s", want, said)
		}
	}
	if strings.Count(said, "email:") != 2 {
		t.Errorf("an equal field is listed:\n%s", said)
	}
	target.expectNames(t, map[string]int{"old": 7, "bad": 1, odd: 1, "newer": 1})
}

func TestUndoOfSelectedUsers(t *testing.T) {
	t.Parallel()
	f, target := accident(t, 200)

	target.run(t, 0, "1 user created, 0 changed and 0 deleted; 1 was", "restore", f.dir, "--overwrite", "--prune",
		"--id", "u2,u3", "--id", "u2")
	target.run(t, 5, "neither the cluster nor the backup has: 1 (typo)", "restore", f.dir, "--overwrite", "--id", "typo")
	target.run(t, 5, "only --prune deletes: 1 (newer)", "restore", f.dir, "--overwrite", "--id", "newer")
	target.expectNames(t, map[string]int{"old": 199, "bad": 1, "newer": 1})

	target.run(t, 0, "1 deleted", "restore", f.dir, "--overwrite", "--id", "newer", "--prune")
	target.run(t, 0, "has: 1 (newer)", "restore", f.dir, "--overwrite", "--id", "newer", "--prune")
	target.expectNames(t, map[string]int{"old": 199, "bad": 1})
}

func TestIDFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	f, target := accident(t, 200)
	path := filepath.Join(t.TempDir(), "my, ids.txt")
	undo := func(code int, says, text string, more ...string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		target.run(t, code, says, append([]string{"restore", f.dir, "--overwrite", "--prune", "--ids-from", path}, more...)...)
	}

	many := ""
	for i := range 120 {
		many += fmt.Sprintf("u%d\r\n", i+3)
	}
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("u1\r\n\r\n" + many)
	for _, text := range []string{"u1", "\ufeffu1\r\n\r\n", "# wrong\n  u1\t\nu1\n", "\"u1\",\n,\n", wide} {
		undo(0, "0 users would be created, 1 changed and 0 deleted", text, "--dry-run")
	}

	for _, text := range []string{"", "\ufeff", "\xff\xfe", " \r\n\n", "# nobody\n"} {
		undo(1, "names no user", text)
	}
	undo(1, "line 2: expected one id", "u1\nada@example.org\n")
	for _, flag := range []string{"--id=", "--id=,", "--id=u1,", "--ids-from="} {
		target.run(t, 1, flag[:4], "restore", f.dir, "--overwrite", "--prune", flag)
	}
	target.expectNames(t, map[string]int{"old": 198, "bad": 1, "newer": 1})

	for _, flags := range []restoreFlags{{Prune: true}, {ID: []string{"u1"}}, {IDsFrom: []string{path}}} {
		if flags.Validate() == nil {
			t.Errorf("%+v is accepted without --overwrite", flags)
		}
	}
}

func TestUndoLeavesUsersThatChangeUnderIt(t *testing.T) {
	t.Parallel()
	for name, isMoment := range map[string]func(*http.Request) bool{
		"before they are read again": func(q *http.Request) bool { return q.URL.Query().Has("include") && q.URL.Query().Has("id") },
		"before the write":           isWrite,
	} {
		t.Run(name, func(t *testing.T) {
			f, target := accident(t, 10)
			target.run(t, 0, "", "user", "update", "u4", "--name=bad")
			interfere := sync.OnceFunc(func() {
				for _, args := range [][]string{{"update", "u1"}, {"update", "newer"},
					{"create", "u2", "--email=u2@example.org", "--group=7"}} {
					expectCommand(t, 0, "user", append(args, "--name=theirs", "--gateway", target.URL), nil, io.Discard, io.Discard)
				}
			})
			gateway := target.behind(func(q *http.Request) int {
				if isMoment(q) {
					interfere()
				}
				return 0
			})

			undo := []string{"restore", f.dir, "--overwrite", "--prune", "--gateway", gateway}
			said := expectRun(t, 5, "differs from the backup in 3 selected users", undo...)
			for _, id := range []string{"u1", "u2", "newer"} {
				if !strings.Contains(said, `"`+id+`" was written meanwhile`) {
					t.Errorf("%s is not reported: %s", id, said)
				}
			}
			target.expectNames(t, map[string]int{"old": 8, "theirs": 3})

			expectRun(t, 0, "2 changed and 1 deleted", undo...)
			target.expectNames(t, map[string]int{"old": 10})
		})
	}
}

func TestInterruptedUndoIsRepeated(t *testing.T) {
	slow.Test(t, "it writes 1,200 users twice, and waits for the stamp of a lost batch to expire")
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, 1200, "old") + caughtUp(1))
	f.backUp(f.users("update", 5, 0, 1200, "bad") + caughtUp(100))
	target := newRig(t, ample, ample)
	target.run(t, 0, "", "restore", f.dir)

	// The first batch is applied, but its response is lost. Its retry gets through, and the next batch does not.
	var batches atomic.Int64
	gateway := target.behind(func(q *http.Request) int {
		if !isWrite(q) {
			return 0
		}
		switch batches.Add(1) {
		case 1:
			rest.Routes(target.service).ServeHTTP(httptest.NewRecorder(), q)
			return http.StatusBadGateway
		case 2, 3, 4, 5: // it is retried in quarters
			return 0
		}
		return http.StatusNotFound
	})

	said := expectRun(t, 2, "repeat the command with --at 2026-01-05T09:00:02.000Z\n", "restore", f.dir, atSecond(2),
		"--overwrite", "--gateway", gateway)
	done := namesIn(t, target.URL)["old"]
	if done < bulk.MaxBatchLines || done == 1200 || strings.Contains(said, "meanwhile") ||
		!strings.Contains(said, fmt.Sprintf(" %d changed", done)) {
		t.Fatalf("%d users were undone: %s", done, said)
	}

	target.run(t, 0, fmt.Sprintf(" %d changed", 1200-done), "restore", f.dir, atSecond(2), "--overwrite")
	target.expectNames(t, map[string]int{"old": 1200})
}

func TestUndoExitCodesForTheGateway(t *testing.T) {
	t.Parallel()
	f, target := accident(t, 10)
	readOnly := target.behind(func(q *http.Request) int {
		if q.Method != http.MethodGet {
			return http.StatusForbidden
		}
		return 0
	})
	expectRun(t, 0, "update u1", "restore", f.dir, "--overwrite", "--dry-run", "--gateway", readOnly)
	expectRun(t, 1, "a token with a sufficient role", "restore", f.dir, "--overwrite", "--gateway", readOnly)

	closed := "http://" + ports.Reserve(t)
	expectRun(t, 3, "cannot reach", "restore", f.dir, "--overwrite", "--gateway", closed)
}
