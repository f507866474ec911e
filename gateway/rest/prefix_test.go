package rest

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest"
)

// behind puts the gateway behind a reverse proxy that strips a path prefix.
func (r *rig) behind(prefix string) {
	to, err := url.Parse(r.URL)
	if err != nil {
		r.T.Fatal(err)
	}
	proxy := httptest.NewServer(http.StripPrefix(prefix,
		&httputil.ReverseProxy{Rewrite: func(p *httputil.ProxyRequest) { p.SetURL(to) }}))
	r.T.Cleanup(proxy.Close)
	r.URL, r.Prefix = proxy.URL, prefix
}

// TestReferencesWorkBehindAPrefix resolves Location, Content-Location and Link against the request's URL, with various
// prefixes, with and without a trailing slash.
func TestReferencesWorkBehindAPrefix(t *testing.T) {
	t.Parallel()
	for _, prefix := range []string{"", "/storage/v1", "/api/user"} {
		r := newRig(t, ample, ample/2)
		if prefix != "" {
			r.behind(prefix)
		}
		for _, users := range []string{prefix + "/api/user", prefix + "/api/user/", prefix + "/api/%75ser",
			prefix + "/api/%75ser/"} {
			for _, id := range []string{`"id":"13AE742",`, `"id":"...",`, `"id":"~a.b",`, ""} {
				made := r.Must(201, "POST", users, `{`+id+`"name":"n","email":"e","group":1}`)
				at := resolve(t, users, made.Header.Get("Location"))
				if got := r.Must(200, "GET", at, ""); got.Body != made.Body || !strings.HasPrefix(at, prefix+"/api/") {
					t.Errorf("POST %s: Location %q is %s, which is %s", users, made.Header.Get("Location"), at, got.Body)
				}
				if id == "" {
					continue
				}
				changed := r.Must(200, "PUT", users, `{`+id+`"group":2}`)
				where := resolve(t, users, changed.Header.Get("Content-Location"))
				if got := r.Must(200, "GET", where, ""); got.Body != changed.Body ||
					got.Header.Get("ETag") != changed.Header.Get("ETag") {
					about := changed.Header.Get("Content-Location")
					t.Errorf("PUT %s: Content-Location %q is %s, which is %s", users, about, where, got.Body)
				}
				r.Must(204, "DELETE", where, "")
			}
		}
		r.store.Mutex.Lock()
		clear(r.store.Users)
		r.store.Mutex.Unlock()
		r.store.Fill(30)
		for _, start := range []string{"?after=&limit=7", "?offset=0&limit=7", "/?after=&limit=7", "/?offset=0&limit=7"} {
			met := []string{}
			for path := prefix + "/api/user" + start; path != ""; {
				ids, links, _ := r.page(path)
				met, path = append(met, ids...), links["next"]
				if first := links["first"]; !strings.HasPrefix(first, prefix+"/api/user") {
					t.Errorf("the first page is at %q", first)
				}
			}
			if !slices.Equal(met, r.everyone()) {
				t.Errorf("%s%s: met %d users", prefix, start, len(met))
			}
		}
	}
}

// TestPathsAreNotNormalized checks that no path is redirected or cleaned, and that percent-encoding is decoded except
// for a slash.
func TestPathsAreNotNormalized(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user/", strings.Replace(ada, "13AE742", "A", 1))
	for path, status := range map[string]int{
		"/api/user/A": 200, "/api/user/%41": 200, "/%61pi/user/A/": 200, "/api/user/%43ount": 404, "/api/user/%63ount": 200,
		"/api/user/%63hanges?follow=false": 200, "/api/user/.": 422, "/api/user/..": 422, "/api/user/%2e": 422, "/api/user/%2E%2e": 422,
		"/api/user/../": 422, "/api/user/A%00": 422, "/api/user/A%25": 422,
		"//api/user/A": 404, "/api//user/A": 404, "/api/user//A": 404, "/api/user/A//": 404, "/api/./user/A": 404,
		"/api/user/../user/A": 404, "/api/x/../user/A": 404,
		"/api/user%2FA": 404, "/api%2fuser/A": 404, "/api/user/A%2F": 404, "/api/user%2F": 404, "/api/user/count%2f": 404,
		"/api/user/..%2fuser": 404, "/api/user;x=1": 404,
	} {
		for _, method := range []string{"GET", "HEAD"} {
			if got := r.Must(status, method, path, ""); got.Header.Get("Location") != "" {
				t.Errorf("%s %s: Location %s", method, path, got.Header.Get("Location"))
			}
		}
	}
	for _, path := range []string{"//api/user/", "/api//user", "/api/user//", "/api/./user", "/api/user%2f", "/API/user"} {
		for _, method := range []string{"PUT", "POST"} {
			if got := r.Do(method, path, ada); got.Status != 404 || got.Header.Get("Location") != "" {
				t.Errorf("%s %s: %d %v", method, path, got.Status, got.Header)
			}
		}
	}
}

// TestUnknownParametersAreRejected covers every route, as well as repeated parameters and malformed queries.
func TestUnknownParametersAreRejected(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user/", ada)
	for _, at := range []struct{ method, path, body string }{
		{"GET", "/api/user", ""}, {"HEAD", "/api/user/", ""}, {"GET", "/api/user/13AE742", ""},
		{"GET", "/api/user/count", ""}, {"POST", "/api/user/", `{"name":"n","email":"e","group":1}`},
		{"PUT", "/api/user", ada}, {"DELETE", "/api/user/13AE742", ""}, {"GET", "/healthz", ""}, {"GET", "/metrics", ""},
	} {
		for query, fields := range map[string][]string{
			"?limits=10": {"limits"}, "?LIMIT=10": {"LIMIT"}, "?b&a=": {"a", "b"}, "?=1": {""}, "?%zz=1": {}, "?x=%": {},
			"?a;b": {}, "?x=%c3%28": {"x"}, "?offset%5B%5D=1": {"offset[]"},
		} {
			if got := r.Must(400, at.method, at.path+query, at.body); at.method != "HEAD" &&
				!slices.Equal(gatewaytest.CheckProblem(t, got), fields) {
				t.Errorf("%s %s%s names %q, expected %q", at.method, at.path, query, gatewaytest.CheckProblem(t, got), fields)
			}
		}
		if (at.path == usersPath || at.path == countPath) && at.method == "GET" {
			continue
		}
		if got := r.Do(at.method, at.path+"?limit=10", at.body); at.method != "HEAD" && got.Status != 400 {
			t.Errorf("%s %s takes a limit: %d", at.method, at.path, got.Status)
		}
	}
	if n := r.Must(200, "GET", "/api/user/count?", "").Body; n != "{\"count\":1}\n" {
		t.Errorf("something was done: %s", n)
	}
	got := gatewaytest.CheckProblem(t, r.Must(400, "GET", "/api/user?limit=10&limit=10&offset=1", ""))
	if !slices.Equal(got, []string{"limit"}) {
		t.Errorf("a limit given twice names %q", got)
	}
	shown := r.Must(200, "GET", "/metrics?name[]=tandem_panics_total&name[]=go_goroutines", "")
	if strings.Count(shown.Body, "# HELP") != 2 {
		t.Errorf("%s", shown.Body)
	}
}
