package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/cli/internal/command"
	"tandem/shard"
)

// newBulkRig returns a rig with the users 0 to n-1, whose group is the last bit of that number.
func newBulkRig(t *testing.T, n int) *rig {
	r := newRig(t, ample, ample)
	for i := range n {
		r.store.Put(shard.Record{ID: strconv.Itoa(i), Group: int64(i % 2), Epoch: 9, LSN: 1})
	}
	return r
}

// runBulkCommand runs "tandem user -o json", and returns its summary and its messages.
func runBulkCommand(t *testing.T, code int, gateway string, in io.Reader, args string) (s bulkSummary, _ string) {
	t.Helper()
	var out, log strings.Builder
	if got := Run(strings.Fields("user -o json --gateway "+gateway+" "+args), in, &out, &log); got != code {
		t.Fatalf("%s: exit code %d, want %d:\n%s%s", args, got, code, &out, &log)
	}

	if out.Len() > 0 { // a command that stops before it writes prints no summary
		if err := json.Unmarshal([]byte(out.String()), &s); err != nil {
			t.Fatalf("%s: the summary is not JSON: %v\n%s%s", args, err, &out, &log)
		}
	}

	return s, log.String()
}

// expectCount checks one number of a summary.
func expectCount(t *testing.T, what string, got, want int64) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %d, want %d", what, got, want)
	}
}

// expectMention checks that a command's output contains a text.
func expectMention(t *testing.T, output, want string) {
	t.Helper()
	if !strings.Contains(output, want) {
		t.Errorf("want %q in\n%s", want, output)
	}
}

// slowYes confirms after it has run.
type slowYes func()

func (meanwhile slowYes) Read(p []byte) (int, error) {
	meanwhile()
	return copy(p, "y\n"), nil
}

func TestBulkWritesOnlyWhatWasConfirmed(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"delete", "update --group=5"} {
		t.Run(command, func(t *testing.T) {
			matches := sized(1100, 200)
			r := newBulkRig(t, 2*matches)
			meanwhile := slowYes(func() {
				r.Must(200, "PUT", "/api/user/1", `{"group":7}`)        // a match ceases to match
				r.Must(200, "PUT", "/api/user/5", `{"name":"changed"}`) // another changes, but still matches
				r.Must(200, "PUT", "/api/user/2", `{"group":1}`)        // another user begins to match
				r.Must(204, "DELETE", "/api/user/3", "")                // a match is deleted
			})
			s, log := runBulkCommand(t, exitConflict, r.URL, meanwhile, command+" --filter=group=1")

			expectCount(t, "written", s.Written, int64(matches-2))
			expectCount(t, "skipped", s.Skipped, 2)
			expectCount(t, "users in the sample", int64(len(s.Sample)), sampleUsers)
			if !s.Complete {
				t.Error("got an incomplete summary, want a complete one")
			}
			for _, want := range []string{fmt.Sprintf("%d of %d users", matches, 2*matches),
				fmt.Sprintf("and %d more", matches-sampleUsers), "skipped 1:", "skipped 3:"} {
				expectMention(t, log, want)
			}

			for filter, want := range map[string]string{"group=1": "1\n", "group=0": fmt.Sprintln(matches - 1)} {
				if _, got, _ := runUser(r.URL, "count", "--filter", filter); got != want {
					t.Errorf("users with %s: got %q, want %q", filter, got, want)
				}
			}
		})
	}
}

func TestBulkWritesNothingUnconfirmed(t *testing.T) {
	t.Setenv("TANDEM_YES", "true") // the environment cannot confirm
	url := newBulkRig(t, 4).behind(func(q *http.Request) int {
		if q.Method != http.MethodGet {
			t.Errorf("got %s %s, want only reads", q.Method, q.URL)
		}
		return 0
	})
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()

	for name, answer := range map[string]string{
		"no answer":         "",
		"an empty line":     "\n",
		"no":                "n\n",
		"an unfinished yes": "y",
		"a question":        "yes?\n",
	} {
		t.Run(name, func(t *testing.T) {
			runBulkCommand(t, command.Failed, url, strings.NewReader(answer), "delete --filter=id:*")
		})
	}

	t.Run("without a terminal", func(t *testing.T) {
		_, log := runBulkCommand(t, command.Failed, url, null, "delete --filter=id:*")
		expectMention(t, log, "--yes")
	})

	t.Run("a dry run", func(t *testing.T) {
		s, _ := runBulkCommand(t, 0, url, null, "delete --filter=id:* --yes --dry-run")
		expectCount(t, "remaining", s.Remaining, 4)
	})

	t.Run("usage errors", func(t *testing.T) {
		for args, says := range map[string]string{
			"--yes":                              "either an id or --filter",
			"1 --filter=a":                       "either an id or --filter",
			"--filter=\t --yes":                  "expected a condition",
			"--filter=a --filter=b":              "only once",
			"1 --dry-run":                        "need --filter",
			"1 --if=":                            "--if: expected a condition",
			"1 --if=a --if=b":                    "join the conditions",
			"--filter=a --if-match=1-7-5f3a9c01": "needs an id",
		} {
			for _, command := range []string{"delete", "update --group=1"} {
				expectUsageError(t, says, strings.Split("user --gateway "+url+" "+command+" "+args, " ")...)
			}
		}
	})
}

func TestRepeatedBulkUpdateWritesOnlyTheRest(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 1500)
	const update = `update --filter=id:* --yes --name=n --attributes={"a":{"b":1.0,"c":null},"d":"\u00e9<"}`

	var batches atomic.Int64
	first, _ := runBulkCommand(t, ExitIncomplete, r.behind(func(q *http.Request) int {
		if q.Method == http.MethodPost && batches.Add(1) > bulkBatches+1 {
			return http.StatusMethodNotAllowed
		}
		return 0
	}), nil, update)
	second, _ := runBulkCommand(t, 0, r.URL, nil, update)
	third, _ := runBulkCommand(t, 0, r.URL, nil, update)

	if first.Complete {
		t.Error("first run: got a complete summary, want an incomplete one")
	}
	expectCount(t, "unchanged in the second run", second.Unchanged, first.Written)
	expectCount(t, "written in the second run", second.Written, first.Remaining)
	expectCount(t, "unchanged in the third run", third.Unchanged, 1500)
}

func TestBulkAfterALostResponse(t *testing.T) {
	t.Parallel()
	// A long Retry-After ends the attempts that share an idempotency key.
	for name, c := range map[string]struct {
		retryAfter string
		code       int
		says       string
	}{
		"repeated with the same key": {retryAfter: "0", code: 0, says: "3 deleted, 0 skipped, 0 rejected\n"},
		"repeated with a new key":    {retryAfter: "60", code: ExitIncomplete, says: "0 skipped, 0 rejected, 3 uncertain"},
	} {
		t.Run(name, func(t *testing.T) {
			proxy := newBulkRig(t, 3).losingResponses(c.retryAfter, firstTime())
			expectRun(t, c.code, c.says, "user", "delete", "--filter=id:*", "--yes", "--gateway", proxy)
		})
	}
}

func TestBulkNamesAKeyThatNobodyHas(t *testing.T) {
	t.Parallel()
	_, log := runBulkCommand(t, 0, newBulkRig(t, 2).URL, nil, "delete --dry-run --filter=-attributes.verifed=true")
	if got := strings.Count(log, `no user has the attribute "verifed"`); got != 1 {
		t.Errorf("got %d notes about the key, want 1:\n%s", got, log)
	}
}
