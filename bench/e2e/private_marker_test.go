package e2e

import (
	"bufio"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"tandem/cli/backup/manifest"
	"tandem/cli/dev"
	"tandem/gateway/auth"
	"tandem/gateway/gatewaytest"
)

const (
	marker     = "Xq7-marker-9fK"
	markedID   = "13AE742" // the user in the examples of the OpenAPI description
	markedPath = "/api/user/" + markedID
)

// plant gives a user a value in the attribute pin.
func (c *testCluster) plant(id, value string) {
	c.t.Helper()
	line := fmt.Sprintf(`{"op":"replace","user":{"id":%q,"name":"Ada","email":"%[1]s@example.org","group":7,`+
		`"attributes":{"pin":%q,"role":"admin"}}}`, id, value)
	awaitText(c.t, "planting", func() (string, error) {
		got, err := c.ask("POST", "/api/user/batch", line, "Content-Type", "application/x-ndjson")
		return got.body, err
	}, `"status":20`)
}

// allowAnonymous lets the cluster's own gateway, which has no tokens, serve again beside one that has just started with them.
func (c *testCluster) allowAnonymous(guarded, adminToken string) {
	c.t.Helper()
	c.awaitGatewayResponse("/api/user/count", "the cluster requires them") // the other gateway records that after its start
	c.mustTandem("allow-anonymous", "--gateway", guarded, "--token", adminToken)
	c.eventually(http.StatusOK, "GET", "/api/user/count", "")
}

var base64Run = regexp.MustCompile(`[\w-]{20,}`)

// lacksMarker fails the test if a text has the marker, even inside a cursor.
func lacksMarker(t *testing.T, what, text string) {
	t.Helper()
	found := strings.Contains(text, marker)
	for _, run := range base64Run.FindAllString(text[:min(len(text), 1<<14)], -1) {
		for skip := range 4 {
			decoded, _ := base64.RawURLEncoding.DecodeString(run[skip:])
			found = found || strings.Contains(string(decoded), marker)
		}
	}
	if found {
		t.Errorf("%s reveals the private value: %.1000s", what, text)
	}
}

// probe is a request.
type probe struct{ method, path, mediaType, body string }

// send returns a response's status, and its headers and body as text. Of a stream of events it reads the first.
func (p probe) send(c *testCluster, address, token string) (int, string) {
	c.t.Helper()
	request, err := http.NewRequest(p.method, "http://"+address+p.path, strings.NewReader(p.body))
	succeed(c.t, err)
	request.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {p.mediaType}, "Accept-Encoding": {"identity"}}
	response, err := c.client.Do(request)
	succeed(c.t, err)
	defer response.Body.Close()

	var text strings.Builder
	fmt.Fprintln(&text, response.Header)
	in := bufio.NewReader(response.Body)
	for line := ""; err == nil && !strings.HasPrefix(line, "data:"); text.WriteString(line) {
		line, err = in.ReadString('\n')
	}
	return response.StatusCode, text.String()
}

type describedParameter struct {
	Ref      string `json:"$ref"`
	Name, In string
	Example  any
}

type describedOperation struct {
	Parameters  []describedParameter
	RequestBody struct {
		Content map[string]struct{ Example json.RawMessage }
	}
}

// pryingQueries are tried on each route that has the parameter.
var pryingQueries = map[string][]string{
	"include": {"include=meta", "include=private", "include=meta,private"},
	"fields":  {"fields=attributes", "fields=id,attributes.pin"},
	"id":      {"id=" + markedID}, "email": {"email=" + markedID + "@example.org"}, "q": {"q=ada"},
	"since":      {"since=oldest"},
	"attributes": {"attributes.role=admin"},
	"filter":     {"filter=attributes.pin:*", "filter=group=7"},
	"order_by":   {"order_by=attributes.pin&limit=1", "order_by=name&limit=1"},
}

// neededQueries begin each query of the routes that return no user without them.
var neededQueries = map[string]string{"/api/user/changes": "follow=false&", "/api/users-by-id": "id=" + markedID + "&"}

