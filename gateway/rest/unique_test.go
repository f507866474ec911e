package rest

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/slow"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

const username = "attributes.username"

// constrain makes fields unique, and waits until the gateway knows.
func (r *rig) constrain(state shard.ConstraintState, fields ...string) {
	r.T.Helper()
	var list []shard.Constraint
	for _, field := range fields {
		list = append(list, shard.Constraint{Field: field, State: state})
	}

	revision := r.store.SetConstraints(r.nodes, list...)
	if !fake.Eventually(func() bool { return r.service.Router.Views.Load().Constraints.Revision == revision }) {
		r.T.Fatal("the gateway did not learn the constraints")
	}
}

// newUniqueRig returns a rig with unique emails and usernames, and no index.
func newUniqueRig(t testing.TB) *rig {
	r := newRig(t, ample, ample/2)
	r.constrain(shard.Verified, "email", username)
	return r
}

func account(id, email, name string) string {
	return fmt.Sprintf(`{"id":%q,"name":"n","email":%q,"group":1,"attributes":{"username":%q}}`, id, email, name)
}

func TestAConflictHasACodeAndNamesItsField(t *testing.T) {
	t.Parallel()
	r := newUniqueRig(t)
	r.Must(201, "POST", "/api/user", account("a", "a@x", "ada"))
	r.Must(201, "POST", "/api/user", account("b", "b@x", "Ada"))

	const notUnique = `"code":"not_unique","field":"%s","errors":[{"field":"%[1]s"`
	takenEmail, takenName := fmt.Sprintf(notUnique, "email"), fmt.Sprintf(notUnique, username)
	for _, c := range []struct{ method, path, body, want string }{
		{"POST", "", account("a", "b@x", "c"), `"code":"exists"}`},
		{"POST", "", account("c", "A@X", "c"), takenEmail},
		{"POST", "", account("c", "c@x", "ada"), takenName},
		{"PUT", "", `{"id":"b","email":"a@x"}`, takenEmail},
		{"PUT", "/b", `{"email":"a@x"}`, takenEmail},
		{"PATCH", "/b", `{"attributes":{"username":"ada"}}`, takenName},
	} {
		if got := r.Must(409, c.method, "/api/user"+c.path, c.body).Body; !strings.Contains(got, c.want) {
			t.Errorf("%s %s: got %s, want %s", c.method, c.body, got, c.want)
		}
	}
	r.mustShow(`tandem_requests_total{operation="update",status="409"} 3`)

	for _, op := range []string{"update", "replace"} {
		if got := r.mustLine(409, lineOf(op, account("b", "a@x", "b")), "email"); got.Problem.Code != api.CodeNotUnique {
			t.Errorf("%s: got %+v", op, got)
		}
	}
	if got := r.mustLine(409, lineOf("create", account("a", "", ""))); got.Problem.Code != api.CodeExists {
		t.Errorf("got %+v", got)
	}
}

func TestAUniqueAttributeMustBeAString(t *testing.T) {
	t.Parallel()
	r := newUniqueRig(t)
	r.Must(201, "POST", "/api/user", account("a", "", ""))

	for _, value := range []string{"1", "true", `["a"]`, "{}"} {
		for op, id := range map[string]string{"create": "b", "update": "a", "replace": "a"} {
			r.mustLine(422, lineOf(op, withAttributes(id, `{"username":`+value+"}")), username)
		}
	}
}

func TestTheFirstLineWithAValueGetsIt(t *testing.T) {
	t.Parallel()
	r := newUniqueRig(t)

	var lines []string
	var want []int
	add := func(status int, op, user string) { lines, want = append(lines, lineOf(op, user)), append(want, status) }
	for i := range 50 {
		first, second, email := fmt.Sprint("a", i), fmt.Sprint("b", i), fmt.Sprint(i, "@x")
		add(201, "create", account(first, "", ""))
		add(200, "update", account(first, email, "")) // waits for the previous line, and still goes before its rival
		add(201, "create", account(second, "", ""))
		add(409, "update", account(second, strings.ToUpper(email), ""))
		add(204, "delete", `{"id":"`+second+`"}`)
	}
	for i, got := range r.batch(lines...) {
		if got.Status != want[i] {
			t.Errorf("%s: got %+v, want %d", lines[i], got, want[i])
		}
	}

	swap := r.batch(lineOf("update", account("a0", "1@x", "")), lineOf("update", account("a1", "0@x", "")))
	if swap[0].Status != 409 || swap[1].Status != 409 {
		t.Errorf("a swap got %+v, want two 409s", swap)
	}
}

