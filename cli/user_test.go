package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"tandem/cli/internal/bulk"
	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/gateway/gatewaytest/ports"
	"tandem/gateway/rest"
	"tandem/wire/api"
)

// runUser runs "tandem user" against a gateway, and returns its exit code, output and errors.
func runUser(gateway string, args ...string) (int, string, string) {
	var out, log strings.Builder
	code := Run(append([]string{"user", "--gateway", gateway}, args...), nil, &out, &log)
	return code, out.String(), log.String()
}

// userOutput runs "tandem user -o json", which must succeed, and decodes its output.
func userOutput[T any](t *testing.T, gateway string, args ...string) (result T) {
	t.Helper()
	code, out, log := runUser(gateway, append([]string{"-o", "json"}, args...)...)
	if err := json.Unmarshal([]byte(out), &result); code != 0 || err != nil {
		t.Fatalf("%q: exit code %d, %v\n%s%s", args, code, err, out, log)
	}
	return result
}

func sameUsers(a, b []api.User) bool {
	return slices.EqualFunc(a, b, func(a, b api.User) bool { return api.SameUser(&a, &b) })
}

func TestUserLifeCycle(t *testing.T) {
	t.Setenv("TANDEM_NAME", "db-0") // meant for a node; it must not set --name
	url := newRig(t, ample, ample).URL

	want := api.User{ID: "a~1", Name: "A\x1b[2J\n<\u202e>", Email: "a@example.org", Group: 1<<53 + 1}
	created := userOutput[httpapi.TaggedUser](t, url, "create", want.ID, "--name", want.Name, "--email", want.Email,
		"--group", "09007199254740993")
	if got := userOutput[httpapi.TaggedUser](t, url, "get", want.ID); got.ETag != created.ETag || !api.SameUser(&got.User, &want) ||
		!api.SameUser(&created.User, &want) {
		t.Fatalf("created %+v, read %+v, want %+v", created, got, want)
	}

	want.Email, want.Group = "", 0
	updated := userOutput[httpapi.TaggedUser](t, url, "update", want.ID, "--email=", "--group=0", "--if-match", created.ETag)
	if !api.SameUser(&updated.User, &want) {
		t.Fatalf("updated to %+v, want %+v", updated, want)
	}

	for _, step := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"create", want.ID, "--name=", "--email=", "--group=1"}, exitConflict, "already exists"},
		{[]string{"update", want.ID, "--group=2", "--if-match", created.ETag}, exitConflict, "If-Match"},
		{[]string{"delete", want.ID, "--if-match", created.ETag}, exitConflict, "If-Match"},
		{[]string{"update", want.ID}, command.Failed, "nothing to change"},
		{[]string{"update", want.ID, "--name", strings.Repeat("x", 20000)}, command.Failed, "16384"},
		{[]string{"get", want.ID}, 0, `A\x1b[2J\n<\u202e>`},
		{[]string{"count"}, 0, "1\n"},
		{[]string{"delete", want.ID, "--if-match", `W/"` + updated.ETag + `"`}, 0, "deleted a~1\n"},
		{[]string{"get", want.ID}, exitNotFound, "user a~1 not found"},
		{[]string{"update", want.ID, "--group=2"}, exitNotFound, "user a~1 not found"},
		{[]string{"delete", want.ID}, exitNotFound, "user a~1 not found"},
		{[]string{"list", "-o", "json"}, 0, "[]\n"},
	} {
		if code, out, log := runUser(url, step.args...); code != step.code || !strings.Contains(out+log, step.says) {
			t.Errorf("%.40q: exit code %d, want %d and %q:\n%s%s", step.args, code, step.code, step.says, out, log)
		}
	}
}

