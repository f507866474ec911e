package e2e

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/wire"
)

// surveyed is a running cluster of this build or of a release, whose public interface a test records (surveys).
type surveyed struct {
	gateway, nodeMetrics string // the URLs of the gateway and of a node's metrics
	node                 string // a node's host:port
}

// startSurveyed starts a cluster from the binaries in bin.
func startSurveyed(t *testing.T, bin string) surveyed {
	dir := t.TempDir()
	port := freePorts(t, 7)
	address := func(i int) string { return "127.0.0.1:" + strconv.Itoa(port+i) }
	t.Cleanup(func() {
		if err := dev.Stop(dir, dev.StopGrace); err != nil {
			t.Error(err)
		}
	})

	start := commandOf(bin, "tandem dev", "--detach", "--dir", dir, "--indexes=", "--port", strconv.Itoa(port),
		"--http", address(3), "--metrics-port", strconv.Itoa(port+4))
	if out, err := start.CombinedOutput(); err != nil {
		t.Fatalf("tandem dev: %v\n%s", err, out)
	}

	return surveyed{gateway: "http://" + address(3), nodeMetrics: "http://" + address(4) + "/metrics", node: address(0)}
}

// surveyCluster returns what a running cluster offers over REST, in its metrics and on a node's port.
func surveyCluster(t *testing.T, c surveyed) offers {
	found := offers{}
	addExchanges(found, c)
	addDescription(t, found, c)
	addTextCommands(found, c)
	addWireClient(t, found, c)
	addMetrics(found, "gateway", c.gateway+"/metrics")
	addMetrics(found, "node", c.nodeMetrics)

	return found
}

// surveyedResponse is a response; its status is 0 if there was none.
type surveyedResponse struct {
	status int
	header http.Header
	body   []byte
}

// sendSurveyed sends one request. header is "Name: value", or empty.
func sendSurveyed(method, url, header, body string) surveyedResponse {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return surveyedResponse{}
	}
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	if name, value, ok := strings.Cut(header, ": "); ok {
		request.Header.Set(name, value)
	}

	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return surveyedResponse{}
	}
	defer response.Body.Close()

	text, _ := io.ReadAll(response.Body) // a truncated body contributes no fields
	return surveyedResponse{response.StatusCode, response.Header, text}
}

// surveyedUser returns a user with an id, as JSON.
func surveyedUser(id string) string {
	return userJSON(workload.User{ID: id, Name: "Ada", Email: "ada@example.org", Group: 1})
}

