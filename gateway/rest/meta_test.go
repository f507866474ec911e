package rest

import (
	"strings"
	"testing"

	"tandem/gateway/gatewaytest"
	"tandem/shard"
	"tandem/wire/api"
)

// metaOf returns the meta of a user, after checking that its ETag is the header's.
func (r *rig) metaOf(id string) api.Meta {
	r.T.Helper()
	got := r.Must(200, "GET", "/api/user/"+id+"?include=meta", "")
	meta := decodeAs[api.User](r.T, got.Body).Meta
	if meta.ETag != got.Header.Get("Etag") {
		r.T.Errorf("got %+v with the header %s", meta, got.Header.Get("Etag"))
	}
	return meta
}

func TestEveryCallThatReturnsUsersIncludesMeta(t *testing.T) {
	t.Parallel()
	r := newIndexedRig(t)

	for _, c := range []struct {
		status             int
		method, path, body string
	}{
		{201, "POST", "?", put("a")},
		{200, "PUT", "?", put("a")},
		{200, "PATCH", "/a?", "{}"},
		{200, "GET", "/a?", ""},
		{200, "GET", "?", ""},
		{200, "GET", "?after=&", ""},
		{200, "GET", "?id=a&id=missing&", ""},
		{200, "GET", "?email=e&", ""},
		{200, "GET", "?group=1&", ""},
	} {
		path := "/api/user" + c.path
		for _, query := range []string{"include=", "include=all", "include=META", "include=meta&include=meta"} {
			fields := gatewaytest.CheckProblem(t, r.Must(400, c.method, path+query, c.body))
			if len(fields) != 1 || fields[0] != "include" {
				t.Errorf("%s %s: got the fields %q", c.method, path+query, fields)
			}
		}

		body := r.Must(c.status, c.method, path+"include=meta", c.body).Body
		got := decodeAs[api.User](t, strings.Trim(body, "[]\n")).Meta
		if want := r.metaOf("a"); got != want || got.Created == "" || got.Updated == "" {
			t.Errorf("%s %s: got %+v, want %+v with both times", c.method, path, got, want)
		}
		if c.method == "GET" && strings.Contains(r.Must(200, "GET", path, "").Body, "meta") {
			t.Errorf("%s has meta without being asked", path)
		}
	}

	r.Must(200, "GET", "/api/user/count?include=meta", "")
}

func TestKnownTimesAreShownInMilliseconds(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.store.Put(shard.Record{ID: "both", Created: 1769851800000, Updated: 1769851800050},
		shard.Record{ID: "updated", Updated: 1769851800007}, shard.Record{ID: "neither"})
	r.store.Fill(0) // makes the feed copy the users

	inFeed := map[string]api.Meta{}
	for _, line := range r.readFeed("") {
		inFeed[line.User.ID] = line.Meta
	}

	for id, want := range map[string]string{"both": `","created":"2026-01-31T09:30:00.000Z","updated":"2026-01-31T09:30:00.050Z"}}`,
		"updated": `\"","updated":"2026-01-31T09:30:00.007Z"}}`, "neither": `\""}}`} {
		if got := r.Must(200, "GET", "/api/user/"+id+"?include=meta", "").Body; !strings.HasSuffix(got, want+"\n") {
			t.Errorf("got %s, want it to end with %s", got, want)
		}
		if inFeed[id] != r.metaOf(id) {
			t.Errorf("the feed has %+v, want %+v", inFeed[id], r.metaOf(id))
		}
	}
}

func TestLinksKeepInclude(t *testing.T) {
	t.Parallel()
	r := newIndexedRig(t)
	r.store.Put(shard.Record{ID: "a"}, shard.Record{ID: "b"}, shard.Record{ID: "c"})

	for _, query := range []string{"offset=1", "after=", "group=0&after="} {
		_, links, _ := r.page("/api/user?include=meta&limit=1&" + query)
		if links["next"] == "" {
			t.Errorf("%s: got the links %v, want a next one", query, links)
		}
		for rel, link := range links {
			if _, _, got := r.page(link); !strings.Contains(got.Body, `"meta":{"etag"`) {
				t.Errorf("%s: the link %s to %s returns %s", query, rel, link, got.Body)
			}
		}
	}
}

func TestMetaInABodyIsIgnored(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	const old = "2001-01-01T00:00:00.000Z"
	user := withAttributes("a", `{"k":1},"meta":{"etag":"\"9-9\"","created":"`+old+`","updated":"`+old+`"}`)

	r.Must(201, "POST", "/api/user", user)
	created := r.metaOf("a").Created
	r.Must(200, "PUT", "/api/user", user)
	r.Must(200, "PATCH", "/api/user/a", r.Must(200, "GET", "/api/user/a?include=meta", "").Body)
	r.mustLine(200, lineOf("update", user))
	r.mustLine(200, lineOf("replace", user))

	r.mustHave("a", `{"k":1}`)
	if got := r.metaOf("a"); got.Created != created || created <= old || got.Updated <= old {
		t.Errorf("got %+v, want the cluster's times", got)
	}
}
