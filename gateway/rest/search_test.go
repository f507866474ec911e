package rest

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/wire"
)

// fillForSearch creates 300 users, and returns the ids of the 30 admins named José in list order. A node examines five
// users for each frame.
func (r *rig) fillForSearch() []string {
	var lines []string
	for i := range 300 {
		name, role := "Ada", "admin"
		if i%5 == 0 {
			name = "José A+B"
		}
		if i%2 == 0 {
			role = "guest"
		}
		lines = append(lines, lineOf("create",
			fmt.Sprintf(`{"id":"u%d","name":%q,"email":"","group":7,"attributes":{"a&b":%q}}`, i, name, role)))
	}
	r.mustBatch(201, lines...)

	r.store.Mutex.Lock()
	r.store.MaxPage = 5
	r.store.Mutex.Unlock()

	return slices.DeleteFunc(r.everyone(), func(id string) bool { return !strings.HasSuffix(id, "5") })
}

const adminsNamedJose = "/api/user?q=jose%20a+b&attributes.a%26b=admin&group=7&created_after=2000-01-01&include=meta"

// searchAll follows a search to its end.
func (r *rig) searchAll(path string) (found []string, pages int) {
	r.T.Helper()
	for ; path != ""; pages++ {
		ids, links, got := r.page(path)
		if got.Header.Get("X-Total-Count") != "" || len(ids) > 0 && !strings.Contains(got.Body, `"meta":{"etag"`) {
			r.T.Fatalf("%s: got %v %.200s, want meta and no total", path, got.Header, got.Body)
		}
		found, path = append(found, ids...), links["next"]
	}
	return found, pages
}

func TestSearchFindsEachUserOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)
	if found, pages := r.searchAll(adminsNamedJose); len(found) != 0 || pages != 1 {
		t.Errorf("empty cluster: got %v on %d pages", found, pages)
	}

	want := r.fillForSearch()
	for _, limit := range []int{1, 7, 30, 1000} {
		found, pages := r.searchAll(fmt.Sprint(adminsNamedJose, "&limit=", limit))
		if !slices.Equal(found, want) || pages < len(want)/limit {
			t.Errorf("limit %d: got %v on %d pages, want %v", limit, found, pages, want)
		}
	}
	for _, filter := range []string{"email=x", "created_before=2000-01-01", "updated_after=9999-01-01T00:00:00+01:00",
		"created_before=1970-01-01"} {
		if found, _ := r.searchAll(adminsNamedJose + "&" + filter); len(found) != 0 {
			t.Errorf("%s: got %v, want nobody", filter, found)
		}
	}
}

// A node fails in the middle of a shard, although it still counts.
func TestSearchContinuesAtTheOtherReplica(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)
	want := r.fillForSearch()

	for failing, node := range r.nodes {
		var frames atomic.Int64
		node.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Kind == wire.Search && frames.Add(1) > 1 {
				return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Disk, Text: "read error"}
			}
			return fake.Respond, nil
		})
		if found, _ := r.searchAll(adminsNamedJose); !slices.Equal(found, want) {
			t.Errorf("node %d failing: got %v, want %v", failing, found, want)
		}
		node.SetHook(nil)
	}
}

func TestSearchFailsRatherThanSkipAShard(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)
	r.fillForSearch()
	for _, node := range r.nodes {
		node.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Kind == wire.Search && m.Shard == 9 {
				return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Stuck, Text: "shard 9 is corrupt"}
			}
			return fake.Respond, nil
		})
	}

	_, links, _ := r.page("/api/user?q=nobody")
	if got := r.Must(503, "GET", links["next"], ""); !strings.Contains(got.Body, "shard 9 is corrupt") {
		t.Errorf("got %s, want the cause", got.Body)
	}
}

func TestInvalidSearches(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)

	many := ""
	for i := range 9 {
		many += fmt.Sprintf("&attributes.k%d=secret", i)
	}
	for path, want := range map[string]string{
		"/api/user?q=secret&offset=0":                     "cannot begin at an offset",
		"/api/user/count?id=a":                            "unknown parameter",
		"/api/user/count?filter=group=secret":             `"position":7`,
		"/api/user?order_by=name,secret":                  "expected one field",
		"/api/user?attributes.plan!=secret":               "only equality",
		"/api/user?attributes.plan%3Esecret":              "only equality",
		"/api/user?q=%CC%81":                              "expected a text",
		"/api/user?id=a&q=secret":                         "mutually exclusive",
		"/api/user?q=":                                    "expected a text",
		"/api/user?q=secret%ff":                           "expected UTF-8",
		"/api/user?q=" + strings.Repeat("secret", 43):     "at most 256 bytes",
		"/api/user?q=secret&q=b":                          "repeated parameter",
		"/api/user?attributes.a[]=secret&attributes.a[]=": "repeated parameter",
		"/api/user?created_after=secret":                  "RFC 3339",
		"/api/user?limit=1" + many:                        "at most 8 filters",
		"/api/user/a?q=secret":                            "unknown parameter",
	} {
		if got := r.Must(400, "GET", path, ""); !strings.Contains(got.Body, want) || strings.Contains(got.Body, "secret") {
			t.Errorf("%.60s: got %s, want %q and no value", path, got.Body, want)
		}
	}
}
