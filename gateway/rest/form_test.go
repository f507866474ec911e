package rest

import (
	"bytes"
	"compress/gzip"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest"
	"tandem/wire/api"
)

const bothPatchTypes = "application/merge-patch+json, application/json"

// TestMergePatch checks RFC 7396 for a resource whose fields are all mandatory.
func TestMergePatch(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user/", ada)
	kind := []string{"Content-Type", "application/merge-patch+json"}
	got := r.Must(200, "PATCH", "/api/user/13AE742", `{"name":"Ada King"}`, kind...)
	if want := strings.Replace(ada, `"Ada"`, `"Ada King"`, 1) + "\n"; got.Body != want || got.Header.Get("ETag") != `"1-2"` ||
		got.Header.Get("Content-Location") != "" || got.Header.Get("Tandem-Nodes-Touched") != "2" {
		t.Errorf("%q %v", got.Body, got.Header)
	}
	for _, k := range []struct {
		status     int
		path, body string
		fields     []string
		headers    []string
	}{
		{200, "13AE742/", ada, nil, kind}, // the response to a GET is a valid patch
		{200, "13AE742", `{}`, nil, []string{"Content-Type", "application/merge-patch+json; charset=utf-8"}},
		{200, "13AE742", `{"group":8}`, nil, nil},
		{412, "13AE742", `{"group":8}`, []string{}, append([]string{"If-Match", `"1-1"`}, kind...)},
		{404, "nobody", `{"group":8}`, []string{}, kind},
		{422, "13AE742", `{"name":null}`, []string{"name"}, kind}, // null would remove the field
		{422, "13AE742", `{"id":"other"}`, []string{"id"}, kind},
		{422, "13AE742", `{"id":7}`, []string{"id"}, kind},
		{422, "13AE742", `{"id":"a b","group":"x"}`, []string{"id", "group"}, kind},
		{422, "a%20b", `{"group":8}`, []string{"id"}, kind},
		{422, "13AE742", `"other"`, []string{""}, kind}, // would replace the whole user
		{400, "13AE742", `{`, []string{}, kind},
		{400, "13AE742?x=1", `{}`, []string{"x"}, kind},
		{415, "13AE742", `[]`, []string{}, []string{"Content-Type", "application/json-patch+json"}},
		{405, "count", `{}`, []string{}, kind},
	} {
		got := r.Must(k.status, "PATCH", "/api/user/"+k.path, k.body, k.headers...)
		if k.fields != nil && !slices.Equal(gatewaytest.CheckProblem(t, got), k.fields) {
			t.Errorf("%s %s names %q", k.path, k.body, gatewaytest.CheckProblem(t, got))
		}
		if (got.Header.Get("Accept-Patch") == bothPatchTypes) != (k.status == 415) {
			t.Errorf("%s %s: %v", k.path, k.body, got.Header)
		}
	}
	if got := r.Must(204, "OPTIONS", "/api/user/13AE742", ""); got.Header.Get("Accept-Patch") != bothPatchTypes {
		t.Errorf("OPTIONS: %v", got.Header)
	}
	if got := r.Must(200, "GET", "/api/user/13AE742", ""); got.Body != strings.Replace(ada, "7}", "8}", 1)+"\n" {
		t.Errorf("in the end it is %s", got.Body)
	}
}

// TestPreferMinimal checks that the user is omitted on success, and that errors are unchanged.
func TestPreferMinimal(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	for prefer, minimal := range map[string]bool{
		"return=minimal": true, `Return = "minimal"; x=y`: true, "respond-async, return=minimal": true,
		"return=representation, return=minimal": false, "return=minimal, return=representation": true,
		"return": false, "return=Minimal": false, "minimal": false, "": false,
	} {
		made := r.Must(201, "POST", "/api/user/", ada, "Prefer", prefer)
		changed := r.Do("PUT", "/api/user/", `{"id":"13AE742","group":8}`, "Prefer", prefer)
		patched := r.Do("PATCH", "/api/user/13AE742", `{"group":9}`, "Prefer", prefer)
		for _, got := range []gatewaytest.Result{made, changed, patched} {
			applied := got.Header.Get("Preference-Applied") == "return=minimal"
			if (got.Body == "") != minimal || applied != minimal || got.Header.Get("ETag") == "" {
				t.Errorf("%s: %d %q %v", prefer, got.Status, got.Body, got.Header)
			}
		}
		if wanted := map[bool]int{true: 204, false: 200}[minimal]; changed.Status != wanted || patched.Status != wanted ||
			made.Header.Get("Location") != "13AE742" || changed.Header.Get("Content-Location") != "13AE742" {
			t.Errorf("%s: %d %d %v %v", prefer, changed.Status, patched.Status, made.Header, changed.Header)
		}
		r.Must(409, "POST", "/api/user/", ada, "Prefer", prefer)
		r.Must(204, "DELETE", "/api/user/13AE742", "", "Prefer", prefer)
	}
}

