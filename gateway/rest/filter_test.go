package rest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/api"
)

var filteredPaths = []string{"/api/user", "/api/user/count"}

func newIndexedRig(t *testing.T) *rig {
	r := newRig(t, ample, ample/2)
	r.store.AddIndexes(shard.EmailIndex, shard.GroupIndex)
	return r
}

// sent returns the number of frames of a kind that the nodes have received.
func (r *rig) sent(kind wire.Kind) (n int) {
	for _, node := range r.nodes {
		n += len(slices.DeleteFunc(node.Requests(), func(m *wire.Message) bool { return m.Kind != kind }))
	}
	return n
}

// rejectWith returns a hook that rejects the frames of the given kinds.
func rejectWith(code wire.Code, text string, kinds ...wire.Kind) fake.Hook {
	return func(m *wire.Message) (fake.Action, *wire.Message) {
		if slices.Contains(kinds, m.Kind) {
			return fake.Reject, &wire.Message{Kind: wire.Error, Code: code, Text: text}
		}
		return fake.Respond, nil
	}
}

func TestFiltersAsPeopleTypeThem(t *testing.T) {
	t.Parallel()
	r, longest := newIndexedRig(t), strings.Repeat("é", api.MaxFilterEmailBytes/2)
	r.store.Put(shard.Record{ID: "plus", Email: "Ada+news@example.org", Group: 7},
		shard.Record{ID: "space", Email: "ada news@example.org", Group: -1 << 63}, shard.Record{ID: "long", Email: longest})

	for query, want := range map[string]string{
		"email=ada+news@example.org": "plus", "email=ADA%2Bnews%40example.org": "plus",
		"email=ada%20news@example.org": "space", "email=ada@example.org": "", "email=" + url.QueryEscape(longest): "long",
		"group=7": "plus", "group=-9223372036854775808": "space", "group=0": "long", "group=8": "",
		"group=7&email=ada+news@example.org": "plus", "group=0&email=ada+news@example.org": "",
	} {
		ids, _, got := r.page("/api/user?" + query)
		total := strconv.Itoa(len(ids))
		if strings.Join(ids, " ") != want || got.Header.Get("X-Total-Count") != total {
			t.Errorf("%.50s: got %q and %v, want %q", query, ids, got.Header, want)
		}
		if count := r.Must(200, "GET", "/api/user/count?"+query, "").Body; count != `{"count":`+total+"}\n" {
			t.Errorf("%.50s: got %s, want %s", query, count, total)
		}
	}
}

// TestLinksKeepTheFilter follows the Link headers of a search for an email that contains every character with a special
// meaning in a query or a Link header.
func TestLinksKeepTheFilter(t *testing.T) {
	t.Parallel()
	const email = "a+b c&d=e#f%g;h>, <\"é\r\n@example.org"
	r := newIndexedRig(t)
	for i := range 200 {
		r.store.Put(shard.Record{ID: strconv.Itoa(i), Email: []string{email, "other"}[i%2], Group: int64(i % 3)})
	}
	r.store.MaxPage = 2

	byEmail := api.EncodeQuery(url.Values{"email": {email}})
	for filter, every := range map[string]int{byEmail: 2, "group=0": 3, byEmail + "&group=0": 6} {
		want := slices.DeleteFunc(r.everyone(), func(id string) bool {
			i, _ := strconv.Atoi(id)
			return i%every != 0
		})

		for _, start := range []string{"after=", "offset=0"} {
			var met []string
			for path := "/api/user?limit=7&" + start + "&" + filter; path != ""; {
				ids, links, got := r.page(path)
				for rel, link := range links {
					if !strings.Contains(link, "?"+filter+"&") {
						t.Fatalf("%s: the link %s is %s", path, rel, link)
					}
				}
				if got.Header.Get("X-Total-Count") != strconv.Itoa(len(want)) || got.Header.Get("Tandem-Nodes-Touched") != "2" {
					t.Fatalf("%s: %v", path, got.Header)
				}
				met, path = append(met, ids...), links["next"]
			}
			if !slices.Equal(met, want) {
				t.Errorf("%s from %s: got %v, want %v", filter, start, met, want)
			}
		}
	}
}

func TestInvalidFilters(t *testing.T) {
	t.Parallel()
	r := newIndexedRig(t)
	for query, want := range map[string]string{
		"email=": "email", "email": "email", "email=%ff": "email", "email=a&email=a": "email",
		"email=" + strings.Repeat("a", api.MaxFilterEmailBytes+1): "email",
		"group=": "group", "group=x": "group", "group=1.0": "group", "group=0x10": "group", "group=1&group=2": "group",
		"group=9223372036854775808": "group", "email=&group=": "email group",
	} {
		for _, path := range filteredPaths {
			if got := gatewaytest.CheckProblem(t, r.Must(400, "GET", path+"?"+query, "")); strings.Join(got, " ") != want {
				t.Errorf("%s?%.50s: got %q, want %q", path, query, got, want)
			}
		}
	}

	// Routes that cannot filter must reject a filter instead of ignoring it.
	for _, path := range []string{"/api/user?id=a&", "/api/user/a?", "/api/user/changes?"} {
		got := gatewaytest.CheckProblem(t, r.Must(400, "GET", path+"email=a&group=1", ""))
		if !slices.Equal(got, []string{"email", "group"}) {
			t.Errorf("%s: got %q", path, got)
		}
	}
}

