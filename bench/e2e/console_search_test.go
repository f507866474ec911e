//go:build ignore

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// lists waits until the table has exactly the users with the given ids, which must be sorted.
func (b browser) lists(ids ...string) {
	b.t.Helper()
	b.becomes(fmt.Sprintf(`document.getElementById('table').ariaBusy === 'false' &&
	  [...document.querySelectorAll('#list tr')].map(row => row.dataset.id).sort().join() === %q`, strings.Join(ids, ",")))
}

// showsPage waits for the pager's text, and the id in the first row.
func (b browser) showsPage(text, first string) {
	b.t.Helper()
	b.becomes(fmt.Sprintf("document.querySelector('#list tr')?.dataset.id === %q", first))
	b.says("page", text)
}

// focuses waits until an element has the focus.
func (b browser) focuses(selector string) {
	b.t.Helper()
	b.becomes(fmt.Sprintf("document.activeElement.matches(%q)", selector))
}

// tabTo presses Tab until an element has the focus, and then types keys.
func (b browser) tabTo(selector, keys string, modifiers ...chromedp.Modifier) {
	b.t.Helper()
	for range 20 {
		b.run(chromedp.KeyEvent(kb.Tab, chromedp.KeyModifiers(modifiers...)))
		if b.get(chromedp.Evaluate[bool](fmt.Sprintf("document.activeElement.matches(%q)", selector))) {
			b.run(chromedp.KeyEvent(keys))
			return
		}
	}
	b.t.Fatalf("Tab does not reach %s", selector)
}

// TestTableInBrowser filters, sorts and pages on a cluster without indexes.
func TestTableInBrowser(t *testing.T) {
	c := startTest(t, 3)
	c.addAccounts(180)
	c.must(201, "POST", "/api/user", `{"id":"777","name":"Ada <b>Lovelace</b>","email":"ada+news@example.org","group":7,
		"attributes":{"plan":"free","town, home":"New \"York\" & Co"}}`)
	address := "http://" + c.plan.HTTP + "/"
	b := openBrowser(t, address)
	b.run(chromedp.EmulateViewport(1280, 900))
	b.says("page", "1–50 of 181 users")
	b.says("head", "plan")
	b.becomes("!document.getElementById('table').innerHTML.includes('cus_')") // values that do not repeat may be secrets

	checkFilters(b)
	checkKeyboard(b)

	// A link restores everything, also in a browser that remembers nothing.
	link := b.get(chromedp.Location())
	b.run(execute("localStorage.clear()"))
	b.run(chromedp.Navigate(address), chromedp.Navigate(link))
	b.showsPage("51–100 of 119 users", "user-104")
	b.says("head", "logins")
	b.press("#before")
	b.showsPage("1–50 of 119 users", "user-179")
	b.run(execute("history.back()"))
	b.showsPage("51–100 of 119 users", "user-104")

	b.run(chromedp.Navigate(address + "?order_by=id&page=99"))
	b.showsPage("151–180 of 180 users", "user-150")
	b.becomes("location.search.includes('page=4') && document.getElementById('after').ariaDisabled === 'true'")
	b.run(chromedp.Navigate(address + "?order_by=height"))
	b.says("said", "order_by: ")
	b.press("[aria-label='Sort by created']")
	b.showsPage("1–50 of 180 users", "777")

	// A key that needs quotes survives the URL, and sorts.
	b.press("#choose")
	b.press("#choices [value*=town]")
	b.press("#head [title*=town]")
	b.run(chromedp.Reload())
	b.showsPage("1–50 of 180 users", "777")
	b.says("list", `New "York" & Co`)

	b.run(chromedp.EmulateViewport(390, 844))
	b.fitsWidth()
	b.shoot("table-phone")
	checkSlowResponses(b)
	for len(b.errors) > 0 {
		if text := <-b.errors; !strings.Contains(text, "status of 400") {
			t.Errorf("the browser's console has an error: %s", text)
		}
	}
}

