package cli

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
	"syscall"
	"testing"

	"tandem/gateway/rest"
	"tandem/shard"
	"tandem/wire/api"
)

// serveErasures responds with pages of one erasure. The caller holds the mutex.
func (f *mockFeed) serveErasures(w http.ResponseWriter, r *http.Request) {
	if f.refusal != nil {
		f.refusal(w, r)
		return
	}

	if r.Method == http.MethodPost {
		http.Error(w, `{"code":"`+f.addProblem+`","detail":"refused"}`, api.CodeStatuses[f.addProblem])
		return
	}

	var after shard.Position
	_, _ = fmt.Sscanf(r.URL.Query().Get("after"), "%d.%d", &after.Epoch, &after.LSN)
	s, _ := strconv.Atoi(r.URL.Query().Get("shard"))

	page := api.ErasurePage{Incarnation: f.incarnation, Shards: f.shards}
	if i := slices.IndexFunc(f.erasures[s], func(e api.Erasure) bool { return e.LSN > after.LSN }); i >= 0 {
		page.Erasures, page.Next = f.erasures[s][i:i+1], fmt.Sprint("1.", f.erasures[s][i].LSN)
	}
	_ = json.NewEncoder(w).Encode(page)
}

// erase records the erasures of the users u<from> to u<to-1>, and returns the lines of their deletes.
func (f *mockFeed) erase(second, from, to int) string {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.erasures == nil {
		f.erasures = map[int][]api.Erasure{}
	}

	lines := f.users("delete", second, from, to, "")
	for i := from; i < to; i++ {
		f.lsn++
		id := fmt.Sprint("u", i)
		s, _ := shard.ShardOf(shard.Layout{Shards: f.shards}, id)
		f.erasures[s] = append(f.erasures[s], api.Erasure{Hash: shard.ErasureHash(id), Epoch: 1, LSN: f.lsn})
	}

	return lines
}

// refuseErasures makes the list of erasures fail with a response or, for the status 0, work again.
func (f *mockFeed) refuseErasures(status int, body string) {
	f.mutex.Lock()
	defer f.mutex.Unlock()

	f.refusal = nil
	if status != 0 {
		f.refusal = func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, status) }
	}
}

// withErasuresOf returns the URL of a gateway that has the users of a rig, and the erasures of a mock.
func (r *rig) withErasuresOf(f *mockFeed) string {
	gateway := rest.Routes(r.service)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path == api.ErasuresPath {
			f.handler.ServeHTTP(w, q)
		} else {
			gateway.ServeHTTP(w, q)
		}
	}))
	r.T.Cleanup(server.Close)

	return server.URL
}

func TestNoTimeOfABackupHasAnErasedUser(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	expectFormat := func(want int) {
		t.Helper()
		text, _ := os.ReadFile(filepath.Join(f.dir, "manifest.json"))
		if !strings.HasPrefix(string(text), fmt.Sprintf(`{"format":%d,`, want)) {
			t.Errorf("got %.20s, want format %d", text, want)
		}
	}

	f.backUp(f.users("copy", 0, 0, 30, "old") + caughtUp(10))
	expectFormat(1)
	f.backUp(f.users("update", 15, 0, 5, "changed") + f.erase(20, 0, 20) + f.users("create", 30, 0, 3, "new") +
		caughtUp(40))
	expectFormat(4)

	expectRun(t, 0, "has 10 users\n20 users left out as erased", "restore", f.dir, atSecond(16), "--dry-run")
	expectRestored(t, map[string]int{"old": 10}, f.dir, atSecond(10))
	expectRestored(t, map[string]int{"old": 10, "new": 3}, f.dir)

	// A recovered cluster has lost its erasures, and then erases an id for the second time.
	f.erasures = nil
	f.backUp(f.erase(50, 0, 1) + caughtUp(60))
	expectRestored(t, map[string]int{"old": 10}, f.dir, atSecond(10))
	expectRestored(t, map[string]int{"old": 10, "new": 2}, f.dir, atSecond(40))
}