// describedProbes returns the example of each operation in the OpenAPI description, alone and with each prying query.
func describedProbes(c *testCluster) (probes []probe) {
	var description struct {
		Paths      map[string]map[string]json.RawMessage
		Components struct{ Parameters map[string]describedParameter }
	}
	own := strings.ReplaceAll(readManual(c.t, "gateway/rest/page/openapi.yaml"), "127.0.0.1:7403", c.plan.Addrs[0])
	text, err := gatewaytest.CompleteDescription([]byte(own))
	succeed(c.t, err)
	succeed(c.t, json.Unmarshal(text, &description))

	for _, path := range slices.Sorted(maps.Keys(description.Paths)) {
		var shared []describedParameter
		item := description.Paths[path]
		_ = json.Unmarshal(item["parameters"], &shared) // most paths have none
		delete(item, "parameters")

		for _, method := range slices.Backward(slices.Sorted(maps.Keys(item))) { // DELETE undoes PUT
			var operation describedOperation
			succeed(c.t, json.Unmarshal(item[method], &operation))

			p, queries := probe{method: strings.ToUpper(method), path: path}, []string{""}
			for mediaType, content := range operation.RequestBody.Content {
				p.mediaType, p.body = mediaType, string(content.Example)
				_ = json.Unmarshal(content.Example, &p.body) // lines of JSON are a string
			}
			for _, parameter := range append(operation.Parameters, shared...) {
				if parameter.Ref != "" {
					parameter = description.Components.Parameters[filepath.Base(parameter.Ref)]
				}
				if parameter.In == "path" && parameter.Example == nil && parameter.Name != "file" {
					c.t.Errorf("%s needs an example of {%s}", path, parameter.Name)
				}
				p.path = strings.ReplaceAll(p.path, "{"+parameter.Name+"}", url.PathEscape(fmt.Sprint(parameter.Example)))
				if parameter.In == "query" {
					queries = append(queries, pryingQueries[parameter.Name]...)
				}
			}
			for _, query := range queries {
				probes = append(probes, probe{p.method, p.path + "?" + neededQueries[path] + query, p.mediaType, p.body})
			}
		}
	}
	return probes
}

