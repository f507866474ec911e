package e2e

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"tandem/bench/workload"
)

const ada = `{"id":"13AE742","name":"Ada Lovelace","email":"ada@example.org","group":7}`

func TestUsersThroughREST(t *testing.T) {
	t.Parallel()
	c := startWithoutFailover(t, 3).judged() // a retry would add to the nodes that a request touches
	t.Run("create", c.createUsers)
	t.Run("read", c.readUsers)
	t.Run("update", c.updateUsers)
	t.Run("reject", c.invalidRequests)
	t.Run("delete", c.deleteUsers)
	t.Run("ids", c.unusualIDs)
	t.Run("many", c.batchRequests)
}

// batchRequests writes many users in one request, and reads several in another.
func (c *testCluster) batchRequests(t *testing.T) {
	lines := ""
	for i := range 500 {
		lines += `{"op":"create","user":` + userJSON(workload.User{ID: "many-" + strconv.Itoa(i), Name: "n", Email: "e", Group: int64(i)}) + "}\n"
	}
	lines += `{"op":"update","user":{"id":"many-3","group":-3}}` + "\n" + `{"op":"delete","user":{"id":"many-4"}}`
	got := c.must(200, "POST", "/api/user/batch", lines, "Content-Type", "application/x-ndjson")
	if made := strings.Count(got.body, `{"status":201,`); made != 500 || !strings.HasSuffix(got.body, `{"status":204,"id":"many-4"}`+"\n") {
		t.Errorf("got %d creates, want 500 and a final delete: %.300s", made, got.body)
	}
	three := []workload.User{}
	read := c.must(200, "GET", "/api/user?id=many-499&id=many-4&id=many-3", "")
	if err := json.Unmarshal([]byte(read.body), &three); err != nil || len(three) != 2 || three[1].Group != -3 {
		t.Errorf("get by ids: got error %v and body %s, want 2 users, the second one updated", err, read.body)
	}
}

func (c *testCluster) createUsers(t *testing.T) {
	made := c.must(201, "POST", "/api/user/", ada)
	at, err := made.url.Parse(made.header.Get("Location"))
	named := made.header.Get("ETag") != "" && made.header.Get("X-Request-Id") != ""
	if err != nil || at.Path != "/api/user/13AE742" || !named || made.touched() != 2 {
		t.Errorf("create: got headers %v, want Location, ETag, X-Request-Id and 2 nodes touched", made.header)
	}
	if made.user(t) != (workload.User{ID: "13AE742", Name: "Ada Lovelace", Email: "ada@example.org", Group: 7}) {
		t.Errorf("create: got %s, want the user that was sent", made.body)
	}
	again := c.must(409, "POST", "/api/user", ada)
	checkProblem(t, again)
	nameless := c.must(201, "POST", "/api/user/", `{"name":"No Id","email":"no@example.org","group":-1}`)
	u := nameless.user(t)
	if len(u.ID) != 36 || nameless.header.Get("Location") != u.ID || u.Group != -1 {
		t.Errorf("create without an id: got %s with Location %s, want a UUID in both",
			nameless.body, nameless.header.Get("Location"))
	}
	if n := c.count(); n != 2 {
		t.Errorf("got count %d, want 2", n)
	}
}

func (c *testCluster) readUsers(t *testing.T) {
	got := c.must(200, "GET", "/api/user/13AE742", "")
	if got.user(t) != (workload.User{ID: "13AE742", Name: "Ada Lovelace", Email: "ada@example.org", Group: 7}) || got.touched() != 2 {
		t.Errorf("get: got %s with headers %v, want the created user and 2 nodes touched", got.body, got.header)
	}
	if slash := c.must(200, "GET", "/api/user/13AE742/", ""); slash.body != got.body {
		t.Errorf("get with a trailing slash: got %s, want the same user", slash.body)
	}
	same := c.must(304, "GET", "/api/user/13AE742", "", "If-None-Match", got.header.Get("ETag"))
	if same.body != "" || same.header.Get("ETag") != got.header.Get("ETag") {
		t.Errorf("304: got body %q and headers %v, want no body and the same ETag", same.body, same.header)
	}
	c.must(200, "GET", "/api/user/13AE742", "", "If-None-Match", `"another"`)
	checkProblem(t, c.must(404, "GET", "/api/user/13ae742", ""))
	if head := c.must(200, "HEAD", "/api/user/13AE742", ""); head.body != "" ||
		head.header.Get("ETag") != got.header.Get("ETag") {
		t.Errorf("HEAD: got body %q and headers %v, want no body and the same ETag", head.body, head.header)
	}
}

