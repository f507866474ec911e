package e2e

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"tandem/cli/dev"
)

// largeRequest is a request near a limit. A status of 0 stands for whatever the gateway itself responds.
type largeRequest struct {
	status             int
	method, path, body string
	headers            []string
}

// largestUserRequests returns valid requests that are as large as the limits allow, and some beyond them.
func largestUserRequests() []largeRequest {
	long := func(bytes int) string { return url.QueryEscape(strings.Repeat("é", bytes/2)) }
	id := strings.Repeat("i", 128)
	user := `{"id":"` + id + `","name":"` + strings.Repeat(`\u0001`, 15360) + `","email":"` + strings.Repeat("é", 512) + `","group":1}`
	user += strings.Repeat(" ", 128<<10-len(user))
	line := `{"op":"update","user":{"id":"a","group":1}}`
	fields := "fields=attributes." + long(4084)
	filter := "strict=false&filter=name!=%22*" + long(2038) + "%22" // the star adds a warning
	manyValues := func(keyBytes int) string {
		return "filter=attributes." + strings.Repeat("k", keyBytes) + "=(1" + strings.Repeat("+OR+1", 99) + ")"
	}

	return []largeRequest{
		{status: 201, method: "POST", path: "/api/user?" + fields, body: user},
		{status: 200, method: "PUT", path: "/api/user?" + fields, body: user},
		{status: 200, method: "PUT", path: "/api/user/" + id + "?" + fields, body: user},
		{status: 200, method: "PATCH", path: "/api/user/" + id + "?" + fields, body: user},
		{status: 200, method: "POST", path: "/api/user/batch", body: line + strings.Repeat("\n", 4<<20-len(line)),
			headers: []string{"Content-Type", "application/x-ndjson"}},
		{status: 200, method: "GET", path: "/api/user/" + id + "?" + fields},
		{status: 200, method: "GET", path: "/api/user?" + strings.Repeat("id="+id+"&", 100)},
		{status: 200, method: "GET", path: "/api/user?offset=1&limit=1&" + fields},
		{status: 200, method: "GET", path: "/api/user?email=" + long(1024) + "&" + fields},
		{status: 200, method: "GET", path: "/api/user?limit=1&order_by=name&" + filter + "&fields=attributes." + long(3100)},
		{status: 400, method: "GET", path: "/api/user?limit=1&" + filter + "&fields=attributes." + strings.Repeat("@", 4084)},
		{status: 200, method: "GET", path: "/api/user/count?" + filter},
		{status: 200, method: "GET", path: "/api/user/count?" + manyValues(577)},
		{status: 400, method: "GET", path: "/api/user/count?" + manyValues(578)},
		{status: 204, method: "DELETE", path: "/api/user/" + id},
	}
}

// largestHeaders returns, for each route, requests that fill the headers with what a response might repeat.
func largestHeaders(c *testCluster) (requests []largeRequest) {
	var description struct{ Paths map[string]map[string]any }
	succeed(c.t, json.Unmarshal([]byte(c.must(200, "GET", "/openapi.json", "").body), &description))
	filler := strings.Repeat("x", 15<<10)

	for path, methods := range description.Paths {
		path = regexp.MustCompile(`\{.*\}`).ReplaceAllString(path, "x")
		requests = append(requests, largeRequest{method: "OPTIONS", path: path,
			headers: []string{"Access-Control-Request-Method", "GET", "Access-Control-Request-Headers", filler}})
		delete(methods, "parameters")
		for method := range methods { // the unknown parameter keeps it from changing the cluster
			requests = append(requests, largeRequest{method: strings.ToUpper(method), path: path + "?x=" + filler},
				largeRequest{method: strings.ToUpper(method), path: path + "?x", headers: []string{"X-Request-Id", filler}})
		}
	}

	return requests
}

func TestProxiesPassTheLargestRequests(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Indexes = "email:unique"
	plan.Wraps = [][]string{3: {"env", "TANDEM_CORS_ORIGINS=http://app.example"}}
	c := startPlan(t, plan)
	for _, id := range []string{"a", "b"} {
		c.eventually(201, "POST", "/api/user", fmt.Sprintf(`{"id":%q,"name":"n","email":%[1]q,"group":1}`, id))
	}
	c.eventually(200, "GET", "/api/user?email=a", "")

	for program, file := range map[string]string{"nginx": "nginx.conf", "haproxy": "haproxy.cfg"} {
		address := startProxy(t, program, documentedProxy(t, file), c.plan.HTTP)
		via := &testCluster{t: t, plan: dev.Plan{HTTP: address}, client: c.client}

		for _, r := range append(largestUserRequests(), largestHeaders(c)...) {
			r.headers = append(r.headers, "Origin", "http://app.example")
			if r.status == 0 {
				direct, err := c.ask(r.method, r.path, r.body, r.headers...)
				succeed(t, err)
				r.status = direct.status
			}
			got, err := via.ask(r.method, r.path, r.body, r.headers...)
			succeed(t, err)

			var head strings.Builder
			succeed(t, got.header.Write(&head))
			limit := 4 << 10
			if strings.Contains(head.String(), `rel="next"`) {
				limit = 20 << 10
			}
			if got.status != r.status || head.Len() > limit {
				t.Errorf("%s: %s %.60s: got %d with %d bytes of headers, want %d: %.200s", program, r.method, r.path, got.status,
					head.Len(), r.status, got.body)
			}
		}
	}
}
