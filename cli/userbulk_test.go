package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/cli/internal/command"
	"tandem/gateway/rest"
	"tandem/wire"
)

// newBulkRig returns a rig with the users 0 to n-1, whose group is the last bit of that number.
func newBulkRig(t *testing.T, n int) *rig {
	r := newRig(t, ample, ample)
	for i := range n {
		r.store.Put(wire.Record{ID: strconv.Itoa(i), Group: int64(i % 2), Epoch: 9, LSN: 1})
	}
	return r
}

// runBulkCommand runs "tandem user -o json", and returns its summary and its messages.
func runBulkCommand(t *testing.T, code int, gateway string, in io.Reader, args string) (s bulkSummary, _ string) {
	t.Helper()
	var out, log strings.Builder
	got := Run(strings.Fields("user -o json --gateway "+gateway+" "+args), in, &out, &log)
	if err := json.Unmarshal([]byte(out.String()), &s); got != code || (err != nil && out.Len() > 0) {
		t.Fatalf("%s: exit code %d, want %d:\n%s%s", args, got, code, &out, &log)
	}
	return s, log.String()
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
		r := newBulkRig(t, 2200)
		s, log := runBulkCommand(t, exitConflict, r.URL, slowYes(func() {
			r.Must(200, "PUT", "/api/user/1", `{"name":"changed"}`)
			r.Must(200, "PUT", "/api/user/2", `{"group":1}`)
			r.Must(204, "DELETE", "/api/user/3", "")
		}), command+" --filter=group=1")

		if s.Written != 1098 || s.Skipped != 2 || !s.Complete || len(s.Sample) != sampleUsers {
			t.Errorf("%s: %+v", command, s)
		}
		for _, want := range []string{"1100 of 2200 users", "and 1090 more", "skipped 1:", "skipped 3:"} {
			if !strings.Contains(log, want) {
				t.Errorf("%s: want %q in\n%s", command, want, log)
			}
		}
		for filter, want := range map[string]string{"group=1": "2\n", "group=0": "1099\n"} {
			if _, got, _ := runUser(r.URL, "count", "--filter", filter); got != want {
				t.Errorf("%s: %q users have %s, want %q", command, got, filter, want)
			}
		}
	}
}

func TestBulkWritesNothingUnconfirmed(t *testing.T) {
	t.Setenv("TANDEM_YES", "true")
	url := newBulkRig(t, 4).behind(func(q *http.Request) int {
		if q.Method != http.MethodGet {
			t.Errorf("%s %s", q.Method, q.URL)
		}
		return 0
	})

	for _, answer := range []string{"", "\n", "n\n", "y", "yes?\n"} {
		runBulkCommand(t, command.Failed, url, strings.NewReader(answer), "delete --filter=id:*")
	}
	null, _ := os.Open(os.DevNull)
	defer null.Close()
	if _, log := runBulkCommand(t, command.Failed, url, null, "delete --filter=id:*"); !strings.Contains(log, "--yes") {
		t.Errorf("without a terminal: %s", log)
	}
	if s, _ := runBulkCommand(t, 0, url, null, "delete --filter=id:* --yes --dry-run"); s.Remaining != 4 {
		t.Errorf("dry run: %+v", s)
	}

	for args, says := range map[string]string{
		"--yes":                              "either an id or --filter",
		"1 --filter=a":                       "either an id or --filter",
		"--filter=\t --yes":                  "expected a condition",
		"--filter=a --filter=b":              "only once",
		"1 --dry-run":                        "need --filter",
		"--filter=a --if-match=1-7-5f3a9c01": "needs an id",
	} {
		for _, command := range []string{"delete", "update --group=1"} {
			expectUsageError(t, says, strings.Split("user --gateway "+url+" "+command+" "+args, " ")...)
		}
	}
}

func TestBulkRefusesALaxGateway(t *testing.T) {
	t.Parallel()
	gateway := rest.Routes(newBulkRig(t, 1).service)
	earlier := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Query().Get("strict") == "true" {
			http.Error(w, `{"detail":"invalid","errors":[{"field":"strict","detail":"unknown parameter; …"}]}`, 400)
		} else {
			gateway.ServeHTTP(w, q)
		}
	}))
	defer earlier.Close()

	expectRun(t, command.Failed, "upgrade it", "user", "delete", "--filter=id:*", "--yes", "--gateway", earlier.URL)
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

	if first.Complete || second.Unchanged != first.Written || second.Written != first.Remaining || third.Unchanged != 1500 {
		t.Errorf("the runs do not add up:\n%+v\n%+v\n%+v", first, second, third)
	}
}

func TestBulkAfterALostResponse(t *testing.T) {
	t.Parallel()
	// A long Retry-After ends the attempts that share an idempotency key.
	for retryAfter, want := range map[string]struct {
		code int
		says string
	}{
		"0":  {0, "3 deleted, 0 skipped, 0 rejected\n"},
		"60": {ExitIncomplete, "0 skipped, 0 rejected, 3 uncertain"},
	} {
		gateway := rest.Routes(newBulkRig(t, 3).service)
		var lost atomic.Bool
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			if q.Method == http.MethodPost && !lost.Load() {
				gateway.ServeHTTP(httptest.NewRecorder(), q)
				lost.Store(true)
				w.Header().Set("Retry-After", retryAfter)
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			gateway.ServeHTTP(w, q)
		}))
		defer proxy.Close()

		expectRun(t, want.code, want.says, "user", "delete", "--filter=id:*", "--yes", "--gateway", proxy.URL)
	}
}

func TestBulkNamesAKeyThatNobodyHas(t *testing.T) {
	t.Parallel()
	_, log := runBulkCommand(t, 0, newBulkRig(t, 2).URL, nil, "delete --dry-run --filter=-attributes.verifed=true")
	if strings.Count(log, `no user has the attribute "verifed"`) != 1 {
		t.Errorf("got %s", log)
	}
}