func (c *testCluster) updateUsers(t *testing.T) {
	before := c.must(200, "GET", "/api/user/13AE742", "")
	after := c.must(200, "PUT", "/api/user/", `{"id":"13AE742","name":"Ada King"}`)
	if after.user(t) != (workload.User{ID: "13AE742", Name: "Ada King", Email: "ada@example.org", Group: 7}) || after.touched() != 2 {
		t.Errorf("partial update: got %s with headers %v, want only the name changed and 2 nodes touched",
			after.body, after.header)
	}
	if after.header.Get("ETag") == before.header.Get("ETag") || after.header.Get("ETag") == "" {
		t.Errorf("got ETag %q after the update, want one that differs from %q",
			after.header.Get("ETag"), before.header.Get("ETag"))
	}
	checkProblem(t, c.must(412, "PUT", "/api/user/", `{"id":"13AE742","group":9}`, "If-Match", before.header.Get("ETag")))
	matched := c.must(200, "PUT", "/api/user", `{"id":"13AE742","group":9}`, "If-Match", after.header.Get("ETag"))
	want := workload.User{ID: "13AE742", Name: "Ada King", Email: "ada@example.org", Group: 9}
	if read := c.must(200, "GET", "/api/user/13AE742", ""); matched.user(t) != want || read.user(t) != want ||
		read.header.Get("ETag") != matched.header.Get("ETag") {
		t.Errorf("the update returned %s and a get %s, want %+v with the same ETag", matched.body, read.body, want)
	}
	checkProblem(t, c.must(404, "PUT", "/api/user/", `{"id":"nobody","name":"x"}`))
}

// checkProblem checks that a response is an RFC 9457 problem that includes its status.
func checkProblem(t *testing.T, r reply) map[string]any {
	t.Helper()
	got := map[string]any{}
	if err := json.Unmarshal([]byte(r.body), &got); err != nil || !strings.HasPrefix(r.header.Get("Content-Type"),
		"application/problem+json") {
		t.Errorf("not a problem response: error %v, Content-Type %s, body %q", err, r.header.Get("Content-Type"), r.body)
	}
	if got["status"] != float64(r.status) || got["title"] == nil || r.header.Get("X-Request-Id") == "" || r.touched() < 0 {
		t.Errorf("got problem %s with headers %v, want a status, a title and the standard headers", r.body, r.header)
	}
	return got
}

