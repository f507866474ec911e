package rest

import (
	"fmt"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest"
	"tandem/shard"
	"tandem/wire/api"
)

// TestPreconditions checks the table in docs/rest.md, for an existing and a missing user. Headers are pairs of name and
// value.
func TestPreconditions(t *testing.T) {
	t.Parallel()
	const m, n = "If-Match", "If-None-Match"
	r, number := newRig(t, ample, ample/2), 0
	for _, k := range []struct {
		headers                                    []string
		get, put, post, drop                       int // for the existing user
		missGet, missPut, missPost, missDrop, list int // for a missing user, and for list and count
	}{
		{nil, 200, 200, 409, 204, 404, 404, 201, 404, 200},
		{[]string{m, `*`}, 200, 200, 409, 204, 412, 412, 412, 412, 200},
		{[]string{m, `TAG`}, 200, 200, 409, 204, 412, 412, 412, 412, 412},
		{[]string{m, `"9-9", TAG`}, 200, 200, 409, 204, 412, 412, 412, 412, 412},
		{[]string{m, `"9-9"`, m, `TAG`}, 200, 200, 409, 204, 412, 412, 412, 412, 412},
		{[]string{m, `W/TAG`}, 412, 412, 412, 412, 412, 412, 412, 412, 412},
		{[]string{m, `"9-9"`}, 412, 412, 412, 412, 412, 412, 412, 412, 412},
		{[]string{m, `"foreign"`}, 412, 412, 412, 412, 412, 412, 412, 412, 412},
		{[]string{m, `"0-0"`}, 412, 412, 412, 412, 412, 412, 412, 412, 412},
		{[]string{n, `*`}, 304, 412, 412, 412, 404, 404, 201, 404, 304},
		{[]string{n, `TAG`}, 304, 412, 412, 412, 404, 404, 201, 404, 200},
		{[]string{n, `W/TAG`}, 304, 412, 412, 412, 404, 404, 201, 404, 200},
		{[]string{n, `"9-9"`, n, `"a,b", TAG`}, 304, 412, 412, 412, 404, 404, 201, 404, 200},
		{[]string{n, `"9-9"`}, 200, 200, 409, 204, 404, 404, 201, 404, 200},
		{[]string{n, `"0-0"`}, 200, 200, 409, 204, 404, 404, 201, 404, 200},
		{[]string{m, `TAG`, n, `TAG`}, 304, 412, 412, 412, 412, 412, 412, 412, 412},
		{[]string{m, `TAG`, n, `"9-9"`}, 200, 200, 409, 204, 412, 412, 412, 412, 412},
		{[]string{m, `"9-9"`, n, `TAG`}, 412, 412, 412, 412, 412, 412, 412, 412, 412}, // RFC 9110, 13.2.2
		{[]string{m, `*`, n, `*`}, 304, 412, 412, 412, 412, 412, 412, 412, 304},
		{[]string{m, `x`}, 400, 400, 400, 400, 400, 400, 400, 400, 400},
		{[]string{n, `"1-1`}, 400, 400, 400, 400, 400, 400, 400, 400, 400},
		{[]string{m, ``}, 400, 400, 400, 400, 400, 400, 400, 400, 400},
		{[]string{"If-Modified-Since", `Sat, 29 Oct 2039 19:43:31 GMT`}, 200, 200, 409, 204, 404, 404, 201, 404, 200},
		{[]string{"If-Unmodified-Since", `Sat, 29 Oct 1994 19:43:31 GMT`}, 200, 200, 409, 204, 404, 404, 201, 404, 200},
		{[]string{"Range", `bytes=0-1`, "If-Range", `TAG`}, 200, 200, 409, 204, 404, 404, 201, 404, 200},
	} {
		tag := ""
		headers := func() []string {
			h := []string{}
			for _, text := range k.headers {
				h = append(h, strings.ReplaceAll(text, "TAG", tag))
			}
			return h
		}
		for _, method := range []string{"GET", "HEAD", "PUT", "POST", "DELETE"} {
			number++
			id := fmt.Sprint("user", number)
			body := func(id string) string { return fmt.Sprintf(`{"id":%q,"name":"n","email":"e","group":1}`, id) }
			tag = r.Must(201, "POST", "/api/user/", body(id)).Header.Get("ETag")
			path := map[string]string{"PUT": "/api/user/", "POST": "/api/user"}[method]
			there, missing := path, path
			if path == "" {
				there, missing = "/api/user/"+id, "/api/user/nobody"+id
			}
			want := map[string][2]int{"GET": {k.get, k.missGet}, "HEAD": {k.get, k.missGet}, "PUT": {k.put, k.missPut},
				"POST": {k.post, k.missPost}, "DELETE": {k.drop, k.missDrop}}[method]
			t.Logf("%s %q", method, headers())
			got := r.Must(want[0], method, there, body(id), headers()...)
			if got.Status == 412 || got.Status == 304 {
				if got.Header.Get("ETag") != tag || got.Status == 304 && got.Body != "" {
					t.Errorf("%s: %v %s", method, got.Header, got.Body)
				}
				if again := r.Must(200, "GET", "/api/user/"+id, ""); again.Header.Get("ETag") != tag {
					t.Errorf("%s was refused, and done", method)
				}
			}
			if got := r.Must(want[1], method, missing, body("nobody"+id), headers()...); got.Status == 412 &&
				got.Header.Get("ETag") != "" {
				t.Errorf("%s of nobody: %v", method, got.Header)
			}
			if want[1] == 412 {
				r.Must(404, "GET", "/api/user/nobody"+id, "")
			}
		}
		for _, path := range []string{"/api/user", "/api/user/count", "/healthz", "/metrics"} {
			for _, method := range []string{"GET", "HEAD"} {
				r.Must(k.list, method, path, "", headers()...)
			}
			r.Must(204, "OPTIONS", path, "", headers()...) // OPTIONS ignores preconditions
			r.Must(405, "PATCH", path, "", headers()...)
		}
		r.Must(404, "GET", "/nowhere", "", headers()...)
		r.Must(422, "PUT", "/api/user/", `{}`, headers()...) // validation errors take precedence
		r.Must(415, "POST", "/api/user/", `{}`, append(headers(), "Content-Type", "text/plain")...)
	}
}

