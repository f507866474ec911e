package rest

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/gateway/gatewaytest"
	"tandem/shard"
	"tandem/wire/api"
)

const ada = `{"id":"13AE742","name":"Ada","email":"ada@example.org","group":7}`

// ample is a timeout that these tests never reach.
const ample = 20 * time.Second

// generous replaces ample where the gateway divides the deadline among its attempts, or has much work to do.
const generous = 2 * time.Minute

// brief is a deadline that a test waits out. If anything must happen before it, use withEnoughTime.
const brief = time.Second

func TestOneUser(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	made := r.Must(201, "POST", "/api/user/", ada)
	if made.Body != ada+"\n" || made.Header.Get("Location") != "13AE742" || made.Header.Get("ETag") != `"1-1"` {
		t.Errorf("created: %q, %v", made.Body, made.Header)
	}
	if made.Header.Get("Tandem-Nodes-Touched") != "2" || made.Header.Get("Content-Type") != "application/json" {
		t.Errorf("created: %v", made.Header)
	}
	r.Must(409, "POST", "/api/user", ada)
	read := r.Must(200, "GET", "/api/user/13AE742", "")
	if read.Body != ada+"\n" || read.Header.Get("ETag") != `"1-1"` || read.Header.Get("Tandem-Nodes-Touched") != "2" ||
		read.Header.Get("Cache-Control") != "no-cache, no-transform" {
		t.Errorf("read: %q, %v", read.Body, read.Header)
	}
	changed := r.Must(200, "PUT", "/api/user", `{"id":"13AE742","name":"Ada King"}`)
	if want := strings.Replace(ada, `"Ada"`, `"Ada King"`, 1) + "\n"; changed.Body != want ||
		changed.Header.Get("ETag") != `"1-2"` {
		t.Errorf("changed: %q, %v", changed.Body, changed.Header)
	}
	gone := r.Must(204, "DELETE", "/api/user/13AE742/", "")
	if gone.Body != "" || gone.Header.Get("Content-Type") != "" || gone.Header.Get("Tandem-Nodes-Touched") != "2" {
		t.Errorf("deleted: %q, %v", gone.Body, gone.Header)
	}
	for _, path := range []string{"GET", "DELETE"} {
		r.Must(404, path, "/api/user/13AE742", "")
	}
	r.Must(404, "PUT", "/api/user/", `{"id":"13AE742"}`)
}

func TestIDIsGenerated(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	made := r.Must(201, "POST", "/api/user/", `{"name":"n","email":"e","group":-1}`, "Content-Type",
		"application/json; charset=utf-8")
	where := resolve(t, "/api/user/", made.Header.Get("Location"))
	if len(where) != len("/api/user/")+36 || r.Must(200, "GET", where, "").Body != made.Body {
		t.Errorf("%q at %q", made.Body, where)
	}
}

func TestConditions(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user/", ada)
	for value, status := range map[string]int{
		`"1-1"`: 304, `W/"1-1"`: 304, `*`: 304, `"9-9", "1-1"`: 304, `"9-9"`: 200, `"a,b"`: 200, `"a,b", "1-1"`: 304,
		`"01-1"`: 200, `1-1`: 400, `"1-1`: 400,
	} {
		got := r.Must(status, "GET", "/api/user/13AE742", "", "If-None-Match", value)
		if status == 304 && (got.Body != "" || got.Header.Get("ETag") != `"1-1"`) {
			t.Errorf("%s: %q %v", value, got.Body, got.Header)
		}
		if status == 400 && !strings.Contains(got.Body, "If-None-Match") {
			t.Errorf("%s: %s does not name the header", value, got.Body)
		}
	}
	r.Must(304, "GET", "/api/user/13AE742", "", "If-None-Match", `"9-9"`, "If-None-Match", `"1-1"`)
	r.Must(404, "GET", "/api/user/nobody", "", "If-None-Match", `*`)
	many, tooMany := strings.TrimSuffix(strings.Repeat(`"5-5",`, 17), ","), ``
	for i := range api.MaxTags + 1 {
		tooMany += string(api.AppendTag(nil, api.EntityTag{Position: shard.Position{Epoch: 5, LSN: uint64(i + 5)}})) + ","
	}
	for value, status := range map[string]int{`"9-9"`: 412, `W/"1-1"`: 412, `"foreign"`: 412, `"0-0"`: 412, `"01-1"`: 412,
		`x`: 400, `"1-1`: 400, `""1-1""`: 400, many: 412, tooMany: 400} {
		got := r.Must(status, "PUT", "/api/user/", `{"id":"13AE742","group":8}`, "If-Match", value)
		if status == 400 && !strings.Contains(got.Body, "If-Match") {
			t.Errorf("%s: %s does not name the header", value, got.Body)
		}
		r.Must(status, "DELETE", "/api/user/13AE742", "", "If-Match", value)
	}
	if got := r.Must(200, "PUT", "/api/user/", `{"id":"13AE742","group":8}`, "If-Match",
		`"9-9" , , "1-1"`); got.Header.Get("ETag") != `"1-2"` {
		t.Errorf("%v", got.Header)
	}
	r.Must(200, "PUT", "/api/user/", `{"id":"13AE742","group":9}`, "If-Match", `*`)
	r.Must(204, "DELETE", "/api/user/13AE742", "", "If-Match", `"7-7"`, "If-Match", `"1-3"`)
}