func checkFilters(b browser) {
	for text, want := range map[string]string{
		"777":                            "777",
		" user-007 ":                     "user-007",
		"LOVEL":                          "777",
		"lovelace ada ":                  "777",
		"Ada <ada+news@example.org>":     "777",
		"ada+news@example.org":           "777",
		"muller zoe attributes.logins<9": "user-000",
		"NOT attributes.address:*":       "777",
		`attributes."town, home"="New \"York\" & Co"`: "777",
		"group=7 OR attributes.logins>=178":           "777 user-178 user-179",
	} {
		ids := strings.Fields(want)
		b.find(text)
		b.lists(ids...)
		b.says("page", fmt.Sprintf("1–%d of %[1]d user", len(ids)))
		b.becomes("!document.querySelector('#list b')")
	}
	b.find("attributes.verified!=True")
	b.says("filter-error", "true")
	b.find("ada or lovelace") // words are never refused
	b.says("warning", "in capitals")
	b.says("source", "This query scans: no index can serve it")
	b.shoot("table-warning")
	b.find(`email="*@example.org"`)
	b.says("warning", "ordinary characters")
	b.find(`attributes."town, home":* AND name!="attributes.other"`)
	b.says("list", `New "York" & Co`)
	b.shows("#head [title*=other]", false)
	b.find("ada+news@example.org, nobody@example.org")
	b.shows("#head [title*=town]", false)
	b.lists("777")
	b.find("Kim In Su & Co")
	b.lists()
	b.says("page", "No users match")
	b.shows("#warning:not(:empty)", false)
	b.shows("#bulk", false)
	b.find(`attributes."år"=1`)
	b.says("source", "an index on attributes.år would serve it")
	b.find("id=777")
	b.says("source", "Found by lookups")
	b.find("Oslo")
	b.says("searched", "Searched in name and email, and whole values of id.")

	// The commands have the filter that the text stands for, quoted for a shell.
	b.find("777")
	b.says("commands", `--filter='id="777"' --dry-run`)
	b.shows("#searched:not(:empty)", false)
	b.find(`NOT name="CORP\\tom"`)
	b.says("commands", `--filter='NOT name="CORP'\\''\\'tom"'`)
	b.find(`name="Mei O'Roth"`)
	b.says("commands", `--filter='name="Mei O'\''Roth"'`)
	b.run(chromedp.Click("#bulk"))
	b.shoot("table-commands")
	b.run(chromedp.KeyEvent(kb.Escape))

	// The examples are valid, also together.
	b.press("#all")
	b.run(chromedp.Click("[popovertarget=examples]"))
	b.shoot("table-examples")
	b.run(execute("document.querySelectorAll('#examples button').forEach(e => e.click())"),
		chromedp.KeyEvent(kb.Enter))
	b.says("page", "No users match")

	b.find("group=7 OR group=8")
	b.run(execute("document.querySelector('#examples button').click()"))
	b.becomes("document.getElementById('filter').value.startsWith('(group=7 OR group=8) AND ')")

	// The gateway counts an emoji as one character, and a browser as two.
	b.find(`name="😀" AND plan="pro" AND group=7`)
	b.becomes(`document.querySelector('#filter-error mark')?.textContent === 'plan="pro"'`)
	b.becomes("document.activeElement.matches('#filter[aria-invalid]') && document.activeElement.selectionStart === 14")
	b.lists()
	b.shoot("table-error")
}

// checkKeyboard asks for the paying users, newest first, and works on their second page without a mouse.
func checkKeyboard(b browser) {
	slash := chromedp.Func(func(ctx context.Context, page *chromedp.Target) error { // KeyEvent would type it regardless
		_, err := cdp.Call(ctx, page, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: kb.KeyDown, Key: "/", Text: "/"})
		return err
	})
	b.run(chromedp.KeyEvent(kb.Tab), slash, chromedp.KeyEvent(`attributes.plan!="free"`+kb.Enter))
	b.says("page", "1–50 of 120 users")
	b.becomes("!document.querySelector('[aria-invalid], mark')")

	b.tabTo("#choose", kb.Enter)
	b.tabTo("[value='attributes.logins']", " ")
	b.says("head", "logins")
	b.shoot("table-columns")
	b.run(chromedp.KeyEvent(kb.Escape))
	b.focuses("#choose")

	b.tabTo("[aria-label='Sort by logins']", kb.Enter)
	b.showsPage("1–50 of 120 users", "user-001")
	b.focuses("[aria-sort=ascending] button")
	b.tabTo("[aria-label='Sort by created']", kb.Enter)
	b.showsPage("1–50 of 120 users", "user-179")
	b.focuses("[aria-sort=descending] button")
	b.shoot("console-light")
	b.press("#theme")
	b.shoot("console-dark")

	b.tabTo("#after", kb.Enter, chromedp.ModifierShift)
	b.showsPage("51–100 of 120 users", "user-104")
	b.tabTo("[aria-label='Change user-104']", kb.ArrowDown+kb.Enter)
	b.focuses("#user [name=name]")
	b.run(chromedp.KeyEvent(kb.End + " Jr" + kb.Enter))
	b.says("list", " Jr")
	b.focuses("[aria-label='Change user-103']")

	b.tabTo("[aria-label='Delete user-103']", kb.Enter)
	b.tabTo("#confirm .danger", kb.Enter)
	b.says("said", "user-103 deleted")
	b.showsPage("51–100 of 119 users", "user-104")
	b.focuses("[aria-label='Change user-101']")
	b.tabTo("#feed summary", "")
}

// holdQueries is a script that holds back each request with a filter, until the test calls respond.
const holdQueries = `const send = fetch, held = [];
  window.fetch = (url, options) => !url.includes('?filter=') ? send(url, options)
    : new Promise(resolve => held.push({url, signal: options.signal, resolve}));
  window.respond = (query, body, init) => {
    const i = held.findIndex(request => request.url.includes(query));
    return i >= 0 && !held.splice(i, 1)[0].resolve(new Response(body, init));
  }; 0`

// checkSlowResponses plays the gateway's part in long scans, with short pages, errors and late responses.
func checkSlowResponses(b browser) {
	b.run(execute(holdQueries))
	b.find("group=1")
	b.says("page", "Loading")
	b.becomes("held.length === 2")
	b.find("group=2")
	b.becomes("held.map(request => request.signal.aborted).join() === 'true,true,false,false'")

	b.becomes(`respond('/?filter=group%3D2', '[{"id":"a"}]', {headers: {Link: '<?after=1>; rel="next"'}})`)
	b.becomes(`respond('limit=49&after=1', '[{"id":"b"}]')`)
	b.becomes(`respond('/?filter=group%3D1', '[{"id":"late"}]') && respond('count?filter=group%3D1', '{"count":9}')`)
	b.says("page", "1–2 of …")

	// A rejected request is repeated, but not for ever.
	for range 3 {
		b.becomes(`respond('count', '{"status":503,"detail":"too many scans"}',
		  {status: 503, headers: {'Content-Type': 'application/problem+json', 'Retry-After': '0'}})`)
	}
	b.says("page", "1–2; no total: too many scans")
	b.lists("a", "b")
}
