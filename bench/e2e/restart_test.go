package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"tandem/bench/load"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/cli/dev"
)

// manyUsers is the number of users that the pagination tests list.
const manyUsers = 10_000

// pageOf lists one page and returns its users' ids.
func (c *testCluster) pageOf(path string) ([]string, reply) {
	c.t.Helper()
	got := c.eventually(http.StatusOK, "GET", path, "")
	var users []workload.User
	if err := json.Unmarshal([]byte(got.body), &users); err != nil {
		c.t.Fatalf("decode the page: %v; body %.200q", err, got.body)
	}
	ids := make([]string, len(users))
	for i := range users {
		ids[i] = users[i].ID
	}
	return ids, got
}

// links reads the Link header: relation → path.
func links(r reply) map[string]string {
	found := map[string]string{}
	for _, part := range strings.Split(strings.Join(r.header.Values("Link"), ","), ",") {
		reference, relation, ok := strings.Cut(strings.TrimSpace(part), ">;")
		if at, err := r.url.Parse(strings.TrimPrefix(reference, "<")); ok && err == nil {
			found[strings.Trim(strings.TrimPrefix(strings.TrimSpace(relation), "rel="), `"`)] = at.RequestURI()
		}
	}
	return found
}

// walkByOffset lists all users in pages of size limit, and returns their ids in order.
func (c *testCluster) walkByOffset(limit int) []string {
	c.t.Helper()
	all := []string{}
	for {
		ids, got := c.pageOf(fmt.Sprintf("/api/user?offset=%d&limit=%d", len(all), limit))
		all = append(all, ids...)
		if total := got.header.Get("X-Total-Count"); len(ids) > 0 && len(ids) < limit && total != strconv.Itoa(len(all)) {
			c.t.Errorf("last page: got X-Total-Count %s, want %d", total, len(all))
		}
		if len(ids) < limit {
			return all
		}
	}
}

// walkByCursor lists all users with cursor pagination, following the next links.
func (c *testCluster) walkByCursor(limit int) []string {
	c.t.Helper()
	all := []string{}
	for path := fmt.Sprintf("/api/user?after=&limit=%d", limit); path != ""; {
		ids, got := c.pageOf(path)
		all = append(all, ids...)
		path = links(got)["next"]
		if path != "" && (!strings.Contains(path, "after=") || len(ids) == 0) {
			c.t.Fatalf("got the next link %q after a page of %d users, want a cursor link after a non-empty page",
				path, len(ids))
		}
	}
	return all
}

func TestTenThousandUsersAreListedOnce(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	succeed(t, load.Fill(t.Context(), target.Service{URL: "http://" + c.plan.HTTP}, load.FillSettings{Seed: 1, Count: manyUsers}))
	want := map[string]bool{}
	for i := range uint64(manyUsers) {
		want[workload.MakeUser(1, i).ID] = true
	}
	byOffset := c.walkByOffset(1000)
	c.checkWalk(t, "offset", byOffset, want)
	if odd := c.walkByOffset(777); !slices.Equal(odd, byOffset) {
		t.Error("the order of the list depends on the page size")
	}
	byCursor := c.walkByCursor(900)
	c.checkWalk(t, "cursor", byCursor, want)
	if !slices.Equal(byCursor, byOffset) {
		t.Error("the orders by cursor and by offset differ")
	}
	t.Run("edges", c.listEdges)
	t.Run("restart of all nodes", func(t *testing.T) {
		dev.StopProcesses(c.processes, dev.StopGrace)
		again, err := dev.Start(t.Context(), c.plan)
		c.processes = again
		succeed(t, err)
		if !slices.Equal(c.walkByOffset(1000), byOffset) || c.count() != manyUsers {
			t.Errorf("after a restart, the list or the count (%d) differs", c.count())
		}
		for i := range uint64(50) {
			u := workload.MakeUser(1, i*97)
			if got := c.must(200, "GET", "/api/user/"+u.ID, "").user(t); got != u {
				t.Errorf("got %+v, want %+v", got, u)
			}
		}
		c.must(201, "POST", "/api/user/", ada)
	})
}

// checkWalk checks that a listing returned each user exactly once.
func (c *testCluster) checkWalk(t *testing.T, how string, ids []string, want map[string]bool) {
	t.Helper()
	met := map[string]int{}
	for _, id := range ids {
		met[id]++
	}
	twice := 0
	for _, n := range met {
		if n > 1 {
			twice++
		}
	}
	if twice > 0 || len(ids) != len(want) || !maps.EqualFunc(met, want, func(int, bool) bool { return true }) {
		t.Errorf("listing by %s: got %d users, %d of them more than once; want %d, each once", how, len(ids), twice,
			len(want))
	}
}

// listEdges tests the edge cases of LIST and its links.
func (c *testCluster) listEdges(t *testing.T) {
	if ids, got := c.pageOf("/api/user"); len(ids) != 100 || got.header.Get("X-Total-Count") != strconv.Itoa(manyUsers) {
		t.Errorf("without parameters: got %d users and X-Total-Count %s, want 100 and the total",
			len(ids), got.header.Get("X-Total-Count"))
	}
	if ids, got := c.pageOf(fmt.Sprintf("/api/user/?offset=%d", manyUsers)); len(ids) != 0 ||
		strings.TrimSpace(got.body) != "[]" {
		t.Errorf("past the end: got %s, want an empty array", got.body)
	}
	_, middle := c.pageOf("/api/user?offset=500&limit=100")
	for relation, offset := range map[string]string{"first": "offset=0", "prev": "offset=400", "next": "offset=600",
		"last": "offset=9900"} {
		if path := links(middle)[relation]; !strings.Contains(path+"&", offset+"&") {
			t.Errorf("link %s: got %q, want %s", relation, path, offset)
		}
	}
	for _, query := range []string{"limit=0", "limit=1001", "limit=x", "offset=-1", "offset=x", "after=%25%25",
		"after=nonsense", "offset=1&after="} {
		got, err := c.ask("GET", "/api/user?"+query, "")
		if err != nil || (got.status != 400 && got.status != 422) {
			t.Errorf("%s: got error %v and status %d, want 400 or 422", query, err, got.status)
			continue
		}
		checkProblem(t, got)
	}
}