func TestAMissingIndexNamesItsCommand(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	queries := map[string]string{"email=a": "email", "group=1": "group", "email=a&group=1": "email"}
	for _, path := range filteredPaths {
		for query, index := range queries {
			if got := r.Must(400, "GET", path+"?"+query, "").Body; !strings.Contains(got, "tandem index create "+index) {
				t.Errorf("%s?%s: %s", path, query, got)
			}
		}
	}
	if n := r.sent(wire.CountBy); n > 2*len(filteredPaths)*len(queries) {
		t.Errorf("%d counts were sent, so some were retried", n)
	}

	// The index is dropped between the count and the page.
	r.store.AddIndexes(shard.GroupIndex)
	r.store.Fill(2)
	for _, n := range r.nodes {
		n.SetHook(rejectWith(wire.NoIndex, "dropped", wire.ListBy))
	}
	r.Must(400, "GET", "/api/user?group=1", "")
}

func TestABackfillIsAvoidedOrReported(t *testing.T) {
	t.Parallel()
	const progress = "the email index is still being built (40% of shard 3)"
	r := newIndexedRig(t)
	r.store.Fill(100)

	for _, kind := range []wire.Kind{wire.CountBy, wire.ListBy} {
		for _, n := range r.nodes {
			n.SetHook(rejectWith(wire.Backfilling, progress, kind))
			if ids, _, _ := r.page("/api/user?email=e"); !slices.Equal(ids, r.everyone()) {
				t.Errorf("%s rejects kind %d: got %d users", n.Name, kind, len(ids))
			}
			n.SetHook(nil)
		}
	}

	for _, n := range r.nodes {
		n.SetHook(rejectWith(wire.Backfilling, progress, wire.CountBy))
	}
	for _, path := range filteredPaths {
		if got := r.Must(503, "GET", path+"?email=e", "").Body; !strings.Contains(got, progress) ||
			!hasCode(got, "index_building") || strings.Contains(got, "deadline") {
			t.Errorf("%s: %s", path, got)
		}
	}
}

func TestTooCommonAnEmail(t *testing.T) {
	t.Parallel()
	r := newIndexedRig(t)
	for i, n := 0, 0; n <= shard.MaxEmailMatches; i++ {
		if s, _ := shard.ShardOf(r.store.Layout, strconv.Itoa(i)); s == 5 {
			r.store.Put(shard.Record{ID: strconv.Itoa(i), Email: "e"})
			n++
		}
	}

	for _, path := range filteredPaths {
		if got := r.Must(422, "GET", path+"?email=e", "").Body; !strings.Contains(got, "more than 1000 in one shard") {
			t.Errorf("%s: %s", path, got)
		}
	}
}

// TestALookupDoesNotWaitForLists checks that a search by email is served while lists have exhausted --lists, their
// admission queue and the response buffers.
func TestALookupDoesNotWaitForLists(t *testing.T) {
	t.Parallel()
	r := newIndexedRig(t)
	r.store.Fill(100)
	r.store.Put(shard.Record{ID: "ada", Email: "ada@example.org"})

	service := *r.service
	service.slots[router.CostPage] = make(chan struct{})
	service.smallBuffers, service.longBuffers = nil, nil
	r.occupy(admit.List, 0)
	direct := gatewaytest.Client{T: t, Handler: Routes(&service)}

	if got := direct.Must(200, "GET", "/api/user?email=ada@example.org", "").Body; !strings.Contains(got, `"ada"`) {
		t.Errorf("got %s", got)
	}
	direct.Must(200, "GET", "/api/user?email=nobody&after="+api.EncodeCursor("ada"), "")
	if n := r.sent(wire.ListBy); n != 1 {
		t.Errorf("%d pages were requested, want only that of the shard with a match", n)
	}

	// A search with many matches takes as much memory as any page, so it must wait for a list slot.
	service.smallBuffers, service.longBuffers = r.service.smallBuffers, r.service.longBuffers
	taken := make(chan struct{}, 1)
	go func() {
		taken <- <-service.slots[router.CostPage]
		service.slots[router.CostPage] <- struct{}{}
	}()
	direct.Must(200, "GET", "/api/user?email=e", "")
	if len(taken) == 0 {
		t.Error("a lookup with 100 matches took no slot")
	}
}

func TestEmailsStayOutOfLogsAndMetrics(t *testing.T) {
	t.Parallel()
	r := newIndexedRig(t)
	request := func(query string) *http.Request { return httptest.NewRequest("GET", "/api/user?"+query, nil) }

	lines := logOf(t, r, 0, request("email=secret"), request("email=secret%ff"), request("email=secret%"), request("secret"))
	for _, n := range r.nodes {
		n.SetHook(rejectWith(wire.Backfilling, "not ready", wire.CountBy))
	}
	lines = append(lines, logOf(t, r, 0, request("email=secret"))...)

	if len(lines) != 5 || strings.Contains(fmt.Sprint(lines), "secret") {
		t.Errorf("got %v", lines)
	}
	if strings.Contains(r.Must(200, "GET", "/metrics", "").Body, "secret") {
		t.Error("a metric has the email")
	}
}
