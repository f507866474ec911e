package e2e

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"tandem/bench/load"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/shard"
)

// TestRESTRules checks the rules of docs/rest.md against the real processes.
func TestRESTRules(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3).judged()
	upload := make(chan string, 1)
	go slowUpload(c.plan.HTTP, upload)
	t.Run("preconditions", c.preconditions)
	t.Run("read and written back", c.putBack)
	t.Run("errors from the HTTP library", c.libraryErrors)
	t.Run("prefix", c.behindAPrefix)
	response := <-upload
	isProblem, closes := strings.Contains(response, "problem+json"), strings.Contains(response, "\r\nConnection: close\r\n")
	if !strings.HasPrefix(response, "HTTP/1.1 408 ") || !isProblem || !closes {
		t.Errorf("slow upload: got %q, want a 408 problem that closes the connection", response)
	}
}

// slowUpload starts a create request and never finishes it. It sends the gateway's full response on out.
func slowUpload(address string, out chan<- string) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		out <- err.Error()
		return
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	_, _ = io.WriteString(conn, "POST /api/user/ HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n{")
	response, _ := io.ReadAll(conn)
	out <- string(response)
}

// preconditions tests conditional requests. The leader evaluates them, so a stale client's request is not applied.
func (c *testCluster) preconditions(t *testing.T) {
	body := func(id string) string { return `{"id":"` + id + `","name":"n","email":"e","group":1}` }
	old := c.must(201, "POST", "/api/user/", body("p1"), "If-None-Match", "*").header.Get("ETag")
	now := c.must(200, "PUT", "/api/user/", `{"id":"p1","group":2}`, "If-Match", `"9-9", `+old).header.Get("ETag")
	for _, k := range []struct {
		status             int
		method, path, body string
		headers            []string
	}{
		{412, "POST", "/api/user/", body("p1"), []string{"If-None-Match", "*"}},
		{412, "POST", "/api/user/", body("p2"), []string{"If-Match", "*"}},
		{409, "POST", "/api/user/", body("p1"), []string{"If-Match", now}},
		{409, "POST", "/api/user/", body("p1"), []string{"If-None-Match", old}},
		{412, "PUT", "/api/user/", `{"id":"p1","group":3}`, []string{"If-None-Match", now}},
		{412, "PUT", "/api/user/", `{"id":"p1","group":3}`, []string{"If-Match", "W/" + now}},
		{412, "PUT", "/api/user/", `{"id":"p2","group":3}`, []string{"If-Match", "*"}},
		{404, "PUT", "/api/user/", `{"id":"p2","group":3}`, []string{"If-None-Match", "*"}},
		{412, "DELETE", "/api/user/p1", "", []string{"If-None-Match", "W/" + now}},
		{412, "DELETE", "/api/user/p1", "", []string{"If-Match", `"foreign"`}},
		{412, "DELETE", "/api/user/p1", "", []string{"If-Match", now, "If-None-Match", "*"}},
		{412, "DELETE", "/api/user/p2", "", []string{"If-Match", old}},
		{412, "GET", "/api/user/p1", "", []string{"If-Match", old, "If-None-Match", now}},
		{412, "GET", "/api/user/p2", "", []string{"If-Match", "*"}},
		{304, "GET", "/api/user/p1", "", []string{"If-Match", now, "If-None-Match", "*"}},
		{304, "GET", "/api/user/count", "", []string{"If-None-Match", "*"}},
		{412, "GET", "/api/user", "", []string{"If-Match", now}},
		{200, "GET", "/api/user/p1", "", []string{"If-Match", "*"}},
		{200, "PUT", "/api/user/", `{"id":"p1","group":2}`, []string{"If-None-Match", old, "If-Match", now}},
		{204, "DELETE", "/api/user/p1", "", []string{"If-Match", "*", "If-None-Match", `"a,b", ` + now}},
	} {
		if got := c.must(k.status, k.method, k.path, k.body, k.headers...); k.status >= 400 {
			checkProblem(t, got)
		}
	}
	checkProblem(t, c.must(404, "GET", "/api/user/p2", ""))
}

