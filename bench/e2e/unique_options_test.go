package e2e

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

const withOptions = "email+per-group:unique,attributes.nick+ignore-case:unique"

func tenant(group int, id, email, nick string) string {
	return strings.Replace(account(id, email, nick), `"group":1`, fmt.Sprint(`"group":`, group), 1)
}

// expectBody checks the status of a response, and a text in its body.
func (c *testCluster) expectBody(status int, text, method, path, body string) {
	c.t.Helper()
	if got := c.eventually(status, method, path, body); !strings.Contains(string(got.body), text) {
		c.t.Errorf("%s %s: got %s, want %s", method, path, got.body, text)
	}
}

func TestOptionsSurviveUndoAndRestore(t *testing.T) {
	t.Parallel()
	c, dir := startWithIndexes(t, withOptions), t.TempDir()
	users := []string{tenant(1, "a", "a@x", "Émile"), tenant(2, "b", "a@x", "Bob"), tenant(3, "c", "a@x", "")}
	c.setAccounts(users...)
	c.expectBody(409, `"field":"attributes.nick"`, "POST", "/api/user", tenant(4, "d", "", "e\u0301MILE"))
	c.expectBody(409, `"field":"email"`, "PUT", "/api/user", `{"id":"a","group":2}`)
	c.expectBody(200, `[{"id":"a"`, "GET", "/api/user?attributes.nick=e%CC%81MILE", "")
	c.expectBody(200, `[{"id":"b"`, "GET", "/api/user?email=A@x&group=2", "")
	c.expectBody(200, `[]`, "GET", "/api/user?email=a@x&group=4", "")
	c.expectBody(200, `{"count":3}`, "GET", "/api/user/count?filter=email%3Da@x", "")
	at := c.backUpNow(dir)

	// Two users swap their groups and their nicks.
	c.setAccounts(tenant(9, "a", "a@x", ""))
	c.setAccounts(tenant(1, "b", "a@x", "Émile"))
	c.setAccounts(tenant(2, "a", "a@x", "Bob"))
	c.backUpNow(dir)
	c.mustTandem("restore", dir, at, "--overwrite")
	c.expectAccounts(users...)

	target := startWithIndexes(t, "")
	target.tandemSays(0, []string{"restore", dir, at}, "email+per-group is unique", "nick+ignore-case is unique")
	target.expectAccounts(users...)

	target.mustTandem("user", "delete", "b")
	target.setAccounts(tenant(2, "heir", "a@x", ""))
	target.tandemSays(5, []string{"restore", dir, at, "--resume"}, `"a@x" belongs to user "heir"`+"\n")
}

func TestOptionsChangeWithoutAGap(t *testing.T) {
	t.Parallel()
	c := startWithIndexes(t, "attributes.nick:unique")
	c.setAccounts(account("a", "", "ada"), account("b", "", "Ada"))
	const create = "index create attributes.nick --unique"

	c.expectTandem(create+" --ignore-case", 5, `"ada": a b`)
	c.expectTandem("index list", 0, "attributes.nick              verified", "attributes.nick+ignore-case  conflicts")
	c.expectBody(200, `[{"id":"b"`, "GET", "/api/user?attributes.nick=Ada", "")
	c.mustTandem("user", "delete", "b")
	c.expectTandem(create+" --ignore-case", 0, "is verified")

	c.expectTandem(create, 5, "has the constraint attributes.nick+ignore-case", "--force")
	c.eventually(409, "POST", "/api/user", account("b", "", "ADA"))
	c.expectTandem(create+" --force", 0, "is verified")
	c.eventually(201, "POST", "/api/user", account("b", "", "ADA"))

	c.expectTandem(create+" --per-group", 0, "no two users of a group")
	c.eventually(201, "POST", "/api/user", tenant(2, "c", "", "ada"))
	c.expectTandem("index drop attributes.nick --unique", 0, "is dropped")
	c.eventually(201, "POST", "/api/user", tenant(2, "d", "é@x", "ada"))

	// Without a verified constraint, a scan compares as a lookup would.
	c.setAccounts(account("e", "É@x", "adá"))
	c.expectTandem(create+" --ignore-case", 5, "a b c d")
	c.expectBody(200, `{"count":4}`, "GET", "/api/user/count?attributes.nick=aDa", "")
	c.expectTandem("index create email --unique --ignore-case", 5, "d e")
	c.expectBody(200, `{"count":2}`, "GET", "/api/user/count?filter=email%3D%22%C3%A9@x%22", "")
	c.expectBody(503, "not_verified", "GET", "/api/user?email=%C3%A9@x", "")
}

func TestOptionsChangeUnderLookupsAndRivals(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Shards, plan.Indexes = 6, "email:unique"
	c := startPlan(t, plan)
	c.setAccounts(account("a", "a@x", ""))

	var ended atomic.Bool
	var callers sync.WaitGroup
	defer callers.Wait()
	defer ended.Store(true)
	callers.Go(func() {
		for !ended.Load() {
			found, _ := c.ask("GET", "/api/user?email=a@x&group=1", "")
			rival, _ := c.ask("POST", "/api/user", account("b", "a@x", ""))
			if rival.status == 201 || !strings.Contains(string(found.body), `"id":"a"`) {
				t.Errorf("a rival got %d, and a lookup %s", rival.status, found.body)
				return
			}
		}
	})

	for _, options := range []string{"--per-group", "--ignore-case", "--per-group --ignore-case", "--force"} {
		c.expectTandem("index create email --unique "+options, 0, "is verified")
	}
}

func TestEightConstraintsHoldAndAreRestored(t *testing.T) {
	t.Parallel()

	indexes, attributes := withOptions, `"nick":"Ada"`
	for _, key := range "abcdef" {
		indexes += fmt.Sprintf(",attributes.%c:unique", key)
		attributes += fmt.Sprintf(`,"%c":"v"`, key)
	}
	c, dir := startWithIndexes(t, indexes), t.TempDir()
	c.expectTandem("index create attributes.ninth --unique", 5, "at most 8 fields")

	c.eventually(201, "POST", "/api/user", `{"id":"a","name":"n","email":"a@x","group":1,"attributes":{`+attributes+`}}`)
	c.eventually(201, "POST", "/api/user", tenant(2, "b", "a@x", ""))
	c.expectBody(409, `"field":"email"`, "PUT", "/api/user", `{"id":"b","group":1}`)
	c.expectBody(409, `"field":"attributes.nick"`, "POST", "/api/user", account("c", "", "ADA"))
	c.expectBody(409, `"field":"attributes.a"`, "PUT", "/api/user", `{"id":"b","attributes":{"a":"v"}}`)

	target := startWithIndexes(t, "")
	c.mustTandem("backup", dir)
	if out, err := target.tandemCommand("restore", dir).CombinedOutput(); err != nil || strings.Count(string(out), " is unique") != 8 {
		t.Fatalf("got %v, want eight constraints: %s", err, out)
	}
	target.expectTandem("index list", 0, "email+per-group", "attributes.nick+ignore-case")
}
