//go:build ignore

package e2e

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// shows waits until some element that matches a selector is visible, or until none is.
func (b browser) shows(selector string, want bool) {
	b.t.Helper()
	b.becomes(fmt.Sprintf("[...document.querySelectorAll(%q)].some(e => e.checkVisibility()) === %t", selector, want))
}

// asAdmin is the header of the admin in TestRolesInBrowser, where each token is its role's name.
var asAdmin = []string{"Authorization", "Bearer admin"}

// TestRolesInBrowser works with each role on accounts that have unique and private attributes.
func TestRolesInBrowser(t *testing.T) {
	roles := []string{"monitor", "read", "write", "admin"}
	file := filepath.Join(t.TempDir(), "tokens")
	var tokens []byte
	for _, role := range roles {
		tokens = fmt.Appendf(tokens, "%x %s <b>desk\n", sha256.Sum256([]byte(role)), role)
	}
	if err := os.WriteFile(file, tokens, 0o600); err != nil {
		t.Fatal(err)
	}

	c := startGuarded(t, "TANDEM_TOKENS="+file, "TANDEM_OPEN_CONSOLE=true")
	for _, user := range []string{
		`"id":"a","name":"Diego","attributes":{"user-name":"Zorro","phone":"+4712345678","secret":"s3cret","zip":12}`,
		`"id":"b","name":"Zorro group","attributes":{"user-name":"github:4*2","zip":"12"}`,
		`"id":"c","name":"Zorro Jr"`,
		`"id":"d","name":"Zorro Sr"`,
		`"id":"e","name":"Zorro III"`,
	} {
		c.must(201, "POST", "/api/user", `{"email":"","group":1,`+user+"}", asAdmin...)
	}
	for _, path := range []string{"private/secret", "unique/attributes.user-name+ignore-case",
		"unique/attributes.phone+per-group", "unique/attributes.secret"} {
		c.eventually(200, "PUT", "/admin/"+path, "", asAdmin...)
	}
	if got := c.must(200, "GET", "/session.json", "", "Authorization", "Bearer monitor").body; strings.Contains(got, "Keys") {
		t.Errorf("monitor learns the private keys: %s", got)
	}

	b := openBrowser(t, "about:blank")
	for _, role := range roles {
		host := strings.Replace(c.plan.HTTP, "127.0.0.1", role+".localhost", 1) // a browser keeps one token per host
		b.run(chromedp.Navigate("http://anybody:"+role+"@"+host+"/session.json"),
			chromedp.Navigate("http://"+host+"/?columns=id,name,attributes.zip,created"))
		checkOffers(b, role)
	}
	checkPastedValues(b)
	checkQuestions(b, c)
	checkSelection(b, c)
}

func checkOffers(b browser, role string) {
	mayRead, mayWrite := role != "monitor", role == "write" || role == "admin"
	b.says("who", "<b>desk"+role)
	b.says("unique", "Unique: phone per group, secret, user-name")
	b.shows("#list tr, #feed", mayRead)
	for _, selector := range []string{"#new", "#list input", "[aria-label^=Delete]"} {
		b.shows(selector, mayWrite)
	}
	for _, width := range []int64{1440, 390} {
		b.run(chromedp.EmulateViewport(width, 844))
		b.shoot(fmt.Sprint(role, "-", width))
	}
	b.fitsWidth()
	b.becomes("document.getElementById('list').getBoundingClientRect().top < innerHeight / 2")
	if !mayRead {
		return
	}

	b.press("[data-id=a]")
	b.says("private-hint", "not shown: secret")
	b.shows("#user [type=submit], #user :read-write", mayWrite)
	b.shows("#reveal", role == "admin")
	if role != "admin" {
		b.says("private-hint", "needs a token with the permission private")
	}
	b.keep(role+"-edit", chromedp.CaptureScreenshot())
	if role == "write" {
		b.rewrite(`"Zorro"`, `"Zorro", "secret": null`)
		b.submit(nil)
		b.says("refused", "the private attribute secret needs a token")
		b.rewrite(`, "secret": null`, "")
	}
	b.becomes("!(document.body.innerHTML + " + attributesField + ".value).includes('s3cret')")
	b.run(chromedp.KeyEvent(kb.Escape))
	b.shows("dialog", false)
}

func checkPastedValues(b browser) {
	for text, want := range map[string]string{"+4712345678": "a", "+47 (123) 45-678": "a", "github:4*2": "b",
		"Zorro group": "b", "s3cret": ""} {
		b.find(text)
		b.lists(strings.Fields(want)...)
		b.shows("#warning:not(:empty)", false)
	}
	b.find("attributes.zip")
	b.says("filter-error", "attributes.zip")

	b.find("zorro")
	b.showsPage("1–5 of 5 users", "a")
	b.becomes(`['a', 'b'].map(id => document.querySelector('[data-id=' + id + '] [data-field=zip]').textContent)
	  .join() === '12,"12"'`)
}

// checkQuestions declines and then agrees to lose an edit, and to overwrite a secret.
func checkQuestions(b browser, c *testCluster) {
	b.press("[data-id=a]")
	b.rewrite("Zorro", "Fox")
	for range 3 { // a browser lets a page refuse only one cancel event in a row
		b.run(chromedp.KeyEvent(kb.Escape))
		b.shows("#confirm", true)
		b.run(chromedp.KeyEvent(kb.Escape))
		b.shows("#confirm", false)
		b.shows("#edit", true)
	}
	b.run(chromedp.KeyEvent(kb.Escape))
	b.agree("Discard your edits?")
	b.shows("dialog", false)

	expect := func(secret string) {
		b.t.Helper()
		if got := c.must(200, "GET", "/api/user/a?include=private", "", asAdmin...).body; !strings.Contains(got, secret) {
			b.t.Errorf("got %s, want the secret %s", got, secret)
		}
	}
	b.press("[data-id=a]")
	b.rewrite(`"Zorro"`, `"Zorro", "secret": "typed"`)
	b.submit(nil)
	b.shows("#confirm", true)
	b.keep("overwrite", chromedp.CaptureScreenshot())
	b.press("#confirm [value=no]")
	b.shows("#user [aria-disabled]", false)
	expect("s3cret")
	b.submit(nil)
	b.agree("Overwrite secret?")
	b.says("said", "a saved")
	expect("typed")
}

// checkSelection deletes four of five users. After they were shown, one has changed, and another is gone.
func checkSelection(b browser, c *testCluster) {
	b.press("#head input")
	b.press("[aria-label='Select d']")
	b.says("remove", "Delete 4 users")
	b.shoot("selected-390")
	b.run(chromedp.EmulateViewport(1440, 844))
	b.press("#remove")
	b.shoot("selected-1440")
	c.must(200, "PUT", "/api/user", `{"id":"b","name":"Zorro II"}`, asAdmin...)
	c.must(204, "DELETE", "/api/user/e", "", asAdmin...)
	b.agree("Delete these 4 users?")
	b.says("said", "2 users deleted")
	b.says("warning", "left alone: b")
	b.says("warning", "Already deleted: e")
	b.lists("b", "d")
	b.shows("#remove", false)
	b.shoot("deleted")
}