func TestUserList(t *testing.T) {
	t.Parallel()
	url := newRig(t, ample, ample).URL
	const total = bulk.MaxPageUsers + 50

	var lines strings.Builder
	for i := range total {
		fmt.Fprintf(&lines, `{"id":"u%d","name":"N","email":"e","group":%d}`+"\n", i, i)
	}
	args := []string{"import", "-", "--gateway", url, "--rejected", t.TempDir() + "/rejected"}
	if code := Run(args, strings.NewReader(lines.String()), io.Discard, io.Discard); code != 0 {
		t.Fatalf("import: exit code %d", code)
	}

	all := userOutput[[]api.User](t, url, "list")
	ids := []string{}
	for _, user := range all {
		ids = append(ids, user.ID)
	}
	if distinct := slices.Compact(slices.Sorted(slices.Values(ids))); len(all) != total || len(distinct) != total {
		t.Fatalf("listed %d users, %d of them distinct, want %d", len(all), len(distinct), total)
	}

	for args, want := range map[string][]api.User{
		"--limit=3":               all[:3],
		"--limit=1001":            all[:1001],
		"--offset=7":              all[7:],
		"--offset=7 --limit=1002": all[7:1009],
		"--offset=5000":           {},
		"missing " + strings.Join(ids[:230], " "): all[:230],
	} {
		if got := userOutput[[]api.User](t, url, strings.Fields("list "+args)...); !sameUsers(got, want) {
			t.Errorf("list %.30s: %d users, want %d others", args, len(got), len(want))
		}
	}

	if _, table, _ := runUser(url, "list"); strings.Count(table, "\n") != total+1 {
		t.Errorf("the table has %d lines, want a header and %d users", strings.Count(table, "\n"), total)
	}
}

func TestUserTable(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", maxAlignedWidth+1)
	rows := userRows([]api.User{{ID: "a", Name: "山田太郎", Email: "e\u0301", Group: -1},
		{ID: "b", Name: "\t\u009b", Email: long}}, userColumns("", false, false), true)

	want := "ID  NAME      EMAIL  GROUP\n" +
		"a   山田太郎  e\u0301      -1\n" +
		`b   \t\u009b  ` + long + "  0\n"
	if got := alignRows(rows, columnWidths(nil, rows)); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestInvalidUserValues(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"", "count", "a/b", "a?limit=1", "é"} {
		if _, err := parseUserID(id); err == nil {
			t.Errorf("the id %q is accepted", id)
		}
	}
	for _, tag := range []string{"", `""`, "*", "null", `1-7", "1-8`} {
		if _, err := parseEntityTag(tag); err == nil {
			t.Errorf("the tag %q is accepted", tag)
		}
	}
	for _, group := range []string{"", "0x10", "1.5", "9223372036854775808"} {
		if _, err := parseDecimal(group); err == nil {
			t.Errorf("the group %q is accepted", group)
		}
	}
	if _, err := parseExactText("M\xfcller"); err == nil {
		t.Error("Latin-1 is accepted")
	}
}

func TestWriteIsRetriedWithOneKey(t *testing.T) {
	t.Parallel()
	attempts := make(chan string, 100)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		attempts <- r.Header.Get("Idempotency-Key") + " " + string(body)
		switch len(attempts) {
		case 1:
			panic(http.ErrAbortHandler)
		case 2:
			w.WriteHeader(http.StatusBadGateway)
		default:
			fmt.Fprint(w, ada)
		}
	}))
	defer server.Close()

	if code, _, log := runUser(server.URL, "update", "13AE742", "--group=7"); code != 0 || len(attempts) != 3 {
		t.Fatalf("exit code %d after %d attempts: %s", code, len(attempts), log)
	}
	first := <-attempts
	key, body, _ := strings.Cut(first, " ")
	if key == "" || body != `{"id":"13AE742","group":7}` || <-attempts != first || <-attempts != first {
		t.Errorf("the attempts differ, or the first is wrong: %q", first)
	}
}