func TestAcceptsGzip(t *testing.T) {
	for value, want := range map[string]bool{"gzip": true, "deflate, GZIP": true, "gzip;q=0": false, "gzip; q=0.5, *;q=0": true,
		"*": true, "*;q=0": false, "gzip;q=0,*": false, "*, gzip;q=0.000": false, "x-gzip": true, "br, identity": false,
		"": false, "gzip;q=x": false} {
		if got := acceptsGzip([]string{value}); got != want {
			t.Errorf("%q: %v", value, got)
		}
	}
}

// TestLongResponsesAreCompressed covers the front and net/http. A compressed response has a different ETag than the
// uncompressed one of the same version.
func TestLongResponsesAreCompressed(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	long := `{"id":"long","name":"` + strings.Repeat("x", 1<<10) + `","email":"e","group":1}`
	for _, more := range [][]string{nil, {"Origin", "https://x"}} { // a request with an Origin bypasses the front
		ask := func(status int, method, path, body string, headers ...string) gatewaytest.Result {
			return r.Must(status, method, path, body, append(headers, append([]string{"Accept-Encoding", "gzip"}, more...)...)...)
		}
		plain := r.Must(201, "POST", "/api/user/", long, "Accept-Encoding", "identity")
		if plain.Body != long+"\n" || plain.Header.Get("Vary") != "Accept-Encoding" || plain.Header.Get("Content-Encoding") != "" {
			t.Errorf("%q %v", plain.Body, plain.Header)
		}
		got, head := ask(200, "GET", "/api/user/long", ""), ask(200, "HEAD", "/api/user/long", "")
		if text := unpacked(t, got); text != plain.Body || len(got.Body) > 300 || got.Header.Get("Vary") != "Accept-Encoding" ||
			head.Header.Get("Content-Length") != got.Header.Get("Content-Length") {
			t.Errorf("%q %v, HEAD %v", text, got.Header, head.Header)
		}
		tag := got.Header.Get("ETag")
		if tag == plain.Header.Get("ETag") || tag[:len(tag)-6] != plain.Header.Get("ETag")[:len(tag)-6] {
			t.Errorf("tags %s and %s", tag, plain.Header.Get("ETag"))
		}
		same := ask(304, "GET", "/api/user/long", "", "If-None-Match", tag)
		if same.Header.Get("Content-Encoding") != "" || same.Header.Get("ETag") != tag {
			t.Errorf("304: %v", same.Header)
		}
		ask(304, "GET", "/api/user/long", "", "If-None-Match", plain.Header.Get("ETag"))
		changed := ask(200, "PUT", "/api/user/", `{"id":"long","group":2}`, "If-Match", tag)
		if unpacked(t, changed) != strings.Replace(long, ":1}", ":2}", 1)+"\n" {
			t.Errorf("%v", changed.Header)
		}
		ask(412, "DELETE", "/api/user/long", "", "If-Match", tag)
		if short := ask(200, "GET", "/api/user/count", ""); short.Header.Get("Vary") != "" || short.Body != "{\"count\":1}\n" {
			t.Errorf("%q %v", short.Body, short.Header)
		}
		ask(204, "DELETE", "/api/user/long", "", "If-Match", changed.Header.Get("ETag"))
	}
	r.store.Fill(1000)
	if got := r.Must(200, "GET", "/api/user?limit=1000", "", "Accept-Encoding", "gzip"); strings.Count(unpacked(t, got), `"id"`) != 1000 {
		t.Errorf("a list of %d bytes", len(got.Body))
	}
}

