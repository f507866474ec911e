package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/internal/slow"
)

// fakeStore is an in-memory REST server for users. It behaves correctly except for the faults that the field inject
// chooses.
type fakeStore struct {
	lock    sync.Mutex
	users   map[string]workload.User
	before  map[string]workload.User // each user before its last update
	version map[string]int
	held    map[string]func() // by user: an acknowledged write that is applied only after the next one
	order   []string
	writes  int
	asked   int
	inject  func(f *fakeStore, n int, r *http.Request) string // the fault to inject, or "" for none
	wait    func(n int)                                       // called before a request is handled
}

func (f *fakeStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.lock.Lock()
	f.asked++
	n := f.asked
	f.lock.Unlock()
	if f.wait != nil {
		f.wait(n)
	}
	f.lock.Lock()
	defer f.lock.Unlock()
	wrong := ""
	if f.inject != nil {
		wrong = f.inject(f, n, r)
	}
	if wrong == "503" {
		w.WriteHeader(503)
		return
	}
	status, body := f.respond(r, wrong)
	if wrong == "503 done" {
		status, body = 503, nil
	}
	if u, ok := body.(workload.User); ok {
		w.Header().Set("ETag", fmt.Sprintf(`"%d"`, f.version[u.ID]))
	}
	w.Header().Set("X-Total-Count", strconv.Itoa(len(f.users)))
	w.WriteHeader(status)
	if body != nil {
		_ = json.NewEncoder(w).Encode(body)
	}
}

func (f *fakeStore) respond(r *http.Request, wrong string) (int, any) {
	id := strings.TrimPrefix(r.URL.Path, "/api/user/")
	var sent workload.User
	_ = json.NewDecoder(r.Body).Decode(&sent)
	switch {
	case id == "count":
		return 200, map[string]int{"count": len(f.users) + map[string]int{"count": 3}[wrong]}
	case r.Method == "GET" && r.URL.Path == "/api/user":
		offset, _ := strconv.Atoi(r.FormValue("offset"))
		limit, _ := strconv.Atoi(r.FormValue("limit"))
		page, ids := []workload.User{}, f.order
		if r.URL.Query().Has("after") {
			offset, limit = 0, len(ids)
		}
		if wrong == "no page" && !r.URL.Query().Has("after") {
			limit = 0
		}
		for _, id := range ids[min(offset, len(ids)):min(offset+limit, len(ids))] {
			page = append(page, f.users[id])
		}
		return 200, page
	case r.Method == "GET":
		u, there := f.users[id]
		if !there {
			return 404, nil
		}
		if old, known := f.before[id]; known && wrong == "stale" {
			return 200, old
		}
		return 200, u
	case id == "batch": // not supported
		return 405, nil
	case r.Method == "POST":
		if _, there := f.users[sent.ID]; there {
			return 409, nil
		}
		if wrong != "lost" {
			f.users[sent.ID], f.order = sent, append(f.order, sent.ID)
		}
		f.version[sent.ID]++
		return 201, sent
	case r.Method == "PUT":
		u, there := f.users[sent.ID]
		match := r.Header.Get("If-Match")
		if !there && match == "" {
			return 404, nil
		}
		if match != "" && (!there || match != fmt.Sprintf(`"%d"`, f.version[sent.ID])) {
			return 412, nil
		}
		if wrong != "same tag" {
			f.version[sent.ID]++
		}
		late := f.held[sent.ID]
		delete(f.held, sent.ID)
		switch f.before[sent.ID] = u; wrong {
		case "lost":
		case "late":
			f.held[sent.ID] = func() { f.users[sent.ID] = workload.Merge(f.users[sent.ID], sent) }
		default:
			f.users[sent.ID] = workload.Merge(u, sent)
		}
		if late != nil {
			late()
		}
		return 200, workload.Merge(u, sent)
	}
	if _, there := f.users[id]; !there {
		return 404, nil
	}
	if delete(f.before, id); wrong != "lost" {
		delete(f.users, id)
		f.order = slices.DeleteFunc(slices.Clone(f.order), func(other string) bool { return other == id })
	}
	return 204, nil
}

// serve starts a server with an empty store and returns its URL.
func (f *fakeStore) serve(t *testing.T) string {
	t.Helper()
	f.users, f.before, f.version = map[string]workload.User{}, map[string]workload.User{}, map[string]int{}
	f.held = map[string]func(){}
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	return server.URL
}

