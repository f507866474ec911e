//go:build ignore

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// lists waits until the table has exactly the users with the given ids, which must be sorted.
func (b browser) lists(ids ...string) {
	b.t.Helper()
	b.becomes(fmt.Sprintf("[...document.querySelectorAll('#list tr')].map(row => row.dataset.id).sort().join() === %q",
		strings.Join(ids, ",")))
}

// TestSearchInBrowser tries each kind of filter on a cluster without indexes.
func TestSearchInBrowser(t *testing.T) {
	c := startPatient(t, 3)
	users := []string{
		`{"id":"ada","name":"Ada Lovelace","email":"ada+news@example.org","group":7,` +
			`"attributes":{"role":"admin","home town":"New \"York\" & Co"}},"created":"2019-05-01T09:30:00Z"`,
		`{"id":"jose","name":"José Glover","email":"jose@example.org","group":8,"attributes":{"role":["admin"]}}`,
		`{"id":"love","name":"Count","email":"love@example.org","group":7},"created":null`,
	}
	for i := range 65 {
		users = append(users, fmt.Sprintf(`{"id":"0b6e5c1a-7d42-4f0e-9a31-5c8d2e7f40%02d","name":"Member %[1]d",`+
			`"email":"member.%[1]d@example.org","group":1,"attributes":{"role":"member","locale":"en-GB"}}`, i))
	}
	batch := ""
	for _, user := range users {
		batch += `{"op":"replace","user":` + user + "}\n"
	}
	c.must(200, "POST", "/api/user/batch", batch, "Content-Type", "application/x-ndjson")

	b := openBrowser(t, "http://"+c.plan.HTTP+"/")
	for text, want := range map[string]string{
		"love":                          "ada jose love",
		"count":                         "love",
		"ada love":                      "ada",
		"JOSE g":                        "jose",
		"ada+news@example.org":          "ada",
		"se@example.or":                 "jose",
		"attributes.role=admin":         "ada jose",
		"group=7 love":                  "ada love",
		"created_before=2020-01-01":     "ada",
		"love created_after=2020-01-01": "jose",
		"love updated_after=2020-01-01T00:00:00+02:00": "ada jose love",
		`attributes."home town"="New ""York"" & Co"`:   "ada",
	} {
		b.find(text)
		b.says("scan-state", "Search finished")
		b.lists(strings.Fields(want)...)
	}

	b.find("role=admin")
	b.says("said", "write attributes.role=admin")
	b.says("page", "no users")
	b.find("created_after=yesterday")
	b.says("scan-state", "failed")
	b.says("said", "created_after: ")

	// A filter's button selects its example, so that typing replaces it.
	b.find("member")
	b.run(chromedp.Click("[data-filter='attributes.']"), chromedp.KeyEvent("locale=en-GB\r"))
	b.says("page", "with attributes.locale = en-GB")
	b.says("scan-state", "More users match")
	b.shoot("console-found")
	for first := 11; first <= 61; first += 10 {
		b.becomes("!document.getElementById('after').disabled")
		b.press("#after")
		b.says("page", fmt.Sprint(first, " to "))
	}
	b.says("page", "61 to 65 of 65")
	b.says("scan-state", "Search finished")

	b.press("#list button[aria-label^=Delete]")
	b.press("#remove .danger")
	b.says("page", "61 to 64 of 64")
	b.run(chromedp.EmulateViewport(390, 844))
	b.becomes("document.documentElement.scrollWidth <= 390")
	b.shoot("console-found-phone")

	t.Run("cursor", func(t *testing.T) { checkCursor(browser{t, b.ctx, nil}) })
}

// holdSearches is a script that holds back each request of a search, until the test calls respond.
const holdSearches = `const send = fetch, held = [];
  window.fetch = (url, options) => !url.includes('?q=') ? send(url, options)
    : new Promise(resolve => held.push({url, signal: options.signal, resolve}));
  window.respond = (query, body, init) =>
    held[0]?.url.includes(query) && !held.shift().resolve(new Response(body, init)); 0`

// respond waits for the next held request, which must contain query, and responds with the users that have the given
// ids. The response has a cursor unless next is empty.
func (b browser) respond(query, next string, ids ...string) {
	b.t.Helper()
	link := `<?q=x&after=>; rel="first"`
	if next != "" {
		link += `, <?q=x&after=` + next + `>; rel="next"`
	}
	var users []string
	for _, id := range ids {
		users = append(users, `{"id":"`+id+`"}`)
	}
	b.becomes(fmt.Sprintf("respond(%q, '[%s]', {headers: {Link: %q}}) === true", query, strings.Join(users, ","), link))
}

// checkCursor plays the gateway's part in a long search, with empty pages, errors and late responses.
func checkCursor(b browser) {
	b.run(chromedp.Evaluate(holdSearches, nil))
	b.find("q=x")
	b.respond("q=x", "1")
	b.respond("after=1", "2", "a")
	b.respond("after=2", "3")
	b.lists("a")
	b.says("scan-state", "Searching")
	b.says("page", "1 to 1 of at least 1")

	// A rejected request is repeated, but not for ever.
	for range 4 {
		b.becomes(`respond('after=3', '{"status":503,"detail":"shard 5 is unavailable"}',
		  {status: 503, headers: {'Content-Type': 'application/problem+json', 'Retry-After': '0'}}) === true`)
	}
	b.says("scan-state", "failed")
	b.says("said", "Shard 5 is unavailable")
	b.says("page", "at least")
	b.shoot("console-failed-phone")

	b.press("#scan-action")
	b.respond("after=3", "4", "b")
	b.lists("a", "b")
	b.press("#scan-action")
	b.says("scan-state", "stopped")
	b.becomes("held[0].signal.aborted")
	b.respond("after=4", "", "late")

	b.press("#scan-action")
	b.says("scan-state", "Searching")
	b.lists("a", "b")

	// A new search cancels the old one.
	b.find("q=y")
	b.becomes("held[0].signal.aborted")
	b.respond("after=4", "5", "late")
	b.respond("q=y", "", "c")
	b.says("scan-state", "Search finished")
	b.lists("c")
	b.becomes("held.length === 0")
}