// TestUnmetPreconditionsAreNamed checks that the detail names the header that failed.
func TestUnmetPreconditionsAreNamed(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	tag := r.Must(201, "POST", "/api/user/", ada).Header.Get("ETag")
	for _, k := range []struct{ method, path, body, header, value, says string }{
		{"PUT", "/api/user", ada, "If-Match", `"9-9"`, "If-Match does not match the user's current version"},
		{"DELETE", "/api/user/13AE742", "", "If-None-Match", tag, "If-None-Match matches the user's current version"},
		{"POST", "/api/user", ada, "If-None-Match", "*", "If-None-Match: * requires that the user does not exist"},
		{"DELETE", "/api/user/nobody", "", "If-Match", "*", "no such user"},
		{"GET", "/api/user/nobody", "", "If-Match", "*", "no such user"},
		{"GET", "/api/user/13AE742", "", "If-Match", `"9-9"`, "If-Match does not match the user's current version"},
		{"GET", "/api/user/count", "", "If-Match", tag, "has no versions"},
	} {
		if got := r.Must(412, k.method, k.path, k.body, k.header, k.value); !strings.Contains(got.Body, k.says) {
			t.Errorf("%s %s %s: %s, expected %q", k.method, k.path, k.header, got.Body, k.says)
		}
	}
}

// TestGeneratedIDHasNoVersion checks that a create without an id always passes If-None-Match and never If-Match.
func TestGeneratedIDHasNoVersion(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user/", `{"name":"n","email":"e","group":1}`, "If-None-Match", "*")
	r.Must(412, "POST", "/api/user/", `{"name":"n","email":"e","group":1}`, "If-Match", "*")
}

// moveTo puts all nodes into the cluster with this incarnation, and returns a new gateway that serves it.
func (r *rig) moveTo(incarnation [16]byte) *rig {
	r.T.Helper()
	for _, n := range r.nodes {
		n.SetIncarnation(incarnation)
	}

	restarted := r.another(r.service.Router.Config, r.service.Router.Members)
	restarted.Client = gatewaytest.Client{T: r.T, Handler: Routes(restarted.service)}
	for node := range r.nodes {
		restarted.await(node, true)
	}
	return restarted
}

// TestTagsOfAnotherClusterMatchNothing moves the fake nodes from cluster to cluster. They keep their users, so a user's
// ETags differ only in the cluster's suffix.
func TestTagsOfAnotherClusterMatchNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	first := r.Must(201, "POST", "/api/user", `{"id":"a","name":"n","email":"e","group":1}`).Header.Get("ETag")
	if strings.Count(first, "-") != 1 {
		t.Fatalf("the tag %s of a cluster of the old kind has a suffix", first)
	}

	stale, tag := []string{first}, ""
	for founder := range uint64(2) {
		incarnation := shard.TaggedIncarnation([]uint64{founder}, nil)
		r = r.moveTo(incarnation)

		tag = r.Must(200, "GET", "/api/user/a", "").Header.Get("ETag")
		if want := fmt.Sprintf(`%s-%x"`, strings.TrimSuffix(first, `"`), incarnation[:4]); tag != want {
			t.Fatalf("the tag is %s, want %s", tag, want)
		}

		for _, old := range stale {
			r.Must(200, "GET", "/api/user/a", "", "If-None-Match", old)
			r.Must(412, "GET", "/api/user/a", "", "If-Match", old)
			r.Must(412, "DELETE", "/api/user/a", "", "If-Match", old)

			refused := r.Must(412, "PUT", "/api/user", `{"id":"a","group":2}`, "If-Match", old)
			if refused.Header.Get("ETag") != tag || !strings.Contains(refused.Body, "If-Match does not match") {
				t.Errorf("If-Match %s: %+v", old, refused)
			}

			line := r.batch(fmt.Sprintf(`{"op":"delete","user":{"id":"a"},"if_match":%q}`, old))[0]
			if line.Status != 412 || line.Etag != tag {
				t.Errorf("if_match %s in a batch: %+v", old, line)
			}
		}

		r.Must(304, "GET", "/api/user/a", "", "If-None-Match", strings.TrimSuffix(tag, `"`)+api.GzipSuffix+`"`)
		r.Must(412, "DELETE", "/api/user/a", "", "If-None-Match", tag)
		stale = append(stale, tag)
	}

	next := r.Must(200, "PUT", "/api/user", `{"id":"a","group":2}`, "If-Match", tag, "If-None-Match", first)
	line := r.batch(fmt.Sprintf(`{"op":"delete","user":{"id":"a"},"if_match":%q}`, next.Header.Get("ETag")))[0]
	if line.Status != 204 {
		t.Errorf("the current tag in a batch: %+v", line)
	}
}
