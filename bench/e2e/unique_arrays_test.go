package e2e

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

func userWithLogins(id, logins string) string {
	return fmt.Sprintf(`{"id":%q,"name":"n","email":"%[1]s@x","group":1,"attributes":{"logins":%s}}`, id, logins)
}

func TestElementsAreUniqueAndLookedUp(t *testing.T) {
	t.Parallel()
	c := startWithIndexes(t, "email:unique")
	c.setAccounts(userWithLogins("a", `["g:1","g:2","g:1"]`), userWithLogins("b", `"g:3"`), userWithLogins("c", `["7"]`))

	scans := map[string]string{}
	for _, filter := range []string{`L:"g:2"`, `L:"g:3"`, `L="g:2"`, `L="g:3"`, `L:"g:9"`, `L:("g:1" OR "g:2" OR "7")`,
		`L:"g:1" OR email="b@x"`, `L:"g:1" NOT L:"g:2"`, `L:"g:1" L:"g:2"`, `L:7`, `NOT L:"g:1"`, `L:"g:1" OR group=1`,
		`L=("g:1" OR "g:3")`, `L="g:1" L="g:2"`, `L!="g:1"`, `L="g:1" L!="g:2"`} {
		path := "/api/user?filter=" + url.QueryEscape(strings.ReplaceAll(filter, "L", "attributes.logins"))
		scans[path] = c.eventually(200, "GET", path, "").body
	}
	const create = "index create attributes.logins --unique"
	c.expectTandem(create+" --each", 0, "is verified")
	for path, want := range scans {
		c.expectBody(200, want, "GET", path, "")
	}
	c.expectBody(200, `{"count":1}`, "GET", "/api/user/count?filter=attributes.logins=%22g:2%22", "")
	c.expectTandem(create+" --ignore-case", 5, "has the constraint attributes.logins+each")

	c.expectBody(409, `"field":"attributes.logins.1"`, "PUT", "/api/user", userWithLogins("c", `["7","g:2"]`))
	c.expectBody(422, "at most 16", "POST", "/api/user", userWithLogins("d", `[""`+strings.Repeat(`,""`, 16)+`]`))
	c.eventually(200, "PUT", "/api/user", userWithLogins("a", `["g:1"]`))
	c.expectBody(200, `"g:2"`, "PUT", "/api/user", userWithLogins("c", `["7","g:2"]`))
	c.expectBody(200, `[{"id":"c"`, "GET", "/api/user?attributes.logins=g:2", "")

	c.expectTandem(create+" --each --per-group", 0, "is verified")
	c.eventually(200, "PUT", "/api/user", `{"id":"b","group":2,"attributes":{"logins":["7"]}}`)
	c.expectBody(409, `value of attributes.logins"`, "PUT", "/api/user", `{"id":"b","group":1}`) // without the index
}
