package rest

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/slow"
	"tandem/wire"
)

// resolve resolves a reference against a base URL, as a client does (RFC 3986, section 5).
func resolve(t testing.TB, base, reference string) string {
	t.Helper()
	at, err := url.Parse(base)
	if err == nil {
		at, err = at.Parse(reference)
	}
	if err != nil {
		t.Fatalf("%q at %q: %v", reference, base, err)
	}
	return at.String()
}

// page fetches one page, and returns its ids and the relations in its Link header.
func (r *rig) page(path string) ([]string, map[string]string, gatewaytest.Result) {
	r.T.Helper()
	return r.parsePage(path, r.Must(200, "GET", path, ""))
}

// parsePage returns the same as page, given the response.
func (r *rig) parsePage(path string, got gatewaytest.Result) ([]string, map[string]string, gatewaytest.Result) {
	r.T.Helper()
	var users []struct{ ID string }
	if err := json.Unmarshal([]byte(got.Body), &users); err != nil {
		r.T.Fatalf("%v in %.200q", err, got.Body)
	}
	ids, links := []string{}, map[string]string{}
	for _, u := range users {
		ids = append(ids, u.ID)
	}
	for part := range strings.SplitSeq(got.Header.Get("Link"), ", ") {
		reference, rel, _ := strings.Cut(part, `>; rel="`)
		links[strings.TrimSuffix(rel, `"`)] = resolve(r.T, path, strings.TrimPrefix(reference, "<"))
	}
	return ids, links, got
}

// everyone returns all ids in the global order.
func (r *rig) everyone() []string {
	r.store.Mutex.Lock()
	defer r.store.Mutex.Unlock()
	all := []string{}
	for s := range r.service.Router.Layout.Shards {
		for _, u := range r.store.Ordered(s) {
			all = append(all, u.ID)
		}
	}
	return all
}

// TestEveryWalkVisitsEachUserOnce varies the page size and where nodes split their responses. A walk by cursor may end
// with one empty page.
func TestEveryWalkVisitsEachUserOnce(t *testing.T) {
	slow.Test(t, "it reads about 2,600 pages")
	t.Parallel()
	r := newRig(t, ample, ample/4)
	r.store.Fill(1200)
	want := r.everyone()
	for _, cut := range []int{1000, 7} {
		r.store.Mutex.Lock()
		r.store.MaxPage = cut
		r.store.Mutex.Unlock()
		for _, limit := range []int{1, 30, 100, 400, 1000} { // most of these divide 1,200 evenly
			if limit == 1 && cut == 7 {
				continue
			}
			for _, start := range []string{"after=", "offset=0"} {
				met, pages := []string{}, 0
				for path := fmt.Sprintf("/api/user?%s&limit=%d", start, limit); path != ""; pages++ {
					ids, links, got := r.page(path)
					if touched, _ := strconv.Atoi(got.Header.Get("Tandem-Nodes-Touched")); touched < 1 || touched > 2 ||
						got.Header.Get("X-Total-Count") != "1200" {
						t.Fatalf("%s: %v", path, got.Header)
					}
					met, path = append(met, ids...), links["next"]
				}
				if !slices.Equal(met, want) || pages > 1200/limit+1 {
					t.Errorf("%s, limit %d, pages cut at %d: met %d users on %d pages", start, limit, cut, len(met), pages)
				}
			}
		}
	}
}

func TestLinks(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)
	if ids, links, got := r.page("/api/user"); len(ids) != 0 || strings.TrimSpace(got.Body) != "[]" ||
		links["next"] != "" || links["prev"] != "" || links["last"] != "/api/user?offset=0&limit=100" {
		t.Errorf("nobody is there: %s %v", got.Body, links)
	}
	r.store.Fill(250)
	_, links, _ := r.page("/api/user?offset=130&limit=50")
	for rel, offset := range map[string]string{"first": "0", "prev": "80", "next": "180", "last": "200"} {
		if links[rel] != "/api/user?offset="+offset+"&limit=50" {
			t.Errorf("%s: %s", rel, links[rel])
		}
	}
	if ids, links, _ := r.page("/api/user"); len(ids) != 100 || links["prev"] != "" ||
		links["next"] != "/api/user?offset=100&limit=100" {
		t.Errorf("%d users, %v", len(ids), links)
	}
	for _, offset := range []string{"250", "9223372036854775807"} {
		if ids, links, got := r.page("/api/user/?offset=" + offset); len(ids) != 0 || links["next"] != "" ||
			strings.TrimSpace(got.Body) != "[]" {
			t.Errorf("past the end: %d users, %v", len(ids), links)
		}
	}
	_, links, _ = r.page("/api/user?after=&limit=50")
	if links["first"] != "/api/user?after=&limit=50" || links["prev"]+links["last"] != "" ||
		!strings.HasPrefix(links["next"], "/api/user?after=") {
		t.Errorf("a walk: %v", links)
	}
}