// against runs a short load against a store and returns its report. No response is late, unless change sets a budget.
func against(t *testing.T, f *fakeStore, change func(*load.Job)) report.Report {
	t.Helper()
	baseURL := f.serve(t)
	// This user is left over from an earlier run.
	f.users["stranger"], f.order = workload.User{ID: "stranger", Name: "n", Email: "e", Group: 1}, []string{"stranger"}
	flags := load.Flags{Records: 100, Seed: 3, Connections: 512, KeepAlive: true, Timeout: patience, Budget: patience,
		MaxStall: time.Hour, Settle: patience, CheckTimeout: patience, Out: t.TempDir(), Quiet: true}
	j := load.NewJob(flags, load.NewWorkload(flags, "crud"), target.Service{URL: baseURL}, 400, time.Second)
	j.Show, j.Clock = load.ChooseProgress(true, nil), rig.Clock{}
	if change != nil {
		change(&j)
	}
	if j.Clock.Sleep == nil {
		j.Clock = rig.RealClock
	} else {
		flags.MaxStall = 100 * time.Millisecond
	}
	o, err := load.Run(t.Context(), j)
	succeed(t, err)
	r := report.Assess(t.Context(), o, j, flags, time.Now())
	if r.Histories.Page != "" {
		if page, err := os.ReadFile(r.Histories.Page); err != nil || !strings.Contains(string(page), "<html") {
			t.Errorf("the page that visualizes the violation is missing or is not HTML (read error: %v)", err)
		}
	}
	checkReports(t, r, flags.Out)
	return r
}

// checkReports publishes a report and checks its files.
func checkReports(t *testing.T, r report.Report, dir string) {
	t.Helper()
	var v check.Verdict
	if err := report.Publish(r, dir, report.Text(r), nil); r.Verdict.Code != check.ExitPass {
		v, _ = err.(check.Verdict)
	}
	if v.Code != r.Verdict.Code {
		t.Errorf("Publish: got exit code %d, want %d", v.Code, r.Verdict.Code)
	}
	page, err := os.ReadFile(filepath.Join(dir, "report.html"))
	if text := string(page); err != nil || strings.Count(text, "<svg") != 3 || strings.Contains(text, "src=") ||
		strings.Contains(text, "href=") || !strings.Contains(text, r.Verdict.Summary) {
		t.Errorf("report.html: got error %v and %d bytes, want a self-contained page with 3 charts and the verdict",
			err, len(page))
	}
	if _, err = report.CompareWith(r, filepath.Join(dir, "report.json")); err != nil {
		t.Error(err)
	}
}

func TestARightServerPasses(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"crud", "a", "d", "e", "f"} {
		t.Run(name, func(t *testing.T) {
			r := against(t, &fakeStore{}, func(j *load.Job) {
				j.Duration = 300 * time.Millisecond
				j.Connections = 8 // after a stall, more would overlap so many writes to one user that the check may time out
				j.Workload = load.NewWorkload(load.Flags{Records: 50, Seed: 1}, name)
			})
			if r.Verdict.Code != check.ExitPass || r.Histories.Users < 50 || r.Histories.Unknown > 0 || r.Budget.Requests < 100 {
				t.Errorf("got %+v and %+v, want a pass with at least 50 histories, all decided", r.Verdict, r.Histories)
			}
			if name == "crud" && r.Counts == 0 {
				t.Error("no count was checked")
			}
		})
	}
}

// It does not run in parallel, because it compares latencies with a stall of known length.
func TestServerStallIsMeasuredInFull(t *testing.T) {
	slow.Test(t, "tests bench itself")
	begin := make(chan time.Time, 1)
	f := &fakeStore{}
	f.wait = func(n int) {
		if n == 300 { // well into the run phase
			begin <- time.Now()
		}
		select {
		case at := <-begin:
			begin <- at
			time.Sleep(time.Until(at.Add(time.Second)))
		default:
		}
	}
	r := against(t, f, func(j *load.Job) {
		j.Connections, j.Duration, j.Budget = 8, 1500*time.Millisecond, 250*time.Millisecond
	})
	if r.Verdict.Code != check.ExitBudget {
		t.Errorf("stall of 1 s: got %+v, want ExitBudget", r.Verdict)
	}
	// Requests scheduled in the first three quarters of the stall took more than 250 ms from their scheduled time.
	// Measured from the actual send, only the few that were in flight took that long.
	if r.Budget.Max < 900*time.Millisecond || r.Budget.OverBudget < 200 || r.Generator.Queued < 200 {
		t.Errorf("stall of 1 s: got %+v and %+v; want a max of at least 900 ms, and at least 200 requests late and queued",
			r.Budget, r.Generator)
	}
	slow := 0
	for _, o := range r.Operations {
		if o.Phase == workload.PhaseRun && o.Service.P50 < 100*time.Millisecond {
			slow++
		}
	}
	if slow == 0 {
		t.Error("no operation has a median latency below 100 ms when measured from the actual send")
	}
}