// exchanges are the requests of a survey, in order, each with the status that shows that a build supports it. They
// leave no user behind, but two indexes, a unique constraint and an erasure. Each follows the user docs. Add entries when a
// release has a new route; the recorded list depends on the existing ones.
var exchanges = []struct {
	method, path, header, body string
	status                     int
}{
	{"POST", "/api/user", "", surveyedUser("a"), 201},
	{"POST", "/api/user/", "", surveyedUser("b"), 201},
	{"POST", "/api/user/", "", surveyedUser("b"), 409},
	{"POST", "/api/user/", "", `{"id":"c"}`, 422},
	{"POST", "/api/user/", "", `{`, 400},
	{"POST", "/api/user/", "Content-Type: text/plain", surveyedUser("b"), 415},
	{"PUT", "/api/user", "", `{"id":"a","group":2}`, 200},
	{"PUT", "/api/user/", "", `{"id":"a","group":3}`, 200},
	{"PUT", "/api/user/", "", `{"id":"c","group":3}`, 404},
	{"PUT", "/api/user/", `If-Match: "1.999"`, `{"id":"a","group":4}`, 412},
	{"PATCH", "/api/user/a", "Content-Type: application/merge-patch+json", `{"group":5}`, 200},
	{"GET", "/api/user/a", "", "", 200},
	{"GET", "/api/user/a/", "", "", 200},
	{"GET", "/api/user/a", "If-None-Match: *", "", 304},
	{"GET", "/api/user/c", "", "", 404},
	{"HEAD", "/api/user/a", "", "", 200},
	{"GET", "/api/user", "", "", 200},
	{"GET", "/api/user/?offset=1&limit=1", "", "", 200},
	{"GET", "/api/user?limit=1", "", "", 200},
	{"GET", "/api/user?after=&limit=1", "", "", 200},
	{"GET", "/api/user?id=a&id=c", "", "", 200},
	{"GET", "/api/user?limit=x", "", "", 400},
	{"HEAD", "/api/user", "", "", 200},
	{"GET", "/api/user/count", "", "", 200},
	{"GET", "/api/user/count/", "", "", 200},
	{"DELETE", "/api/user/count", "", "", 405},
	{"OPTIONS", "/api/user", "", "", 204},
	{"OPTIONS", "/api/user/a", "", "", 204},
	{"POST", "/api/user/batch", "Content-Type: application/x-ndjson", `{"op":"create","user":` + surveyedUser("a") + "}\n", 200},
	{"PUT", "/admin/indexes/email", "", "", 200},
	{"GET", "/api/user?email=ada@example.org", "", "", 200},
	{"GET", "/api/user/count?email=ada@example.org", "", "", 200},
	{"GET", "/api/user/changes", "", "", 200},
	{"GET", "/api/user/changes?since=oldest", "", "", 200},
	{"GET", "/api/user/changes?since=now&partition=1/3&on_gap=copy", "", "", 200},
	{"GET", "/api/user/changes?since=x", "", "", 400},
	{"PUT", "/admin/unique/attributes.username", "", "", 200},
	{"PUT", "/api/user/a", "", `{"attributes":{"username":"ada"}}`, 200},
	{"PATCH", "/api/user/b", "", `{"attributes":{"username":"ada"}}`, 409},
	{"PATCH", "/api/user/a?include=meta", "", `{"attributes":{"role":"admin"}}`, 200},
	{"GET", "/api/user/a?include=meta", "", "", 200},
	{"GET", "/api/user?attributes.username=ada", "", "", 200},
	{"GET", "/api/user/count?attributes.username=ada", "", "", 200},
	{"GET", "/api/user?q=ada&attributes.role=admin&created_after=2020-01-31&include=meta", "", "", 200},
	{"GET", "/api/user?filter=attributes.role:*%20OR%20group=1&order_by=name%20desc&limit=1", "", "", 200},
	{"GET", "/api/user/count?filter=attributes.role=admin", "", "", 200},
	{"GET", "/api/user?filter=name=", "", "", 400},
	{"GET", "/api/user?filter=starts_with(name,%22A%22)%20ends_with(email,%22.org%22)", "", "", 200},
	{"GET", "/api/user?filter=group=7%20OR%208", "", "", 400},
	{"GET", "/api/user?filter=group=7%20OR%208&strict=false", "", "", 200},
	{"GET", "/api/user?filter=group=7%20OR%208&strict=true", "", "", 400},
	{"GET", "/api/user/count?filter=id=a%20OR%20id=b&order_by=name&limit=1", "", "", 200},
	{"GET", "/api/user/a?fields=name,attributes.role", "", "", 200},
	{"PUT", "/admin/private/role", "", "", 200},
	{"GET", "/admin/private", "", "", 200},
	{"GET", "/api/user/a?include=private", "", "", 200},
	{"DELETE", "/admin/private/role", "", "", 200},
	{"PUT", "/admin/unique/email+ignore-case+per-group?dryRun=true", "", "", 200},
	{"PUT", "/admin/unique/attributes.logins+each?dryRun=true", "", "", 200},
	{"PUT", "/admin/indexes/created?dryRun=true", "", "", 200},
	{"PUT", "/admin/indexes/attributes.org", "", "", 200},
	{"GET", "/api/user/count?attributes.org=acme", "", "", 200},
	{"PUT", "/admin/indexes/attributes.address.city?dryRun=true", "", "", 200},
	{"GET", "/api/user?attributes.org=acme&scan=false", "", "", 200},
	{"GET", "/api/user?attributes.plan=pro", "", "", 200},
	{"GET", "/api/user?attributes.plan=pro&scan=false", "", "", 400},
	{"GET", "/api/user/count?attributes.plan=pro&scan=false", "", "", 400},
	{"PATCH", "/api/user/a", "", `{"increment":{"attributes.credits":5},"add":{"attributes.tags":["x","y"]}}`, 200},
	{"PATCH", "/api/user/a?if=attributes.credits=5", "", `{"remove":{"attributes.tags":["x"]}}`, 200},
	{"PUT", "/api/user/a?if=attributes.credits=6", "", `{"group":6}`, 412},
	{"PUT", "/api/user/?if=group=7%20OR%208", "", `{"id":"a","group":6}`, 400},
	{"DELETE", "/api/user/a?if=group=7%20OR%208&strict=false", "", "", 412},
	{"POST", "/admin/loss", "", `{"dryRun":true}`, 200},
	{"POST", "/admin/one-disk", "", "", 200},
	{"PUT", "/admin/erasures/c", "", "", 204},
	{"GET", "/admin/erasures", "", "", 200},
	{"GET", "/admin/erasures?shard=15&after=0.0", "", "", 200}, // the shard of c
	{"DELETE", "/admin/token-requirement", "", "", 204},
	{"DELETE", "/admin/nodes/db-1", "", "", 409},
	{"DELETE", "/api/user/a", "", "", 204},
	{"DELETE", "/api/user/b/", "", "", 204},
	{"DELETE", "/api/user/a", "", "", 404},
	{"GET", "/healthz", "", "", 200},
	{"HEAD", "/healthz", "", "", 200},
	{"GET", "/livez", "", "", 200},
	{"GET", "/readyz?verbose", "", "", 200},
	{"GET", "/status", "", "", 200},
	{"GET", "/docs", "", "", 200},
	{"GET", "/openapi.yaml", "", "", 200},
	{"GET", "/metrics", "", "", 200},
	{"HEAD", "/metrics", "", "", 200},
	{"GET", "/admin/nodes", "", "", 200},
	{"GET", "/admin/nodes?removed=true", "", "", 200},
	{"POST", "/admin/nodes", "", `{"action":"drain","node":"db-1","dryRun":true}`, 409},
	{"GET", "/admin/indexes", "", "", 200},
	{"PUT", "/admin/indexes/group?dryRun=true", "", "", 200},
	{"DELETE", "/admin/indexes/group", "", "", 200},
	{"DELETE", "/admin/unique/email", "", "", 200},
	{"PUT", "/purge/survey", "", "", 200},
}