// unpacked returns the decompressed body of a response that must be compressed.
func unpacked(t *testing.T, got gatewaytest.Result) string {
	t.Helper()
	in, err := gzip.NewReader(strings.NewReader(got.Body))
	if err != nil || got.Header.Get("Content-Encoding") != "gzip" {
		t.Fatalf("%v %v %.100q", err, got.Header, got.Body)
	}
	text, err := io.ReadAll(in)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestOrigins checks that only configured origins are allowed.
func TestOrigins(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	const page = "https://app.example"
	preflight := []string{"Origin", page, "Access-Control-Request-Method", "PATCH", "Access-Control-Request-Headers",
		"content-type,if-match"}
	if got := r.Must(204, "OPTIONS", "/api/user/a", "", preflight...); got.Header.Get("Access-Control-Allow-Origin") != "" {
		t.Errorf("%v", got.Header)
	}
	for _, k := range []struct {
		origins []string
		allowed string
	}{{[]string{page}, page}, {[]string{"*"}, "*"}, {[]string{"https://other.example", "http://app.example"}, ""}} {
		server := httptest.NewServer(AllowOrigins(k.origins, r.wiringHandler()))
		there := gatewaytest.Client{T: t, URL: server.URL}
		before := there.Must(204, "OPTIONS", "/api/user/a", "", preflight...).Header
		got := there.Must(200, "GET", "/api/user/count", "", "Origin", page).Header
		if before.Get("Access-Control-Allow-Origin") != k.allowed || got.Get("Access-Control-Allow-Origin") != k.allowed ||
			(k.allowed != "") != strings.Contains(got.Get("Access-Control-Expose-Headers"), "Etag") ||
			(k.allowed != "") != (before.Get("Access-Control-Allow-Methods") == "PATCH") || got.Get("Vary") != "Origin" {
			t.Errorf("%v: %v, %v", k.origins, before, got)
		}
		server.Close()
	}
}

func (r *rig) wiringHandler() http.Handler { return Routes(r.service) }

// TestFailuresAreLogged checks that the log has the request's ids, and is rate-limited.
func TestFailuresAreLogged(t *testing.T) {
	t.Parallel()
	r, log := newRig(t, ample, ample/2), bytes.Buffer{}
	w := *r.service // a copy, so that background goroutines do not write to this log
	w.Log = slog.New(slog.NewTextHandler(&log, nil))
	r.URL, r.Handler = "", Routes(&w)
	for range cap(r.service.bodies) {
		r.service.bodies <- struct{}{}
	}
	const trace = "0af7651916cd43dd8448eb211c80319c"
	for range 3 * logBurst {
		r.Must(503, "POST", "/api/user/", ada+strings.Repeat(" ", api.SmallBodyBytes), "X-Request-Id", "mine", "Traceparent",
			"00-"+trace+"-b7ad6b7169203331-01")
	}
	r.Must(404, "GET", "/api/user/nobody", "")
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	if len(lines) < logBurst || len(lines) > 2*logBurst {
		t.Errorf("%d lines", len(lines))
	}
	for _, part := range []string{"path=/api/user/ ", "status=503", "request=mine", "trace=" + trace, "too many large requests"} {
		if !strings.Contains(lines[0], part) {
			t.Errorf("%s does not say %s", lines[0], part)
		}
	}
	for value, want := range map[string]string{
		"00-" + trace + "-b7ad6b7169203331-01": trace, "01-" + trace + "-b7ad6b7169203331-01-more": trace,
		"00-" + trace + "-b7ad6b7169203331-01-more": "", "ff-" + trace + "-b7ad6b7169203331-01": "",
		"00-" + trace + "-0000000000000000-01": "", "00-00000000000000000000000000000000-b7ad6b7169203331-01": "",
		"00-" + strings.ToUpper(trace) + "-b7ad6b7169203331-01": "", "": "", trace: "",
	} {
		if got := traceID(http.Header{"Traceparent": {value}}); got != want {
			t.Errorf("%q: %q", value, got)
		}
	}
}