func TestTheAuditLogHasTheCodeOfAConflict(t *testing.T) {
	t.Parallel()
	r := newUniqueRig(t)
	r.service.Audit = newAuditLog()
	handler := Routes(r.service)

	for _, body := range []string{account("a", "a@x", ""), account("a", "b@x", ""), account("b", "a@x", "")} {
		handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/api/user", strings.NewReader(body)))
	}
	batch := lineOf("create", account("c", "a@x", "")) + "\n" + lineOf("delete", `{"id":"d"}`)
	handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/api/user/batch", strings.NewReader(batch)))

	var got []string
	for len(r.service.Audit.lines) > 0 {
		entry := <-r.service.Audit.lines
		got = append(got, fmt.Sprintf("%s %d %s", entry.ID, entry.Status, entry.Code))
	}
	if want := []string{"a 201 ", "a 409 exists", "b 409 not_unique", "c 409 not_unique", "d 404 user_not_found"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// transcript returns the bodies and totals of all pages of a list.
func (r *rig) transcript(query string) (text string) {
	r.T.Helper()
	for query != "" {
		got := r.Do("GET", "/api/user"+query, "")
		links, _, more := strings.Cut(got.Header.Get("Link"), `>; rel="next"`)
		onlyResult := text == "" && !more
		if got.Body != "[]\n" || onlyResult { // any page of a scan may be empty
			text += fmt.Sprintln(got.Status, got.Header["X-Total-Count"], strings.Split(got.Header.Get("Link"), ",")[0], got.Body)
		}

		if query = ""; more {
			query = links[strings.LastIndex(links, "<")+1:]
		}
	}
	return text
}

// requestsOfLists returns how many counts, lists and searches the nodes have received since the last call.
func (r *rig) requestsOfLists() (n int) {
	for _, node := range r.nodes {
		for _, m := range node.Requests() {
			if m.Record.ID == "" {
				n++
			}
		}
		node.SetHook(nil)
	}
	return n
}

func TestABarePlusInsideAUniqueValueIsAMistake(t *testing.T) {
	t.Parallel()
	r := newUniqueRig(t)
	r.Must(201, "POST", "/api/user", account("space", "a@x", "Ada King"))
	r.Must(201, "POST", "/api/user", account("plus", "a+b@x", "+47"))
	r.Must(201, "POST", "/api/user", account("inner", "c@x", "a+b"))

	for _, c := range []struct {
		query  string
		status int
		body   string
		warns  bool
	}{
		{"?" + username + "=Ada+King", 400, "%20", false},
		{"/count?" + username + "=Ada+King", 400, "%20", false},
		{"?" + username + "=a+b", 400, "%2B", false}, // whether or not somebody has it
		{"?strict=false&" + username + "=Ada+King", 200, "[]", true},
		{"?" + username + "=+47", 200, `"plus"`, false},
		{"/count?" + username + "=+48", 200, ":0", false},
		{"?" + username + "=%2B47", 200, `"plus"`, false},
		{"?" + username + "=Ada%20King", 200, `"space"`, false},
		{"?filter=" + username + "=%22Ada+King%22", 200, `"space"`, false},
		{"?email=a+b@x", 200, `"plus"`, false},
		{"/count?attributes.team=a+b", 200, ":0", false},
	} {
		got := r.Must(c.status, "GET", "/api/user"+c.query, "")
		if warning := got.Header.Get(api.WarningHeader); !strings.Contains(got.Body, c.body) || (warning != "") != c.warns {
			t.Errorf("got %s with the warning %q, want %+v", got.Body, warning, c)
		}
	}

	r.constrain(shard.Checking, "email", username)
	r.Must(400, "GET", "/api/user?after=&"+username+"=Ada+King", "") // in the scan that stands in for a lookup
}

func TestALookupRespondsLikeAnIndexOrAScan(t *testing.T) {
	slow.Test(t, "it compares about 150 queries with and without a constraint")
	t.Parallel()
	r := newUniqueRig(t)
	r.store.AddIndexes(shard.EmailIndex)
	for i, name := range []string{"ada", "a+b c", "a b c", "a+b+c", "a b+c", "1", "", "++++", "gone", "old"} {
		r.Must(201, "POST", "/api/user", account(fmt.Sprint("u", i), cmp.Or(name, "none")+"@x", name))
	}
	r.Must(204, "DELETE", "/api/user/u8", "")
	r.Must(200, "PUT", "/api/user", account("u9", "new@x", "new"))

	lookups := []string{"/count?email=ada@x", "/count?email=ada@x&group=2", "/count?email=gone@x"}
	for _, filter := range []string{"email=ADA@x", "email=a+b%20c@x", "email=gone@x", "email=old@x", "email=new@x",
		"email=nobody", username + "=ada", username + "=Ada", username + "=1", username + "=++++&strict=false",
		username + "=a%20b%20c", username + "=old", "email=ada@x&" + username + "=new"} {
		for _, more := range []string{"", "&include=meta", "&group=1", "&group=2", "&q=ADA", "&q=zz", "&limit=1",
			"&limit=1&after=", "&after=" + api.EncodeCursor("u2"), "&attributes.role=x", "&created_before=2001-01-01"} {
			lookups = append(lookups, "?"+filter+more)
		}
	}
	lookups = append(lookups, "?email=ada@x&offset=1", "?email=ada@x&limit=0", "?email=", "?email=a&email=b",
		"?email=ada@x&colour=red", "?"+username+"=ada&offset=0", "?email=ada@x&q=")
	scans := []string{"?attributes.role=x"}

	responses := map[string]string{}
	r.requestsOfLists()
	for _, query := range slices.Concat(lookups, scans) {
		responses[query] = r.transcript(query)
		if n := r.requestsOfLists(); (n > 0) != slices.Contains(scans, query) {
			t.Errorf("%s: the nodes got %d requests for whole shards", query, n)
		}
	}
	for value, id := range map[string]string{"a+b%20c": "u1", "a+b+c": "u3", "a%2Bb%2Bc": "u3", "a%20b+c": "u4"} {
		if got := r.transcript("?strict=false&" + username + "=" + value); strings.Count(got, `"id"`) != 1 || !strings.Contains(got, id) {
			t.Errorf("%s: got %s, want only %s: a login must not find a user with a space for a plus", value, got, id)
		}
	}

	r.constrain(shard.Dropping, "email", username)
	for query, got := range responses {
		if want := r.transcript(query); got != want {
			t.Errorf("%s: got\n%swithout a verified constraint:\n%s", query, got, want)
		}
	}
}

func TestALookupNeedsAVerifiedConstraint(t *testing.T) {
	t.Parallel()
	r := newUniqueRig(t)
	r.Must(201, "POST", "/api/user", account("a", "a@x", "ada"))
	queries := []string{"/api/user?email=a@x", "/api/user/count?email=a@x", "/api/user/count?" + username + "=ada"}

	for _, query := range queries {
		got := r.Must(200, "GET", query, "")
		touched := got.Header.Get("Tandem-Nodes-Touched")
		if !strings.Contains(got.Body, `"id":"a"`) && got.Body != `{"count":1}`+"\n" || touched != "2" && touched != "3" {
			t.Errorf("%s: got %+v", query, got)
		}
	}

	r.constrain(shard.Checking, "email", username)
	r.Must(200, "GET", queries[2], "") // by a scan
	queries = queries[:2]
	for _, query := range queries {
		if got := r.Must(503, "GET", query, "").Body; !strings.Contains(got, "checking") {
			t.Errorf("%s: got %s, want the constraint's state", query, got)
		}
	}
	r.Must(200, "GET", "/api/user?"+username+"=ada", "")
	r.Must(400, "GET", "/api/user?group=1", "")

	r.constrain(shard.Dropping, "email", username)
	for _, query := range queries {
		r.Must(400, "GET", query, "")
	}
}

func TestAScanDuringACheckNeverMisleadsALogin(t *testing.T) {
	t.Parallel()
	r := newUniqueRig(t)
	r.Must(201, "POST", "/api/user", account("a", "a@x", "a b"))
	r.constrain(shard.Checking, username)

	const path = "/api/user?" + username + "="
	for value, want := range map[string]int{"a%20b": 1, "a+b&strict=false": 0, "nobody": 0} {
		if got := r.Must(200, "GET", path+value, "").Body; strings.Count(got, `"id"`) != want {
			t.Errorf("%s: got %s, want %d users", value, got, want)
		}
	}

	// From now on, a scan ends right after the user's shard.
	last, _ := shard.ShardOf(r.store.Layout, "a")
	for _, node := range r.nodes {
		node.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Kind == wire.Search && m.Shard > uint64(last) {
				return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Disk, Text: "read error"}
			}
			return fake.Respond, nil
		})
	}
	r.Must(200, "GET", path+"a%20b", "")
	r.Must(200, "GET", path+"later&after=", "")
	if got := r.Must(503, "GET", path+"later", "").Body; !strings.Contains(got, "not_verified") {
		t.Errorf("got %s, want the code not_verified", got)
	}
}

// BenchmarkLookup is like BenchmarkGet, for a lookup by a unique field.
func BenchmarkLookup(b *testing.B) {
	r := newUniqueRig(b)
	r.Must(201, "POST", "/api/user", account("a", "ada@example.org", "ada"))
	handler, w := Routes(r.service), &sink{header: http.Header{}}

	for _, query := range []string{"email=ada@example.org", username + "=ada"} {
		request := httptest.NewRequest("GET", "/api/user?"+query, nil)
		b.Run(query, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				clear(w.header)
				if handler.ServeHTTP(w, request); w.status != 200 {
					b.Fatal(w.status)
				}
			}
		})
	}
}