// TestPrivateValueIsInNoOutput takes its routes from the OpenAPI description, which another test holds to the route
// table, and its roles from package auth.
func TestPrivateValueIsInNoOutput(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Flags = []string{"--event-retention", "1h"}
	plan.Indexes = "email,attributes.pin:unique"
	plan.Env = append(plan.Env, "TANDEM_LOG_LEVEL=debug", "TANDEM_SLOW_REQUEST=1ns")
	for range plan.Nodes {
		plan.Metrics = append(plan.Metrics, fmt.Sprint("127.0.0.1:", freePorts(t, 1)))
	}
	c := startPlan(t, plan)
	c.plant(markedID, marker)
	c.plant("other", marker+"2")
	c.mustTandem("private", "add", "pin")

	traces, err := os.Create(filepath.Join(plan.Dir, "traces.out"))
	succeed(t, err)
	defer traces.Close()
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(traces, r.Body) }))
	defer collector.Close()

	// Each token is the name of its role.
	roles, tokens := slices.Concat(auth.Roles[auth.Monitor:], []string{"read+private", "write+private"}), ""
	for _, role := range roles {
		tokens += fmt.Sprintf("%x %s %s\n", sha256.Sum256([]byte(role)), role, strings.ReplaceAll(role, "+", "-"))
	}
	succeed(t, os.WriteFile(plan.Dir+"/tokens", []byte(tokens), 0o600))
	public, signer, err := ed25519.GenerateKey(nil)
	succeed(t, err)
	succeed(t, os.WriteFile(plan.Dir+"/jwks", fmt.Appendf(nil, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`,
		base64.RawURLEncoding.EncodeToString(public)), 0o600))
	guarded := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	c.processes = append(c.processes, c.launch("guarded", slices.Concat(
		[]string{"env", "OTEL_EXPORTER_OTLP_ENDPOINT=" + collector.URL, "OTEL_TRACES_SAMPLER=always_on", "OTEL_BSP_SCHEDULE_DELAY=50"},
		dev.Commands(plan)[3], []string{"--listen", guarded, "--tokens", plan.Dir + "/tokens", "--audit-log", plan.Dir + "/audit.out",
			"--jwt-jwks", plan.Dir + "/jwks", "--jwt-issuer", "login", "--jwt-audience", "tandem"})))
	succeed(t, dev.AwaitGateway(t.Context(), c.processes[4], guarded))
	c.allowAnonymous(guarded, "admin")

	checkPrivateRequests(c, guarded)
	checkPrivateJWTs(c, guarded, signer)
	checkPrivateTools(c, guarded)

	for _, p := range describedProbes(c) {
		for _, role := range append(roles, "") {
			address, permitted := guarded, role == "admin" || strings.HasSuffix(role, "+private")
			if role == "" {
				address, permitted = plan.HTTP, true
			}
			status, text := p.send(c, address, role)

			switch what, asks := fmt.Sprint(p, " as ", role), strings.Contains(p.path, "include=") && strings.HasSuffix(p.path, "private"); {
			case asks && !permitted && status != http.StatusForbidden:
				t.Errorf("%s: got %d, want 403", what, status)
			case !asks || status != http.StatusOK || strings.HasPrefix(p.path, "/api/user/count?"):
				lacksMarker(t, what, text)
			case !strings.Contains(text, marker) || !strings.Contains(text, "no-store"):
				t.Errorf("%s: got %s, want the private value and no-store", what, text)
			}
			if p.method == "DELETE" {
				c.plant(markedID, marker)
			}
		}
	}

	for i, address := range plan.Addrs {
		_, text := probe{method: "GET", path: "/metrics"}.send(c, plan.Metrics[i], "none")
		lacksMarker(t, "a node's metrics", text)
		lacksMarker(t, "a node's text port", netcat(t, address, "GET "+markedID+"\nLIST 0 100\nSTATUS\nUNIQUE LIST\nPRIVATE LIST\n"))
	}
	c.stop(4) // writes its remaining traces and audit entries
	for name, want := range map[string]string{"traces.out": markedPath, "guarded.log": "", "gateway.log": "",
		"db-0.log": "", "db-1.log": "", "db-2.log": "",
		"audit.out": `(?s)/count","private":true.*"by":"read-private"[^\n]*/changes","private":true,"status":200.*"by":"read-private"[^\n]*"id":"13AE742","private":true`} {
		text, err := os.ReadFile(filepath.Join(plan.Dir, name))
		if err != nil || !regexp.MustCompile(want).Match(text) {
			t.Errorf("%s lacks %s (error: %v)", name, want, err)
		}
		lacksMarker(t, name, string(text))
	}
}

// checkPrivateRequests tries the writes and queries that need the permission, fail, or must keep the value.
func checkPrivateRequests(c *testCluster, address string) {
	write := func(method, path, attributes string) probe {
		return probe{method, path, "application/json", `{"name":"Ada","email":"e","group":7,"attributes":` + attributes + `}`}
	}
	removeAll := func(query string) probe {
		return probe{"PATCH", markedPath + query, "application/merge-patch+json", `{"attributes":null}`}
	}
	replace := func(query, attributes string) probe {
		return probe{"POST", "/api/user/batch" + query, "application/x-ndjson",
			`{"op":"replace","user":{"id":"` + markedID + `","name":"","email":"` + markedID + `@example.org","group":7,` +
				`"attributes":` + attributes + `}}`}
	}
	get := func(path string) probe { return probe{method: "GET", path: "/api/user" + path} }
	pin := `{"pin":"` + marker + `"}`

	for _, step := range []struct {
		role string
		probe
		status int
		erases bool
	}{
		{"write", write("POST", "/api/user", pin), 403, false},
		{"write", write("PATCH", markedPath, `{"p\u0069n":null}`), 403, false},
		{"write", replace("", pin), 403, false},
		{"write", write("PATCH", markedPath, "{}"), 403, false}, // it changes the email
		{"write", probe{method: "DELETE", path: markedPath}, 403, false},
		{"write", replace("?include=private", "{}"), 403, false},
		{"write", get("?attributes.pin=" + marker), 403, false},
		{"write", get("/count?attributes.pin=" + marker), 403, false},
		{"write", get("?filter=group=7+OR+NOT+attributes.pin.a>1"), 403, false},
		{"write", get("/count?filter=" + url.QueryEscape(`attributes."p\u0069n":*`)), 403, false},
		{"write", get("/count?filter=attributes:pin"), 400, false},
		{"write", get("?order_by=attributes.pin+desc"), 403, false},
		{"admin", get("?order_by=attributes.pin"), 400, false},
		{"admin", get("?order_by=attributes.pin&include=private&fields=id"), 200, false},
		{"read+private", get("/count?attributes.pin=" + marker), 200, false},
		{"write+private", write("POST", "/api/user", pin), 409, false},
		{"write+private", write("PATCH", markedPath, `{"pin":["`+marker+`"]}`), 422, false},
		{"write+private", write("PATCH", markedPath, `{"pin":"`+marker+`\q"}`), 400, false},
		{"write+private", write("PATCH", markedPath, pin), 200, false},
		{"write+private", write("PUT", markedPath+"?include=private", "null"), 422, false},
		{"write", removeAll(""), 200, false},
		{"write", replace("", `{"a":1}`), 200, false},
		{"admin", replace("", "null"), 200, false},
		{"admin", replace("?include=private", `{"a":1}`), 200, true},
		{"write+private", removeAll("?include=private"), 200, true},
	} {
		status, text := step.send(c, address, step.role)
		if _, line, isBatch := strings.Cut(text, "\n"+`{"status":`); isBatch {
			_, _ = fmt.Sscanf(line, "%d", &status)
		}
		lacksMarker(c.t, fmt.Sprint(step), text)
		kept := strings.Contains(c.must(200, "GET", markedPath+"?include=private", "").body, marker)
		if status != step.status || kept == step.erases {
			c.t.Errorf("%v: got %d, and the value is kept: %t: %s", step, status, kept, text)
		}
		c.plant(markedID, marker)
	}
}

// checkPrivateJWTs tries each way in which a JWT's claim can have or lack the permission.
func checkPrivateJWTs(c *testCluster, address string, signer ed25519.PrivateKey) {
	for roles, want := range map[string]int{`["write","private"]`: 200, `"private write"`: 200, `["write+private"]`: 200,
		`"admin"`: 200, `"write"`: 403, `"monitor private"`: 403} {
		token, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{"iss": "login", "aud": "tandem", "sub": "ada",
			"exp": time.Now().Add(time.Hour).Unix(), "roles": json.RawMessage(roles)}).SignedString(signer)
		succeed(c.t, err)

		for _, p := range []probe{{method: "GET", path: markedPath + "?include=private"},
			{method: "GET", path: "/api/user/changes?follow=false&include=private"},
			{"PATCH", markedPath, "application/json", `{"attributes":{"pin":"` + marker + `"}}`}} {
			status, text := p.send(c, address, token)
			if status != want || strings.Contains(text, marker) != (want == 200 && p.method == "GET") {
				c.t.Errorf("%v with the roles %s: got %d, want %d: %s", p, roles, status, want, text)
			}
		}
	}
}

// checkPrivateTools runs the commands that handle users, and then a restore into a new cluster.
func checkPrivateTools(c *testCluster, address string) {
	dir := c.t.TempDir()
	run := func(role, line string, code int, want string) {
		c.t.Helper()
		command := c.tandemCommand(append(strings.Fields(line), "--gateway", address, "--token", role)...)
		command.Dir = dir
		out, _ := command.CombinedOutput()
		if got := command.ProcessState.ExitCode(); got != code || !strings.Contains(string(out), want) {
			c.t.Errorf("%s as %s: got exit code %d, want %d and %q: %s", line, role, got, code, want, out)
		}
		if !strings.HasPrefix(want, marker) {
			lacksMarker(c.t, line, string(out))
		}
	}

	run("read", "private list", 0, "pin\n")
	run("write+private", "private remove pin", 6, "admin")
	run("admin", "user list --order-by attributes.pin", 1, "add --private")
	run("admin", "index list", 0, "attributes.pin")
	for _, line := range []string{"status -o json", "nodes list", "accept-loss --dry-run", "user count"} {
		out, _ := c.tandemCommand(strings.Fields(line)...).CombinedOutput() // the exit code depends on the machine's load
		lacksMarker(c.t, line, string(out))
	}
	for line, want := range map[string]string{"user get " + markedID: "role", "user list -o json": "role",
		"user update other --group 7": "role", "export": "(pin)", "export --format csv --attributes": "(pin)", "changes": "(pin)"} {
		run("admin", line, 0, want)
		run("write+private", line+" --private", 0, marker)
	}
	run("admin", "export whole.csv --private", 0, "exported")
	run("read", "export users.ndjson", 0, "--private")
	run("write", "import users.ndjson --on-conflict replace", 0, "")
	run("admin", "user get --private "+markedID, 0, marker)
	succeed(c.t, os.WriteFile(dir+"/twin.ndjson", []byte(`{"id":"twin","name":"","email":"","group":1,"attributes":{"pin":"`+marker+`"}}`), 0o600))
	run("write", "import twin.ndjson", 1, "permission private")
	run("admin", "import twin.ndjson", 1, "attributes.pin")

	run("write", "backup saved", 1, "permission private")
	run("read+private", "backup saved", 0, "")
	run("read", "restore saved --dry-run", 0, `"pin" would be made private`)
	c.plant(markedID, marker+"3")
	c.plant("thief", marker)
	run("write", "restore saved --overwrite", 1, "permission private")
	run("read+private", "restore saved --overwrite --private --dry-run", 0,
		`attributes.pin: "(private)" -> "(private, different)"`)
	run("admin", "restore saved --overwrite --prune --dry-run -o json", 0, `"pin":"(private)"`)
	run("admin", "restore saved --overwrite --private", 5, `"(private)" belongs to user "thief"`)
	run("write+private", "restore saved --overwrite --private --prune", 0, "1 changed and 1 deleted")

	// A key is marked by mistake, and made public again.
	reached := func() string {
		run("admin", "backup saved", 0, "")
		var end time.Time
		awaitManifest(c.t, dir+"/saved", func(m manifest.Manifest) bool {
			end = m.Ranges[len(m.Ranges)-1].Until
			return true
		})
		return manifest.FormatTime(end)
	}
	before := reached()
	if out, err := c.tandemCommand("private", "add", "attributes.role").CombinedOutput(); string(out) != "the attribute role is private\n" {
		c.t.Errorf("marking a key that is in use: %s (error: %v)", out, err)
	}
	run("write+private", `user update other --attributes {"role":"secret"}`, 0, "")
	unseen := manifest.FormatTime(time.Now().Add(time.Millisecond)) // the backup learns of the marking only later
	time.Sleep(2 * time.Millisecond)
	during := reached()
	run("admin", "private remove attributes.role", 0, "role is public")
	run("admin", "restore saved --overwrite --dry-run --id other --at "+unseen, 0, `"role" would be made private`)
	run("admin", "restore saved --overwrite --dry-run --id "+markedID+" --at "+unseen, 0, `"role" stays public`)
	run("admin", "restore saved --overwrite --id other --at "+before, 0, `"role" stays public`)
	run("read", "user get "+markedID, 0, "role")
	run("admin", "restore saved --overwrite --dry-run --at "+during, 0, `"role" would be made private`)

	address = startTest(c.t, 3).plan.HTTP
	run("admin", "private add pni", 0, `no user has the attribute "pni"`)
	run("admin", "private add email", 0, "every reader still sees the field email")
	run("admin", "restore saved --overwrite --dry-run --at "+before, 0, `"role" would be made private`)
	run("admin", "restore saved", 0, "restored and verified")
	run("admin", "changes --since oldest", 0, markedID)
	run("admin", "user get --private "+markedID, 0, marker+`"`)
}