func TestWalkContinuesWithAnotherLimit(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)
	r.store.Fill(300)
	_, links, _ := r.page("/api/user?after=&limit=100")
	ids, _, _ := r.page(strings.Replace(links["next"], "limit=100", "limit=7", 1))
	if want := r.everyone()[100:107]; !slices.Equal(ids, want) {
		t.Errorf("the walk goes on with %v, expected %v", ids, want)
	}
}

// TestWalkContinuesAfterDeletedUser checks that a cursor marks a position, which outlives its user.
func TestWalkContinuesAfterDeletedUser(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)
	r.store.Fill(300)
	all := r.everyone()
	_, links, _ := r.page("/api/user?after=&limit=100")
	r.Must(204, "DELETE", "/api/user/"+all[3], "") // before the cursor, so a walk by offset would now skip a user
	ids, _, _ := r.page(links["next"])
	if !slices.Equal(ids, all[100:200]) {
		t.Errorf("the walk goes on at %.80v, expected %.80v", ids, all[100:200])
	}
}

// countAndListAll checks that a count and a list find every user, and returns how many nodes the count has touched.
func (r *rig) countAndListAll() (touched int) {
	r.T.Helper()
	const path = "/api/user?limit=1000"
	got := r.mustTogether(200, "GET /api/user/count", "GET "+path)
	count, list := got[0], got[1]

	want := r.everyone()
	if count.Body != fmt.Sprintf("{\"count\":%d}\n", len(want)) {
		r.T.Errorf("got %s, want a count of %d", count.Body, len(want))
	}
	if ids, _, _ := r.parsePage(path, list); !slices.Equal(ids, want) {
		r.T.Errorf("got %d users, want %d", len(ids), len(want))
	}
	touched, _ = strconv.Atoi(count.Header.Get("Tandem-Nodes-Touched"))
	return touched
}

// TestOneNodeDown checks that count and list find every user on the two remaining nodes. An unresponsive node costs a
// third of the deadline, and the others then get a third of the rest.
func TestOneNodeDown(t *testing.T) {
	t.Parallel()
	var cases sync.WaitGroup
	defer cases.Wait()
	for i := range 3 {
		for how, deadline := range map[string]time.Duration{"gone": generous, "refuses": generous, "silent": ample} {
			runBeside(t, &cases, fmt.Sprintf("db-%d %s", i, how), func(t *testing.T) {
				r := newRig(t, deadline, 50*time.Millisecond)
				r.store.Fill(200)
				switch how {
				case "gone":
					r.nodes[i].Stop()
					r.await(i, false)
				case "silent":
					r.nodes[i].SetHook(staySilent)
				case "refuses":
					r.nodes[i].SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
						return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Unavailable, Text: "not now"}
					})
				}

				if touched := r.countAndListAll(); touched != 1 && touched != 2 {
					t.Errorf("%d nodes touched", touched)
				}
			})
		}
	}
}

// TestTwoNodesDown leaves some shards without a replica. Unless a node returns in time, the response arrives at the
// deadline and names a missing node.
func TestTwoNodesDown(t *testing.T) {
	t.Parallel()
	withEnoughTime(t, func(deadline time.Duration) error {
		r := newRig(t, deadline, 50*time.Millisecond)
		for _, i := range []int{0, 1} {
			r.nodes[i].Stop()
			r.await(i, false)
		}
		requests := []string{"GET /api/user/count", "GET /api/user"}
		for i, got := range r.mustTogether(503, requests...) {
			if !strings.Contains(got.Body, "db-0") && !strings.Contains(got.Body, "db-1") {
				return fmt.Errorf("%s names no missing node: %s", requests[i], got.Body)
			}
		}
		return nil
	})
}

func TestTransientFailureOfAllNodes(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, 50*time.Millisecond)
	r.store.Fill(20)
	for _, n := range r.nodes {
		var asked atomic.Int64 // atomic, because each connection calls the hook from its own goroutine
		n.SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
			if asked.Add(1) <= 2 {
				return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Unavailable, Text: "not yet"}
			}
			return fake.Respond, nil
		})
	}
	if got := r.Must(200, "GET", "/api/user/count", ""); got.Body != "{\"count\":20}\n" {
		t.Errorf("%s", got.Body)
	}
}

// TestASlowListKeepsTheDeadline has a node send many pages, each within the attempt timeout. The request must still end
// at its deadline.
func TestASlowListKeepsTheDeadline(t *testing.T) {
	t.Parallel()
	withEnoughTime(t, func(deadline time.Duration) error {
		r := newRig(t, deadline, ample)
		r.store.Fill(1000)
		r.store.MaxPage, r.store.Pause = 1, deadline/50 // about 40 users per shard, sent one at a time
		return mentions(r.Must(503, "GET", "/api/user?limit=1000", ""), "no response within the deadline: db-")
	})
}