func (c *testCluster) invalidRequests(t *testing.T) {
	cases := []struct {
		status                   int
		method, path, body, says string
	}{
		{400, "POST", "/api/user/", `{"name":`, ""},
		{400, "POST", "/api/user/", ada + ` {}`, ""},
		{400, "POST", "/api/user/", ``, ""},
		{413, "POST", "/api/user/", `{"name":"` + strings.Repeat("x", 129<<10) + `","email":"e","group":1}`, "131072"},
		{422, "POST", "/api/user/", `{"name":"` + strings.Repeat("x", 17<<10) + `","email":"e","group":1}`, "16384"},
		{422, "PUT", "/api/user/", `{"id":"13AE742","name":"` + strings.Repeat("x", 16<<10) + `"}`, "16384"},
		{422, "POST", "/api/user/", `{"id":"a1"}`, "email"},
		{422, "POST", "/api/user/", `{"id":"a1","name":"n","email":"e","group":"1"}`, "group"},
		{422, "POST", "/api/user/", `{"id":"a1","name":"n","email":null,"group":1}`, "email"},
		{422, "POST", "/api/user/", `{"id":"a1","name":"n","email":"e","group":1,"shoe":44}`, "shoe"},
		{422, "POST", "/api/user/", `{"id":"a1","name":"n","name":"m","email":"e","group":1}`, "name"},
		{422, "POST", "/api/user/", `{"id":"count","name":"n","email":"e","group":1}`, "id"},
		{422, "POST", "/api/user/", `{"id":"a b","name":"n","email":"e","group":1}`, "id"},
		{422, "PUT", "/api/user/", `{"name":"n"}`, "id"},
		{404, "GET", "/api/nothing", ``, ""},
		{405, "PATCH", "/api/user/", `{}`, ""},
		{405, "POST", "/api/user/13AE742", ada, ""},
		{405, "DELETE", "/api/user/count", ``, ""},
	}
	for _, k := range cases {
		name := k.method + " " + k.path + " " + k.body[:min(len(k.body), 60)]
		headers := []string{"Content-Type", "application/json"}
		got, err := c.ask(k.method, k.path, k.body, headers...)
		if err != nil || got.status != k.status {
			t.Errorf("%s: error %v, got status %d, want %d: %s", name, err, got.status, k.status, got.body)
			continue
		}
		checkProblem(t, got)
		if !strings.Contains(got.body, k.says) {
			t.Errorf("%s: got %s, want it to mention %q", name, got.body, k.says)
		}
		if k.status == http.StatusMethodNotAllowed && got.header.Get("Allow") == "" {
			t.Errorf("%s: the Allow header is missing", name)
		}
	}
	checkProblem(t, c.must(415, "POST", "/api/user/", ada, "Content-Type", "text/plain"))
	every := c.must(422, "POST", "/api/user/", `{"id":"a1","name":3,"email":4,"group":"x"}`)
	for _, field := range []string{"name", "email", "group"} {
		if !strings.Contains(every.body, field) {
			t.Errorf("got %s, want it to mention the field %s", every.body, field)
		}
	}
	if n := c.count(); n != 2 {
		t.Errorf("after the rejected requests: got count %d, want 2", n)
	}
}

func (c *testCluster) deleteUsers(t *testing.T) {
	checkProblem(t, c.must(412, "DELETE", "/api/user/13AE742", "", "If-Match", `"0-0"`))
	tag := c.must(200, "GET", "/api/user/13AE742", "").header.Get("ETag")
	if gone := c.must(204, "DELETE", "/api/user/13AE742", "", "If-Match", tag); gone.body != "" || gone.touched() != 2 {
		t.Errorf("delete: got body %q and headers %v, want no body and 2 nodes touched", gone.body, gone.header)
	}
	checkProblem(t, c.must(404, "GET", "/api/user/13AE742", ""))
	checkProblem(t, c.must(404, "DELETE", "/api/user/13AE742", ""))
	if n := c.count(); n != 1 {
		t.Errorf("got count %d, want 1", n)
	}
	back := c.must(201, "POST", "/api/user/", ada)
	if back.header.Get("ETag") == tag {
		t.Error("a recreated user has the same ETag as before its deletion")
	}
}

// unusualIDs tests ids at the edges of what is allowed. Ids are case-sensitive.
func (c *testCluster) unusualIDs(t *testing.T) {
	ids := []string{"a", "A", "~", ".hidden", "-", "_", "Count", "counts", strings.Repeat("x", 128),
		"6ba7b810-9dad-11d1-80b4-00c04fd430c8", "6BA7B810-9DAD-11D1-80B4-00C04FD430C8"}
	before := c.count()
	for i, id := range ids {
		c.must(201, "POST", "/api/user/", userJSON(workload.User{ID: id, Name: "n" + strconv.Itoa(i), Email: "e", Group: int64(i)}))
	}
	for i, id := range ids {
		if got := c.must(200, "GET", "/api/user/"+id, "").user(t); got != (workload.User{ID: id, Name: "n" + strconv.Itoa(i), Email: "e", Group: int64(i)}) {
			t.Errorf("id %q: got %+v, want the user that was created", id, got)
		}
	}
	if n := c.count(); n != before+uint64(len(ids)) {
		t.Errorf("got count %d, want %d", n, before+uint64(len(ids)))
	}
}
