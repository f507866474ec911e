package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"tandem/wire/api"
)

// putWhole creates or replaces a user, together with its private attributes.
func (c *testCluster) putWhole(id, email string, group int, attributes string) {
	c.t.Helper()
	patch := `{"email":%q,"group":%d,"attributes":{"role":null,"pin":null,"was":null,"now":null,"login_blocked":null}}`
	if c.wholeUser(id).ID == "" {
		c.eventually(201, "POST", "/api/user", fmt.Sprintf(`{"id":%q,"name":"n","email":"","group":1}`, id))
	}
	c.eventually(200, "PATCH", "/api/user/"+id, fmt.Sprintf(patch, email, group))
	c.eventually(200, "PATCH", "/api/user/"+id, `{"attributes":{`+attributes+`}}`)
}

// wholeUser returns the zero value if the user does not exist.
func (c *testCluster) wholeUser(id string) (user api.User) {
	c.t.Helper()
	var users []api.User
	found := c.eventually(200, "GET", "/api/user?include=meta,private&id="+id, "")
	succeed(c.t, json.Unmarshal([]byte(found.body), &users))
	if len(users) > 0 {
		user = users[0]
	}

	return user
}

func (c *testCluster) expectWhole(id, email, attributes string) {
	c.t.Helper()
	if got := c.wholeUser(id); got.Email != email || strings.Trim(string(got.Attributes), "{}") != attributes {
		c.t.Errorf("%s has %q and %s, want %q and {%s}", id, got.Email, got.Attributes, email, attributes)
	}
}

func TestUndoLeavesPrivateAttributesAlone(t *testing.T) {
	t.Parallel()
	c, dir := startWithIndexes(t, ""), t.TempDir()
	undo := func(flags ...string) []string { return append([]string{"restore", dir, "--overwrite"}, flags...) }
	c.mustTandem("private", "add", "pin")
	c.mustTandem("private", "add", "was")
	c.mustTandem("index", "create", "email", "--unique")

	const old = `"pin":"old","role":"r","was":"old","now":"old"`
	users := []struct{ id, then, email, now, want string }{
		{"changed", old, "x@e", `"pin":"new","was":"new","now":"new"`, `"role":"r","pin":"new","was":"new","now":"new"`},
		{"removed", old, "removed@e", `"role":"bad"`, `"role":"r"`},
		{"added", `"role":"r"`, "added@e", `"pin":"new","login_blocked":true`, `"role":"r","pin":"new","login_blocked":true`},
		{"same", old, "same@e", `"pin":"old","was":"old","now":"old"`, old},
		{"only", `"pin":"old","role":"r"`, "only@e", `"pin":"new","role":"r"`, `"pin":"new","role":"r"`},
		{"left", `"pin":"old"`, "right@e", `"pin":"l"`, `"pin":"l"`},
		{"right", `"pin":"old"`, "left@e", `"pin":"r"`, `"pin":"r"`},
	}
	for _, u := range users {
		c.putWhole(u.id, u.id+"@e", 1, u.then)
	}
	c.putWhole("deleted", "deleted@e", 1, old)
	c.putWhole("reused", "reused@e", 1, old)
	c.backUpNow(dir)

	c.mustTandem("private", "remove", "was")
	c.mustTandem("private", "add", "now")
	c.putWhole("right", "", 1, "")
	for _, u := range users {
		c.putWhole(u.id, u.email, 1, u.now)
	}
	c.mustTandem("user", "delete", "deleted")
	c.mustTandem("user", "delete", "reused")
	c.putWhole("reused", "other@e", 1, `"pin":"other"`)
	untouched := c.wholeUser("only").Meta.ETag

	summary := []string{"only --private restores: 6 (", "such as passwords: 1 (deleted)", "--private replaces: 1 (reused)"}
	said := c.tandemSays(0, undo("--dry-run"), append(summary, "1 user would be created, 6 changed")...)
	if strings.Count(said, "(private") != 3 || strings.Contains(said, "update only") || strings.Contains(said, "_blocked") {
		t.Errorf("want private attributes only in the user that is created:\n%s", said)
	}
	c.tandemSays(5, undo(), append(summary, "1 user created, 6 changed")...)
	c.tandemSays(5, undo("-o", "json"), `"changed":0`, `"privateKept":{"count":6`, `"idReused":{"count":1`)
	for _, u := range users {
		c.expectWhole(u.id, u.id+"@e", u.want)
	}
	c.expectWhole("deleted", "deleted@e", old)
	c.expectWhole("reused", "other@e", `"pin":"other"`)
	if c.wholeUser("only").Meta.ETag != untouched {
		t.Error("a user who differs only in a private attribute was written")
	}

	c.tandemSays(0, undo("--private"), "0 users created, 7 changed")
	for _, u := range users {
		c.expectWhole(u.id, u.id+"@e", u.then)
	}
	c.expectWhole("reused", "reused@e", old)
}