// putBack stores the largest possible user in its longest JSON encoding, reads it, and writes back what it read.
func (c *testCluster) putBack(t *testing.T) {
	spelling := `"` + strings.Repeat(`\u0000`, shard.MaxText/2) + `"`
	large := `{"id":"large","name":` + spelling + `,"email":` + spelling + `,"group":-9223372036854775808}`
	c.must(201, "POST", "/api/user/", large)
	got := c.must(200, "GET", "/api/user/large", "")
	if put := c.must(200, "PUT", "/api/user/", got.body); put.body != got.body || len(got.body) < 6*shard.MaxText {
		t.Errorf("a user of %d bytes was written back and returned as %d bytes; want the same body, in its longest encoding",
			len(got.body), len(put.body))
	}
	larger := `{"id":"large","name":"` + strings.Repeat("x", shard.MaxText/2+1) + `"}`
	checkProblem(t, c.must(422, "PUT", "/api/user/", larger))
	if list := c.must(200, "GET", "/api/user?limit=10", ""); !strings.Contains(list.body, strings.TrimSpace(got.body)) {
		t.Errorf("the list (%d bytes) does not contain the large user unchanged", len(list.body))
	}
	for _, id := range []string{".", "..", "changes", "count"} {
		checkProblem(t, c.must(422, "POST", "/api/user/", `{"id":"`+id+`","name":"n","email":"e","group":1}`))
	}
	c.must(204, "DELETE", "/api/user/large", "")
}

// libraryErrors checks that the error responses that net/http generates look like all the others.
func (c *testCluster) libraryErrors(t *testing.T) {
	for request, status := range map[string]int{
		"GET /api/user HTTP/1.1\r\n\r\n":    400,
		"nonsense\r\n\r\n":                  400,
		"GET / HTTP/9.9\r\nHost: x\r\n\r\n": 505,
		"GET / HTTP/1.1\r\nHost: x\r\nX: " + strings.Repeat("x", 64<<10) + "\r\n\r\n": 431,
		"PUT /api/user HTTP/1.1\r\nHost: x\r\nExpect: miracles\r\n\r\n":               417,
		"PUT /api/user HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: x\r\n\r\n":           501,
	} {
		output := bytes.NewReader(sendRaw(t, c.plan.HTTP, []byte(request), false))
		response, err := http.ReadResponse(bufio.NewReader(output), nil)
		if err != nil {
			t.Errorf("%.50q: %v", request, err)
			continue
		}
		text, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != status || !response.Close {
			t.Errorf("%.50q: got %s (error: %v), want status %d and a closed connection",
				request, response.Status, err, status)
		}
		checkProblem(t, reply{response.StatusCode, response.Header, string(text), nil})
	}
}

// behindAPrefix has the load generator's clients follow the links of a gateway behind a reverse proxy that strips a
// path prefix.
func (c *testCluster) behindAPrefix(t *testing.T) {
	to, err := url.Parse("http://" + c.plan.HTTP)
	if err != nil {
		t.Fatal(err)
	}
	pass := &httputil.ReverseProxy{Rewrite: func(p *httputil.ProxyRequest) { p.SetURL(to) }}
	proxy := httptest.NewServer(http.StripPrefix("/storage/v1", pass))
	defer proxy.Close()
	baseURL, users := proxy.URL+"/storage/v1", map[string]workload.User{}
	list := make([]workload.User, 2500)
	for i := range list {
		list[i] = workload.User{ID: fmt.Sprint("prefix-", i), Name: "n", Email: "e", Group: int64(i + 1)}
		users[list[i].ID] = list[i]
	}
	c.createInBatches(list)
	there := target.NewClient(target.Service{URL: baseURL}, 1, true, patience, time.Now())
	if why := load.VerifyList(t.Context(), there, users, c.count()-uint64(len(users))); why != "" {
		t.Error("behind a prefix:", why)
	}
	for _, path := range []string{"/api/user", "/api/user/"} {
		nameless := strings.NewReader(`{"name":"n","email":"e","group":1}`)
		response, err := http.Post(baseURL+path, "application/json", nameless)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		at, err := response.Location() // resolved against the request URL, as for any net/http client
		if err != nil {
			t.Fatal(err)
		}
		got, err := http.Get(at.String())
		if err != nil {
			t.Fatal(err)
		}
		got.Body.Close()
		if got.StatusCode != 200 || got.Header.Get("ETag") != response.Header.Get("ETag") {
			t.Errorf("POST %s: a get of its Location %s returned %s, want 200 with the same ETag", path, at, got.Status)
		}
	}
}