func TestUserFailures(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch prefix, _, _ := strings.Cut(r.URL.Path[1:], "/"); prefix {
		case "401":
			w.WriteHeader(http.StatusUnauthorized)
		case "403":
			http.Error(w, `{"detail":"\u001b[2J"}`, http.StatusForbidden)
		case "busy":
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(http.StatusServiceUnavailable)
		case "silent":
			w.Header().Set("Retry-After", "60")
			http.Error(w, `{"detail":"the write may have been applied or may still be"}`, http.StatusServiceUnavailable)
		case "moved":
			http.Redirect(w, r, "/site", http.StatusMovedPermanently)
		case "site":
			fmt.Fprint(w, "<html>")
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	closed := "http://" + ports.Reserve(t)

	for url, want := range map[string]struct {
		code int
		says string
	}{
		server.URL + "/401":    {exitDenied, "--token-file"},
		server.URL + "/403":    {exitDenied, `\x1b[2J`},
		server.URL + "/busy":   {ExitUnreachable, "may have been applied"},
		server.URL + "/silent": {ExitUnreachable, "may still be\n"},
		server.URL + "/moved":  {ExitUnreachable, "redirected"},
		server.URL + "/site":   {ExitUnreachable, "not a gateway"},
		server.URL + "/other":  {ExitUnreachable, "no gateway at"},
		closed:                 {ExitUnreachable, "connection refused\n"},
	} {
		if code, out, log := runUser(url, "delete", "a"); code != want.code || out != "" || !strings.Contains(log, want.says) {
			t.Errorf("%s: exit code %d, want %+v:\n%s%s", url, code, want, out, log)
		}
	}
}

func TestUserAttributesAndTimes(t *testing.T) {
	t.Parallel()
	url := newRig(t, ample, ample).URL

	for _, step := range []struct{ args, want string }{
		{`create a --name=n --email=e --group=1 --attributes {"z":1.0,"a":"<é>"} -o json`, `{"z":1.0,"a":"<é>"},"etag"`},
		{`update a --attributes {"a":null,"b":"\u202e"}`, `{"z":1.0,"b":"\u202e"}` + "\n"},
		{"list --attributes", "GROUP  ATTRIBUTES\n"},
		{"list", "GROUP\n"},
		{"list -o json --meta", `"created":"`},
		{"get a --meta -o json", `"updated":"`},
		{`update a --attributes {"z":null,"b":null} --meta`, "UPDATED\n"},
		{"get a", "ETAG\n"},
	} {
		if code, out, log := runUser(url, strings.Fields(step.args)...); code != 0 || !strings.Contains(out, step.want) {
			t.Errorf("%s: exit code %d, want %q:\n%s%s", step.args, code, step.want, out, log)
		}
	}

	if code, _, log := runUser(url, "update", "a", "--attributes", "null"); code == 0 || !strings.Contains(log, "name the keys") {
		t.Errorf("null for the attributes: exit code %d: %s", code, log)
	}

	for _, text := range []string{"", "role=admin", "[]", `{"a":1,"a":2}`, `{"a":1} x`, "{\"a\":\"\xff\"}"} {
		if _, err := parseJSONObject(text); err == nil {
			t.Errorf("the attributes %q are accepted", text)
		}
	}
}

func TestTheLastAttributesWinWithAWarning(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 0)

	for _, command := range []string{"create ann --name=Ann --email=ann@example.org --group=1", "update ann"} {
		args := append(strings.Fields(command), `--attributes={"first":1}`, `--attributes={"a.b":2}`)
		code, out, log := runUser(r.URL, args...)
		warns := strings.Contains(log, "only the last") && strings.Contains(log, "one key")
		if code != 0 || !strings.Contains(out, `{"a.b":2}`) || !warns {
			t.Errorf("%s: exit code %d:\n%s%s", command, code, out, log)
		}
	}
}

func TestPrivateOutputTellsAnImportItsKeys(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	routes := rest.Routes(r.service)
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path == api.PrivatePath { // the fake nodes cannot mark an attribute
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, `{"keys":["ssn"]}`)
			return
		}
		routes.ServeHTTP(w, q)
	}))
	defer gateway.Close()

	other := newRig(t, ample, ample)
	for _, line := range []string{`create a --name=n --email=e --group=1 --attributes={"ssn":"1"}`, "update a --name=m",
		"get a", "get a --meta", "list", "list --meta"} {
		code, out, log := runUser(gateway.URL, strings.Fields(line+" --private -o json")...)
		if code != 0 || strings.Contains(out, `"updated"`) != strings.Contains(line, "--meta") {
			t.Fatalf("%s: exit code %d\n%s%s", line, code, out, log)
		}
		if !strings.HasPrefix(line, "list") && !strings.Contains(out, `"attributes":{"ssn":"1"},"etag":"`) {
			t.Errorf("%s lacks a member: %s", line, out)
		}
		other.expectImport(out, "--dry-run", "private for all users: ssn", "1 valid")
	}
	if _, out, _ := runUser(gateway.URL, "list", "-o", "json"); strings.Contains(out, "meta") {
		t.Errorf("without --private: %s", out)
	}
}

func TestAStopAtTheFirstSecretImportsNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	const header, secret = "id,name,email,group,API Key\n", "z,n,e,1,x\n"

	if said := r.expectImport(header+secret, "--attributes", "nothing imported: line 2 may have a secret"); strings.Contains(said, "--first") {
		t.Error(said)
	}
	r.expectImport(header+"z,n,e,1,\n"+secret, "--attributes --on-conflict=replace", "resume with --first 3")
}
