package soak

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/target"
	"tandem/cli/dev"
	"tandem/client/httpapi"
	"tandem/wire/api"
)

var (
	ada   = api.User{ID: "a", Name: "Ada", Email: "ada@example.org", Group: 7}
	grace = api.User{ID: "g", Name: "Grace", Email: "grace@example.org", Group: 7}
	alan  = api.User{ID: "t", Name: "Alan", Email: "alan@example.org", Group: 8}
	stale = api.User{ID: "a", Name: "Augusta", Email: "ada@example.org", Group: 7}
)

func byID(list ...api.User) users {
	all := users{}
	for _, u := range list {
		all[u.ID] = workloadUser(u)
	}
	return all
}

// sceneWith returns a scene whose gateway is a handler.
func sceneWith(t *testing.T, handler http.HandlerFunc) scene {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	gateway, err := httpapi.New(httpapi.Flags{Gateway: server.URL}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}

	return scene{Command: Command{SyncTimeout: time.Minute}, ctx: context.Background(), gateway: gateway,
		site: cluster.Site{Plan: dev.Plan{HTTP: server.Listener.Addr().String()}}}
}

func TestWrongLookupsAreFound(t *testing.T) {
	newcomer := api.User{ID: "n", Group: 7}
	byGroup := queriesFor(workloadUser(ada))[1]

	for name, c := range map[string]struct {
		found           []api.User
		complete, wrong bool
	}{
		"right":                      {[]api.User{grace, ada}, true, false},
		"a user of the load":         {[]api.User{ada, grace, newcomer}, false, false},
		"a user that does not exist": {[]api.User{ada, grace, newcomer}, true, true},
		"missing":                    {[]api.User{ada}, false, true},
		"repeated":                   {[]api.User{ada, grace, ada}, false, true},
		"stale":                      {[]api.User{stale, grace}, false, true},
		"of another group":           {[]api.User{ada, grace, alan}, false, true},
	} {
		if err := checkFound(byGroup, c.found, byID(ada, grace, alan), c.complete); errors.Is(err, errWrong) != c.wrong {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestWrongSearchesAreFound(t *testing.T) {
	user := func(id, name, attributes string) api.User {
		return api.User{ID: id, Name: name, Attributes: []byte(attributes)}
	}
	first, second := user("1", "Ada Kay", `{"role":"r1"}`), user("2", "Alan Kay", `{"role":"r1"}`)
	bare, other := user("1", "Ada Kay", ""), user("0", "Ada Yao", `{"role":"r2"}`)
	searches := searchesFor(workloadUser(second), metas{"0": {Created: "0"}, "1": {Created: "1"}, "2": {Created: "2"}})

	for name, c := range map[string]struct {
		search int
		found  []api.User
		wrong  bool
	}{
		"right by text":      {0, []api.User{first, second}, false},
		"skipped":            {0, []api.User{second}, true},
		"repeated":           {0, []api.User{first, first, second}, true},
		"without attributes": {0, []api.User{bare, second}, true},
		"right by role":      {1, []api.User{first}, false},
		"of another role":    {1, []api.User{first, other}, true},
		"created too late":   {1, []api.User{first, second}, true},
	} {
		err := checkFound(searches[c.search], c.found, byID(first, second, other), false)
		if errors.Is(err, errWrong) != c.wrong {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestWrongFieldQueriesAreFound(t *testing.T) {
	early := api.User{ID: "e", Attributes: []byte(`{"role":"r1","tags":["b","a"]}`)}
	late := api.User{ID: "l", Attributes: []byte(`{"role":"r2","tags":["a"]}`)}
	queries := fieldQueriesFor(workloadUser(late),
		metas{"e": {Created: "2027-01-01T00:00:00.001Z"}, "l": {Created: "2027-01-01T00:00:00.002Z"}})

	for name, c := range map[string]struct {
		query int
		found []api.User
		wrong bool
	}{
		"right by role":            {0, []api.User{late}, false},
		"of another role":          {0, []api.User{early, late}, true},
		"right by tag":             {1, []api.User{early, late}, false},
		"a second element ignored": {1, []api.User{late}, true},
		"newest first":             {2, []api.User{late, early}, false},
		"oldest first":             {2, []api.User{early, late}, true},
	} {
		if err := checkFound(queries[c.query], c.found, byID(early, late), true); errors.Is(err, errWrong) != c.wrong {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestWrongTimesAreFound(t *testing.T) {
	before := metas{ada.ID: {ETag: "a", Created: "1", Updated: "2"}}
	for name, c := range map[string]struct {
		now                       api.Meta
		inCluster, inFeed, backup bool // whether it is right there
	}{
		"unchanged":               {api.Meta{ETag: "a", Created: "1", Updated: "2"}, true, true, true},
		"updated":                 {api.Meta{ETag: "b", Created: "1", Updated: "3"}, true, false, true},
		"updated without a write": {api.Meta{ETag: "a", Created: "1", Updated: "3"}, false, false, true},
		"created anew":            {api.Meta{ETag: "b", Created: "3", Updated: "3"}, false, false, false},
		"lost":                    {api.Meta{ETag: "a"}, false, false, false},
	} {
		now := metas{ada.ID: c.now}
		got := [...]bool{checkTimes(byID(ada), before, now) == nil, compareMetas(now, before, false) == nil,
			compareMetas(now, before, true) == nil}
		if want := [...]bool{c.inCluster, c.inFeed, c.backup}; got != want {
			t.Errorf("%s: accepted %v, want %v", name, got, want)
		}
	}
}

func TestALostUpdateIsFound(t *testing.T) {
	moved := ada
	moved.Group = 9

	for name, c := range map[string]struct {
		before, after api.User // what the gateway has before and after the update
		wrong         bool
	}{
		"right":        {ada, moved, false},
		"lost":         {ada, ada, true},
		"stale before": {stale, moved, true},
		"vanished":     {ada, api.User{}, true},
	} {
		stored := make(chan api.User, 1)
		stored <- c.before
		s := sceneWith(t, func(w http.ResponseWriter, r *http.Request) {
			u := <-stored
			defer func() { stored <- u }()

			response := u
			if r.Method == http.MethodPut {
				u, response = c.after, moved
			}
			if response.ID == "" {
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusNotFound)
				fmt.Fprint(w, `{"title":"Not Found","status":404,"code":"user_not_found","detail":"user a does not exist"}`)
				return
			}
			_ = json.NewEncoder(w).Encode(response)
		})

		err := rewrite(s, workloadUser(ada), workloadUser(moved))
		if errors.Is(err, errWrong) != c.wrong || !c.wrong && err != nil {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestWrongFeedsAreFound(t *testing.T) {
	line := func(op string, lsn uint64, u api.User) api.FeedLine { return api.FeedLine{Op: op, LSN: lsn, User: u} }
	copied := []api.FeedLine{line(api.OpCopy, 2, stale), line(api.OpCopy, 1, alan)}
	update, create := line(api.OpUpdate, 3, ada), line(api.OpCreate, 4, grace)
	remove := line(api.OpDelete, 5, api.User{ID: alan.ID})

	for name, c := range map[string]struct {
		lines []api.FeedLine
		wrong bool
	}{
		"right": {[]api.FeedLine{update, create, remove}, false},
		"copied again": {[]api.FeedLine{{Op: api.OpReset}, line(api.OpUpdate, 9, ada), line(api.OpCopy, 4, grace)},
			false},
		"without an update":              {[]api.FeedLine{create, remove}, true},
		"without a create":               {[]api.FeedLine{update, remove}, true},
		"without a delete":               {[]api.FeedLine{update, create}, true},
		"without an overwritten create":  {[]api.FeedLine{update, line(api.OpUpdate, 4, grace), remove}, true},
		"without a delete, then created": {[]api.FeedLine{line(api.OpCreate, 3, ada), create, remove}, true},
		"repeated":                       {[]api.FeedLine{update, update, create, remove}, true},
		"out of order":                   {[]api.FeedLine{create, update, remove}, true},
	} {
		f := folded{metas: metas{}}
		var err error
		for _, lines := range [][]api.FeedLine{copied, c.lines} {
			batch := httpapi.Batch{Checkpoint: httpapi.Line{FeedLine: api.FeedLine{Complete: true}}}
			for _, line := range lines {
				batch.Lines = append(batch.Lines, httpapi.Line{FeedLine: line})
			}
			if err == nil {
				f, err = fold(f, batch)
			}
		}
		if err == nil {
			err = compareFolded(f, byID(ada, grace))
		}
		if errors.Is(err, errWrong) != c.wrong {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// The same comparison checks the cluster and the restored backup.
func TestWrongListsAreFound(t *testing.T) {
	for i, listed := range [][]api.User{{ada, grace}, {ada}, {stale, grace}, {ada, grace, alan}} {
		s := sceneWith(t, func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(listed) })
		if err := compareList(s, s.site.Plan, byID(ada, grace)); (err == nil) != (i == 0) {
			t.Errorf("%v: got %v", listed, err)
		}
	}
}

func TestOnlyAnIncompleteBackupIsRunAgain(t *testing.T) {
	s := scene{Command: Command{SyncTimeout: time.Minute}, ctx: context.Background()}
	for code, wrong := range []bool{false, true, false, false, true, true} {
		p, err := dev.Launch(t.TempDir(), "backup", []string{"sh", "-c", fmt.Sprint("exit ", code)})
		if err != nil {
			t.Fatal(err)
		}
		if err = awaitExit(s, p); errors.Is(err, errWrong) != wrong || (err == nil) != (code == 0) {
			t.Errorf("exit code %d: got %v", code, err)
		}
	}
}

func TestIllHealthIsFound(t *testing.T) {
	began := time.Now()
	for name, spoil := range map[string]func(*api.Overview){
		"":            func(*api.Overview) {},
		"degraded":    func(o *api.Overview) { o.Health = api.HealthDegraded },
		"changing":    func(o *api.Overview) { o.NodeOperation = &api.NodeOperation{} },
		"one replica": func(o *api.Overview) { o.Shards[0].InSync = false },
		"a real disk": func(o *api.Overview) { o.Nodes[0].Disk.Size *= 2 },
		"different":   func(o *api.Overview) { o.Shards[0].Differs = "3 users and 4" },
		"no scrub":    func(o *api.Overview) { o.Shards[0].Scrubbed = began.Add(-time.Second) },
	} {
		o := api.Overview{Health: api.HealthOK, Nodes: []api.NodeOverview{{Disk: api.DiskStatus{Size: diskBytes}}},
			Shards: []api.ShardOverview{{Served: true, InSync: true, Scrubbed: began}}}
		spoil(&o)
		if err := errors.Join(checkHealth(o), checkScrubs(o, began)); (err == nil) != (name == "") {
			t.Errorf("%q: got %v", name, err)
		}
	}
}

func TestPanicsAreFound(t *testing.T) {
	path := filepath.Join(t.TempDir(), "gateway.log")
	read := map[string]int64{}
	for text, alarms := range map[string]bool{
		"INFO started\n":                       false,
		"INFO started\nERROR handler panicked": true,
		"INFO started\nthe WAL is damaged\n":   true,
	} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := readLog(path, read); (err != nil) != alarms {
			t.Errorf("%q: got %v", text, err)
		}
	}

	if countSamples([]target.Sample{{Status: http.StatusInternalServerError}}, counts{}) == nil {
		t.Error("status 500 was accepted")
	}
}

func TestVerdict(t *testing.T) {
	did := counts{}
	for _, name := range required() {
		did[name] = 1
	}
	for cause, code := range map[error]int{errFinished: check.ExitPass, errWrong: check.ExitWrong,
		dev.ErrProcess: check.ExitWrong, dev.ErrInterrupted: check.ExitUsage} {
		if v := conclude(cause, did); v.Code != code {
			t.Errorf("%v: got %+v, want exit code %d", cause, v, code)
		}
	}

	did[didPurge] = 0
	if v := conclude(errFinished, did); v.Code != check.ExitWrong || !strings.Contains(v.Summary, didPurge) {
		t.Errorf("without a purge: got %+v", v)
	}
}

func TestEveryFourRoundsMakeEveryChange(t *testing.T) {
	for seed := range uint64(50) {
		var made []string
		for round := range len(changes) {
			made = append(made, chooseChange(seed, len(changes)+round))
		}

		missing := slices.ContainsFunc(changes, func(c string) bool { return !slices.Contains(made, c) })
		if missing || slices.Index(made, didDrain) < slices.Index(made, didAdd) {
			t.Errorf("seed %d: %q", seed, made)
		}
	}
}

// A fault that is not undone, or that wipes without saying so, would cause a false alarm.
func TestFaultsAreUndone(t *testing.T) {
	undone := map[string]bool{cluster.FaultLaunch: true, cluster.FaultResume: true, stepFree: true}
	for _, f := range faults {
		last := map[string]string{}
		wipes := false
		for _, s := range f.plan([]string{"a", "b", "c", "d"}, rand.New(rand.NewPCG(1, 2))) {
			last[s.Node] = s.Kind
			wipes = wipes || s.Kind == stepWipe
		}

		for node, kind := range last {
			if !undone[kind] {
				t.Errorf("%s ends with %s %s", f.name, kind, node)
			}
		}
		if wipes != f.wipes {
			t.Errorf("%s wipes: %t", f.name, wipes)
		}
	}
}
