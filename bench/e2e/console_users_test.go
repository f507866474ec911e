//go:build ignore

package e2e

import (
	"encoding/json"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"tandem/cli/dev"
	"tandem/gateway/gatewaytest/fake"
	"tandem/shard"
)

// says waits until an element contains a text.
func (b browser) says(id, words string) {
	b.t.Helper()
	b.becomes(fmt.Sprintf("document.getElementById(%q).textContent.includes(%q)", id, words))
}

// press clicks an element as soon as it exists.
func (b browser) press(selector string) {
	b.t.Helper()
	b.becomes(fmt.Sprintf("(e => { e?.click(); return e !== null; })(document.querySelector(%q))", selector))
}

// agree waits for a question, and answers yes.
func (b browser) agree(question string) {
	b.t.Helper()
	b.says("confirm-title", question)
	b.press("#confirm[open] .danger")
}

// find types a text into the search box, and submits it.
func (b browser) find(text string) {
	b.t.Helper()
	b.run(execute(fmt.Sprintf("document.getElementById('filter').value = %q", text)))
	b.press("#find [type=submit]")
}

// submit fills in fields of the form once it is open, and saves it.
func (b browser) submit(fields map[string]string) {
	b.t.Helper()
	b.becomes("document.getElementById('edit').open")
	text, _ := json.Marshal(fields) // cannot fail for strings
	b.run(execute(fmt.Sprintf(`for (const [name, value] of Object.entries(%s ?? {}))
	  document.getElementById('user').elements[name].value = value; 0`, text)))
	b.press("#user [type=submit]")
}

// edit changes fields of a listed user.
func (b browser) edit(id string, fields map[string]string) {
	b.t.Helper()
	b.press("[aria-label='Change " + id + "']")
	b.submit(fields)
}

// TestUnusualUsersInBrowser edits users through a real gateway. The nodes are fakes, so that the test can store ids
// that a real node would have only after a migration.
func TestUnusualUsersInBrowser(t *testing.T) {
	store, _, members := fake.StartCluster(t)
	users := []shard.Record{
		{ID: "breaks", Name: "one\r\ntwo\nthree\r", Email: "\na@example.org", Group: math.MinInt64},
		{ID: "empty", Group: math.MaxInt64},
		{ID: "spaces", Name: "  Ada\t", Email: " ", Group: 1<<53 + 1},
		{ID: "batch", Name: `{"group":12,"group":"3"}`, Email: "\x00\u2028\ufeff😀"},
		{ID: ".", Name: "dot"}, {ID: "..", Name: "dots"}, {ID: "changes", Name: "reserved"},
	}
	put := func(u shard.Record) {
		store.Mutex.Lock()
		defer store.Mutex.Unlock()
		store.Last++
		u.Epoch, u.LSN = 1, store.Last
		store.Users[u.ID], store.Order = u, nil
	}
	expect := func(want shard.Record) {
		t.Helper()
		store.Mutex.Lock()
		defer store.Mutex.Unlock()
		if got := store.Users[want.ID]; got.Name != want.Name || got.Email != want.Email || got.Group != want.Group {
			t.Errorf("%s: found %q %q %d, expected %q %q %d", want.ID, got.Name, got.Email, got.Group, want.Name,
				want.Email, want.Group)
		}
	}

	var nodes []string
	for _, m := range members {
		nodes = append(nodes, m.Name+"="+m.Address)
	}
	plan := planTest(t, 3)
	gateway, err := dev.Launch(plan.Dir, "gateway", []string{filepath.Join(binaries, "gateway"), "--listen", plan.HTTP,
		"--nodes", strings.Join(nodes, ",")})
	if err != nil {
		t.Fatal(err)
	}
	defer dev.StopProcesses([]dev.Process{gateway}, dev.StopGrace)
	if err := dev.AwaitGateway(t.Context(), gateway, plan.HTTP); err != nil {
		t.Fatal(err)
	}

	b := openBrowser(t, "http://"+plan.HTTP+"/")
	b.says("page", "No users yet")
	b.run(execute(`const send = fetch;
	  window.fetch = (url, options) => { window.sent = options.body ?? window.sent; return send(url, options); }; 0`))

	for _, u := range users {
		put(u)
		b.press("#all")
		b.edit(u.ID, nil)
		b.says("said", u.ID+" is unchanged")

		u.Group = -(1<<53 + 3)
		b.edit(u.ID, map[string]string{"group": fmt.Sprint(u.Group)})
		b.says("said", u.ID+" saved")
		b.says("list", fmt.Sprint(u.Group))
		b.becomes(fmt.Sprintf("sent === %q", fmt.Sprintf(`{"id":%q,"group":%d}`, u.ID, u.Group)))
		expect(u)

		u.Name += "2"
		put(u) // a newer version than the one in the table
		b.press("[aria-label='Delete " + u.ID + "']")
		b.agree("Delete this user?")
		b.says("warning", "left alone: "+u.ID)
		expect(u)

		b.press("[aria-label='Delete " + u.ID + "']")
		b.press("#confirm .danger")
		b.says("said", u.ID+" deleted")
		expect(shard.Record{ID: u.ID})
	}

	// An edited text keeps its line endings and spaces, and saving it does not overwrite another client's concurrent
	// change.
	u := users[0]
	put(u)
	b.press("#all")
	b.press("[aria-label='Change breaks']")
	b.becomes("document.getElementById('edit').open")
	u.Group, u.Email = 5, "b@example.org"
	put(u)
	b.submit(map[string]string{"name": " 1\ntwo\nthree\n ", "email": ""})
	b.says("edit", "changed meanwhile")
	expect(u)
	b.submit(nil)
	b.says("said", "breaks saved")
	expect(shard.Record{ID: u.ID, Name: " 1\r\ntwo\nthree\r ", Group: 5})

	b.press("#new")
	b.submit(map[string]string{"id": "a/b"})
	b.says("edit", "expected only letters")
	b.submit(map[string]string{"id": "blank", "group": "9223372036854775807"})
	b.says("said", "blank saved")
	expect(shard.Record{ID: "blank", Group: math.MaxInt64})

	// The list of live writes shows markup as text, and large groups exactly.
	b.press("#feed summary")
	b.says("feed-state", "The last 20 writes")
	b.press("#new")
	b.submit(map[string]string{"id": "live", "name": "<img src=x>", "group": "9223372036854775807"})
	b.says("writes", "<img src=x>")
	b.says("writes", "9223372036854775807")
	b.becomes("document.querySelectorAll('#writes tr').length === 1 && !document.querySelector('#writes img')")
}