func TestInvalidBodies(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	long := `{"name":"` + strings.Repeat("x", api.MaxBodyBytes) + `","email":"e","group":1}`
	r.Must(413, "POST", "/api/user/", long)
	r.Must(415, "POST", "/api/user/", ada, "Content-Type", "application/x-www-form-urlencoded")
	r.Must(415, "PUT", "/api/user/", ada, "Content-Type", ";")
	r.Must(415, "POST", "/api/user/", ada, "Content-Encoding", "gzip")
	r.Must(201, "POST", "/api/user/", ada, "Content-Encoding", "identity")
	r.Must(400, "POST", "/api/user/", "")
	for _, method := range []string{"GET", "DELETE"} {
		for _, id := range []string{"a%20b", "a%2Cb", strings.Repeat("x", 129), "%C3%A9", "%2e", ".%2E", "changes"} {
			if method == "GET" && id == "changes" { // that path is the change feed
				continue
			}
			if got := gatewaytest.CheckProblem(t, r.Must(422, method, "/api/user/"+id, "")); !slices.Equal(got, []string{"id"}) {
				t.Errorf("%s %s names %q", method, id, got)
			}
		}
	}
	for _, n := range r.nodes {
		for _, m := range n.Requests() {
			mayBeMigrated := m.Op == shard.Delete && shard.IsLegacyID(m.Record.ID)
			if m.Record.ID != "13AE742" && !mayBeMigrated {
				t.Errorf("a node was asked %+v", m)
			}
		}
	}
}

func TestMethodsAndSpellings(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user/", ada)
	all, one, count := "GET, HEAD, OPTIONS, POST, PUT", "DELETE, GET, HEAD, OPTIONS, PATCH, PUT", "GET, HEAD, OPTIONS"
	for path, allow := range map[string]string{"/api/user": all, "/api/user/13AE742": one, "/api/user/count": count,
		"/healthz": count, "/metrics": count} {
		spellings := []string{path}
		if strings.HasPrefix(path, "/api") {
			spellings = append(spellings, path+"/")
		}
		for _, path := range spellings {
			if got := r.Must(204, "OPTIONS", path, ""); got.Header.Get("Allow") != allow || got.Body != "" {
				t.Errorf("OPTIONS %s: Allow %q, expected %q", path, got.Header.Get("Allow"), allow)
			}
			for _, method := range []string{"PATCH", "POST", "PUT", "DELETE"} {
				if strings.Contains(allow, method) {
					continue
				}
				if got := r.Must(405, method, path, ""); got.Header.Get("Allow") != allow {
					t.Errorf("%s %s: Allow %q, expected %q", method, path, got.Header.Get("Allow"), allow)
				}
			}
			if path == "/api/user/" {
				path += "?limit=10"
			}
			body, head := r.Must(200, "GET", path, ""), r.Must(200, "HEAD", path, "")
			same := path == "/metrics" || body.Header.Get("Content-Length") == head.Header.Get("Content-Length")
			if head.Body != "" || !same || head.Header.Get("ETag") != body.Header.Get("ETag") ||
				head.Header.Get("Content-Type") != body.Header.Get("Content-Type") {
				t.Errorf("HEAD %s: %q %v, GET has %v", path, head.Body, head.Header, body.Header)
			}
		}
	}
	for _, path := range []string{"/index.html", "/api", "/api/users", "/API/user", "//api/user", "/api/user/a/b"} {
		r.Must(404, "GET", path, "")
		r.Must(404, "OPTIONS", path, "")
	}
	if got := r.Must(404, "HEAD", "/api/user/nobody", ""); got.Body != "" {
		t.Errorf("HEAD has a body %q", got.Body)
	}
}

func TestRequestIDs(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	for _, own := range []string{"a", "trace-1/2", strings.Repeat("x", 128)} {
		if got := r.Must(200, "GET", "/api/user/count", "", "X-Request-Id", own).Header.Get("X-Request-Id"); got != own {
			t.Errorf("%q became %q", own, got)
		}
	}
	for _, bad := range []string{"", "a b", strings.Repeat("x", 129), "é"} {
		if got := r.Must(404, "GET", "/nowhere", "", "X-Request-Id", bad).Header.Get("X-Request-Id"); len(got) != 36 {
			t.Errorf("%q became %q", bad, got)
		}
	}
}

func TestAPanicIsAProblem(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	// A layout with more shards than views makes the next request panic. The router's own goroutines keep the original.
	broken := *r.service.Router
	broken.Layout.Shards = shard.MaxShards
	r.service.Router = &broken
	got := r.Must(http.StatusInternalServerError, "GET", "/api/user/13AE742", "")
	if strings.Contains(got.Body, "goroutine") || strings.Contains(got.Body, "index out of range") {
		t.Errorf("the answer tells of the inside: %s", got.Body)
	}
}