// transportHeaders depend on how a response is sent, and are not part of the interface.
var transportHeaders = []string{"Connection", "Content-Length", "Date"}

// addExchanges adds the requests that get their expected status, and the headers and fields of their responses.
func addExchanges(found offers, c surveyed) {
	for _, e := range exchanges {
		response := sendSurveyed(e.method, c.gateway+e.path, e.header, e.body)
		if response.status != e.status {
			continue
		}

		prefix := fmt.Sprint("rest ", e.method, " ", e.path, " ", e.status)
		found.add(prefix)
		for name := range response.header {
			if !slices.Contains(transportHeaders, name) {
				found.add(prefix, "header", strings.Replace(name, "Etag", "ETag", 1)) // as the docs spell it
			}
		}

		for values := json.NewDecoder(bytes.NewReader(response.body)); ; { // the feed has one value per line
			var value any
			if values.Decode(&value) != nil {
				break
			}
			addFields(found, prefix+" field ", value)
		}
	}
}

// addFields adds the path and the JSON type of everything in a value.
func addFields(found offers, path string, value any) {
	switch v := value.(type) {
	case map[string]any:
		for key, inner := range v {
			addFields(found, path+"."+key, inner)
		}
		found.add(path+":", "object")
	case []any:
		for _, inner := range v {
			addFields(found, path+"[]", inner)
		}
		found.add(path+":", "array")
	case string:
		found.add(path+":", "string")
	case float64:
		found.add(path+":", "number")
	case bool:
		found.add(path+":", "boolean")
	}
}