func TestRestoreFromAnOlderBackupHeedsTheClustersErasures(t *testing.T) {
	t.Parallel()
	f, target := newMockFeed(t), newRig(t, ample, ample)
	gateway := target.withErasuresOf(f)
	restore := func(code int, says string, flags ...string) {
		t.Helper()
		expectRun(t, code, says, append([]string{"restore", f.dir, "--gateway", gateway}, flags...)...)
	}

	// The backup has missed both erasures. Its u0 was created after the first.
	f.erase(0, 0, 1)
	first := f.erasures
	f.erasures = nil
	f.backUp(f.users("copy", 0, 0, 30, "old") + caughtUp(10))
	f.erasures = first
	f.erase(20, 10, 30)

	f.refuseErasures(http.StatusNotFound, "a proxy knows no such path")
	restore(3, "erasures cannot be read")
	restore(2, "erasures cannot be read", "--overwrite")
	target.expectNames(t, map[string]int{})
	f.refuseErasures(0, "")

	restore(0, "2 users left out as erased", "--overwrite", "--id=u10,u11")
	restore(0, "20 users left out as erased")
	restore(0, `"erased":20`, "--resume", "-o", "json")
	restore(0, "0 users created, 0 changed and 0 deleted; 10 were", "--overwrite", "--prune")
	target.expectNames(t, map[string]int{"old": 10})

	// A newer user with an erased id is not overwritten.
	target.run(t, 0, "", "user", "create", "u10", "--name=new", "--email=e", "--group=1")
	restore(0, `only --prune deletes: 1 (u10)`, "--overwrite")
	target.expectNames(t, map[string]int{"old": 10, "new": 1})

	// The positions of another cluster cannot be compared.
	f.incarnation = "second"
	restore(0, "21 users left out as erased", "--overwrite", "--dry-run")
}

func TestBackupFailsWithoutTheErasures(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status int
		body   string
		code   int
	}{
		{http.StatusNotFound, `{"code":"path_not_found","detail":"no such path"}`, 2},
		{http.StatusForbidden, `{"code":"forbidden","detail":"the role is too low"}`, 1},
		{http.StatusNotFound, "a proxy", 2},
		{http.StatusForbidden, "a proxy", 1},
		{http.StatusInternalServerError, `{"code":"internal","detail":"a fault"}`, 2},
		{http.StatusOK, `{"incarnation":"second","shards":4}`, 1},
	} {
		f := newMockFeed(t)
		f.refuseErasures(c.status, c.body)
		f.scripts <- f.users("copy", 0, 0, 3, "old") + caughtUp(10)
		expectRun(t, c.code, "", "backup", f.dir, "--gateway", f.url)
		expectRun(t, 0, "has 3 users", "restore", f.dir, "--dry-run")
	}
}

func TestFollowingBackupCommitsErasuresWithTheirTime(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	process, out := startCommand(t, "unlimited", "backup", f.dir, "--gateway", f.url, "--follow", "--interval=1ms")
	commit := func(second int, lines string, erasures int) {
		t.Helper()
		f.scripts <- lines + caughtUp(second)
		f.scripts <- "" // a broken feed commits at once
		f.awaitCommit(second)
		if got := len(manifestIn(f.dir).Erased); got != erasures {
			t.Fatalf("at second %d, the backup has %d erasures, want %d", second, got, erasures)
		}
	}

	commit(10, f.users("copy", 0, 0, 9, "old"), 0)
	commit(20, f.erase(15, 0, 2), 2)
	f.refuseErasures(http.StatusInternalServerError, "a fault")
	commit(30, f.erase(25, 2, 4), 2)
	f.refuseErasures(0, "")
	commit(40, "", 4)

	_ = process.Process.Signal(syscall.SIGTERM)
	if err := process.Wait(); err != nil || !strings.Contains(out.String(), "warning: cannot read the cluster's erasures") {
		t.Errorf("got %v, want a warning and success:\n%s", err, out)
	}
}

func TestRestoreNeedsTheClusterToTakeItsErasures(t *testing.T) {
	t.Parallel()
	f, cluster, target := newMockFeed(t), newMockFeed(t), newRig(t, ample, ample)
	f.backUp(f.users("copy", 0, 0, 3, "old") + f.erase(5, 0, 1) + caughtUp(10))
	cluster.incarnation, cluster.addProblem = "second", api.CodeForbidden
	gateway := "--gateway=" + target.withErasuresOf(cluster)

	expectRun(t, 1, "must first take the backup's erasures", "restore", f.dir, gateway)
	expectRun(t, 1, "must first take the backup's erasures", "restore", f.dir, gateway, "--overwrite")
	expectRun(t, 0, "2 users would be created", "restore", f.dir, gateway, "--overwrite", "--dry-run")
	target.expectNames(t, map[string]int{})

	cluster.addProblem = api.CodeMethodNotAllowed // as in v0.11.0
	expectRun(t, 0, "warning: the cluster is not upgraded", "restore", f.dir, gateway)

	// A cluster that has the erasures needs no such token.
	cluster.addProblem, cluster.erasures = api.CodeForbidden, f.erasures
	for _, list := range cluster.erasures {
		list[0].Cluster = f.incarnation
	}
	expectRun(t, 0, "2 were as in the backup", "restore", f.dir, gateway, "--overwrite")
}