func TestWrongAnswersAreFound(t *testing.T) {
	t.Parallel()
	every := func(k int, what string, methods ...string) func(*fakeStore, int, *http.Request) string {
		return func(f *fakeStore, n int, r *http.Request) string {
			if n > 150 && slices.Contains(methods, r.Method) {
				if f.writes++; f.writes%k == 0 {
					return what
				}
			}
			return ""
		}
	}
	cases := []struct {
		name   string
		inject func(*fakeStore, int, *http.Request) string
	}{
		{"a lost create", every(3, "lost", "POST")},
		{"a lost update", every(3, "lost", "PUT")},
		{"a lost delete", every(3, "lost", "DELETE")},
		{"a stale read", every(5, "stale", "GET")},
		{"reordered writes", every(3, "late", "PUT")},
		{"an unchanged ETag", every(3, "same tag", "PUT")},
		{"a wrong count", every(1, "count", "GET")},
		{"empty pages", every(1, "no page", "GET")},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			r := against(t, &fakeStore{inject: c.inject}, func(j *load.Job) { j.Duration = 600 * time.Millisecond })
			if r.Verdict.Code != check.ExitWrong || len(r.Verdict.Reasons) == 0 {
				t.Errorf("got %+v and %+v, want ExitWrong with a reason", r.Verdict, r.Histories)
			}
			if c.name != "a wrong count" && c.name != "empty pages" &&
				(r.Histories.Illegal == 0 || r.Histories.Page == "") {
				t.Errorf("got %+v, want a history that is not linearizable, and its visualization", r.Histories)
			}
		})
	}
}

// TestUnknownOutcomeIsNotIncorrect checks that a write that got 503 is accepted whether or not it was applied. It
// counts only against the latency budget.
func TestUnknownOutcomeIsNotIncorrect(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	inject := func(f *fakeStore, n int, r *http.Request) string {
		if f.writes++; r.Method == "GET" || n < 150 || f.writes%4 > 0 {
			return ""
		}
		return []string{"503", "503 done"}[f.writes/4%2]
	}
	r := against(t, &fakeStore{inject: inject}, nil)
	if r.Verdict.Code != check.ExitBudget || r.Budget.Failed < 10 || r.Histories.Open < 10 {
		t.Errorf("got %+v, %+v and %+v; want ExitBudget, with at least 10 failed writes of unknown outcome",
			r.Verdict, r.Budget, r.Histories)
	}
}

// TestGeneratorLagIsReported gives the load generator a clock that stalls once. The pause must be attributed to the
// generator, not the server.
//
// It does not run in parallel, because real stalls would mix with the planted one.
func TestGeneratorLagIsReported(t *testing.T) {
	slow.Test(t, "tests bench itself")
	// The first update shows that the run phase has begun. The stall then hits both the scheduler and the stall watcher.
	var stallEnd atomic.Pointer[time.Time]
	f := &fakeStore{inject: func(_ *fakeStore, _ int, r *http.Request) string {
		if r.Method == http.MethodPut {
			stallEnd.CompareAndSwap(nil, new(time.Now().Add(time.Second)))
		}
		return ""
	}}
	lagging := rig.Clock{Now: time.Now, Sleep: func(d time.Duration) {
		if end := stallEnd.Load(); end != nil {
			d = max(d, time.Until(*end))
		}
		time.Sleep(d)
	}}

	r := against(t, f, func(j *load.Job) { j.Clock, j.Duration, j.Budget = lagging, 2*time.Second, 250*time.Millisecond })
	if r.Verdict.Code != check.ExitLagged || r.Generator.LongestStall < 400*time.Millisecond ||
		r.Generator.MaxLag < 300*time.Millisecond {
		t.Errorf("got %+v and %+v; want ExitLagged, a stall of at least 400 ms and a lag of at least 300 ms",
			r.Verdict, r.Generator)
	}
	if r.Generator.Explained == 0 {
		t.Error("no late request was attributed to the generator's stall")
	}
}