// addDescription adds the routes of the gateway's OpenAPI description, with their parameters and statuses. Other tests
// check the gateway against its description.
func addDescription(t *testing.T, found offers, c surveyed) {
	response := sendSurveyed("GET", c.gateway+"/openapi.json", "", "")
	if response.status != http.StatusOK {
		return
	}

	type parameter struct {
		Name string
		Ref  string `json:"$ref"`
	}
	var description struct {
		Paths      map[string]map[string]json.RawMessage
		Components struct{ Parameters map[string]parameter }
	}
	succeed(t, json.Unmarshal(response.body, &description))

	for path, item := range description.Paths {
		for method, text := range item {
			var operation struct {
				Parameters []parameter
				Responses  map[string]any
			}
			if json.Unmarshal(text, &operation) != nil {
				continue // not a method, but the path's summary or parameters
			}

			route := "route " + strings.ToUpper(method) + " " + path
			found.add(route)
			for status := range operation.Responses {
				found.add(route, "status", status)
			}
			for _, p := range operation.Parameters {
				if name, isRef := strings.CutPrefix(p.Ref, "#/components/parameters/"); isRef {
					p = description.Components.Parameters[name]
				}
				found.add(route, "parameter", p.Name)
			}
		}
	}
}

// addTextCommands adds the commands that a node's HELP lists. The docs do not show the fields of their responses.
func addTextCommands(found offers, c surveyed) {
	var help map[string]any
	text, _ := dev.Query(c.node, "HELP") // on failure the text is empty, so nothing is recorded
	_ = json.Unmarshal([]byte(text), &help)
	for usage := range help {
		found.add("text", strings.Fields(usage)[0])
	}
}

// documentedHello is the first frame of the client in docs/internals/wire.md. It chooses a protocol, whose other frames
// the golden bytes of package wire keep as they are.
const documentedHello = "ce0000002f930101dc00110707a674616e64656da6636c69656e74a3617070a0c400cff32a345b60dc6f57180000000000009000"

// addWireClient adds documentedHello if a node welcomes it.
func addWireClient(t *testing.T, found offers, c surveyed) {
	hello, err := hex.DecodeString(documentedHello)
	succeed(t, err)
	conn, err := net.Dial("tcp", c.node)
	succeed(t, err)
	defer conn.Close()

	succeed(t, conn.SetDeadline(time.Now().Add(patience)))
	_, err = conn.Write(hello)
	succeed(t, err)
	body, _ := wire.ReadFrame(bufio.NewReader(conn), nil) // empty if the node hangs up
	if len(body) > 1 && wire.Kind(body[1]) == wire.Welcome {
		found.add("wire hello", documentedHello)
	}
}

var (
	metricType  = regexp.MustCompile(`(?m)^# TYPE (tandem_\w+) (\w+)$`)
	metricLine  = regexp.MustCompile(`(?m)^(tandem_\w+)\{(.*)\} \S+$`)
	metricLabel = regexp.MustCompile(`(\w+)="((?:[^"\\]|\\.)*)"`)
)

// enumeratedLabels are the labels whose values alerts and dashboards select on. Other labels' values vary by cluster.
var enumeratedLabels = []string{"operation", "reason", "check", "size", "limit", "state", "stage", "role"}

// addMetrics adds a program's metrics with their types and labels.
func addMetrics(found offers, program, url string) {
	text := string(sendSurveyed("GET", url, "", "").body)

	for _, m := range metricType.FindAllStringSubmatch(text, -1) {
		found.add("metric", program, m[1], m[2])
	}
	for _, m := range metricLine.FindAllStringSubmatch(text, -1) {
		if strings.HasSuffix(m[1], "_bucket") || strings.HasSuffix(m[1], "_sum") {
			continue // record a histogram's labels only once, from its _count series
		}

		for _, label := range metricLabel.FindAllStringSubmatch(m[2], -1) {
			found.add("metric", program, m[1], "label", label[1])
			if slices.Contains(enumeratedLabels, label[1]) {
				found.add("metric", program, m[1], "label", label[1]+"="+label[2])
			}
		}
	}
}