// The first step of a swap gives a value up. The backup could not give a private one back.
func TestUndoGivesUpNoPrivateUniqueValue(t *testing.T) {
	t.Parallel()
	c, dir := startWithIndexes(t, ""), t.TempDir()
	c.mustTandem("private", "add", "pin")
	c.mustTandem("index", "create", "attributes.pin", "--unique", "--per-group")
	c.putWhole("a", "", 1, `"pin":"old"`)
	c.putWhole("b", "", 2, `"pin":"old"`)
	c.backUpNow(dir)
	c.putWhole("a", "", 2, `"pin":"new"`)
	c.putWhole("b", "", 1, `"pin":"new"`)

	c.tandemSays(5, []string{"restore", dir, "--overwrite"}, "0 changed")
	c.expectWhole("a", "", `"pin":"new"`)
	c.expectWhole("b", "", `"pin":"new"`)
}

func TestCreatedUsersGetTheirNewestPrivateAttributes(t *testing.T) {
	t.Parallel()
	c, dir := startWithIndexes(t, ""), t.TempDir()
	c.mustTandem("private", "add", "pin")

	const old, fresh = `"pin":"old","role":"r","now":"old"`, `"role":"r","pin":"new","login_blocked":true`
	ids := []string{"changed", "deleted", "reused"}
	for _, id := range ids {
		c.putWhole(id, id+"@e", 1, old)
	}
	at := c.backUpNow(dir)
	restore := func(flags ...string) []string { return append([]string{"restore", dir, at}, flags...) }
	expectAll := func(attributes string) {
		t.Helper()
		for _, id := range ids {
			c.expectWhole(id, id+"@e", attributes)
			c.mustTandem("user", "delete", id)
		}
	}

	c.mustTandem("private", "add", "now")
	for _, id := range ids {
		c.putWhole(id, id+"@e", 1, `"role":"bad","pin":"new","login_blocked":true`)
	}
	c.backUpNow(dir)
	c.mustTandem("user", "delete", "deleted")
	c.mustTandem("user", "delete", "reused")
	c.putWhole("reused", "other@e", 1, `"role":"other"`)
	c.backUpNow(dir)

	const newer = "newer private attributes or blocks: "
	c.tandemSays(0, restore("--overwrite", "--dry-run"), newer+"2 (")
	c.tandemSays(0, restore("--overwrite"), "1 user created, 2 changed", newer+"2 (")
	expectAll(fresh)

	c.tandemSays(0, restore("--dry-run"), newer+"3 (")
	c.tandemSays(0, restore(), "3 users restored and verified", newer+"3 (")
	c.mustTandem("user", "delete", "deleted")
	c.tandemSays(0, restore("--resume", "-o", "json"), `"newerPrivate":{"count":1`)
	expectAll(fresh)

	c.tandemSays(0, restore("--private"), "3 users restored and verified", "--private")
	c.tandemSays(5, restore("--resume"), "delete them and --resume): 3 (")
	expectAll(old)
}

func TestNewestPrivateAttributesThatDoNotFit(t *testing.T) {
	t.Parallel()
	c, dir := startWithIndexes(t, ""), t.TempDir()
	c.mustTandem("private", "add", "pin")
	c.mustTandem("index", "create", "attributes.pin", "--unique")
	long := strings.Repeat("x", 10<<10)
	c.mustTandem("private", "add", "now")
	c.putWhole("grown", "", 1, `"role":"`+long+`","now":"old"`)
	c.putWhole("a", "", 1, `"pin":"a"`)
	at := c.backUpNow(dir)

	c.putWhole("grown", "", 1, `"now":"`+long+`"`)
	c.putWhole("a", "", 1, `"pin":"shared"`)
	c.mustTandem("user", "delete", "grown")
	c.mustTandem("user", "delete", "a")
	c.putWhole("b", "", 1, `"pin":"shared"`)
	c.backUpNow(dir)

	c.tandemSays(5, []string{"restore", dir, at, "--overwrite"}, "rejected: 1 (grown)", "unique values: 1 (a)")
	resume := []string{"restore", dir, at, "--resume"}
	c.tandemSays(5, resume, `"grown" rejected`, `"a" was restored without`, "delete these users and run restore")
	c.expectWhole("grown", "", "")
	c.expectWhole("a", "", "")

	c.mustTandem("user", "delete", "a")
	c.mustTandem("user", "delete", "b")
	c.tandemSays(5, resume, "1 user created")
	c.expectWhole("a", "", `"pin":"shared"`)
}
