//go:build ignore

package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// activeApplication is a script that counts in the user ada before each request of the page, so that no ETag ever lasts.
// It also applies the update "race" once, in the moment between the page's last read and its write.
const activeApplication = `const send = fetch;
  const update = body => send('api/user/ada', {method: 'PATCH', headers: {'Content-Type': 'application/json'}, body});
  window.urls = '';
  window.fetch = async (url, options) => {
    urls += url;
    await update('{"increment":{"attributes.calls":1}}');
    if (window.race && /POST|PUT|DELETE/.test(options.method)) await update(race).then(() => { race = ''; });
    return send(url, options);
  }; 0`

// openActive creates the user ada, and opens a console for which she is always active.
func openActive(t *testing.T, attributes string) (browser, *testCluster) {
	t.Helper()
	c := startTest(t, 3)
	c.must(201, "POST", "/api/user", `{"id":"ada","name":"Ada \"*\" L","email":"","group":0,"attributes":{`+attributes+`}}`)
	b := openBrowser(t, "http://"+c.plan.HTTP+"/")
	b.lists("ada")
	b.run(execute(activeApplication))
	return b, c
}

// race sets the update that activeApplication makes just before the page's next write.
func (b browser) race(update string) {
	b.t.Helper()
	b.run(execute(fmt.Sprintf("window.race = %q", update)))
}

// change opens the form for ada, and replaces parts of her attributes, which are given in pairs.
func (b browser) change(pairs ...string) {
	b.t.Helper()
	b.press("[aria-label='Change ada']")
	b.shows("#edit", true)
	for i := 0; i < len(pairs); i += 2 {
		b.rewrite(pairs[i], pairs[i+1])
	}
}

// adaHas checks that the JSON of the stored user contains each text.
func (c *testCluster) adaHas(texts ...string) {
	c.t.Helper()
	got := c.must(200, "GET", "/api/user/ada?include=private", "").body
	for _, text := range texts {
		if !strings.Contains(got, text) {
			c.t.Fatalf("got %s, want it to contain %s", got, text)
		}
	}
}

func (c *testCluster) callsOfAda() int {
	c.t.Helper()
	var user struct{ Attributes struct{ Calls int } }
	succeed(c.t, json.Unmarshal([]byte(c.must(200, "GET", "/api/user/ada", "").body), &user))
	return user.Attributes.Calls
}

func TestActiveUserInBrowser(t *testing.T) {
	long := strings.Repeat("é", 1100)
	b, c := openActive(t, `"calls":0,"plan":"free","big":12345678901234567890,"a.\" OR *":"%x\" OR id:*\\","none":null,`+
		`"blank":"","on":true,"team":{"roles":["a","b"],"seats":-1.50},"log":[1],"long":"`+long+`"`)

	// A filter can state each of these values, so an edit that names them all needs no ETag.
	b.change(`"plan": "free"`, `"plan": "pro", "new": {"k": 1}`, "7890,", "7891,", "%x", "y", `"none": null`, `"none": 1`,
		`"blank": "",`, "", "true", "false", "-1.50", "2", `"b"`, `"c"`)
	calls := c.callsOfAda()
	b.race(`{"add":{"attributes.team.roles":["raced"]}}`)
	b.submit(map[string]string{"name": "Ada", "email": "ada@example.org", "group": "9007199254740993"})
	b.shows("dialog", false)
	c.adaHas(`"name":"Ada","email":"ada@example.org","group":9007199254740993`, `"new":{"k":1}`, `"plan":"pro",`+
		`"big":12345678901234567891,"a.\" OR *":"y\" OR id:*\\","none":1,"on":false,"team":{"roles":["a","raced","c"],"seats":2}`)
	if got := c.callsOfAda(); got < calls+3 { // the session, the read and the write
		t.Errorf("the counter went from %d to %d", calls, got)
	}

	// A conflict is found even after the last read, and the typing stays.
	for _, step := range []struct{ old, typed, race, says, saved string }{
		{`"pro"`, `"gold"`, `"plan":"team"`, `attributes.plan is now "team"`, `"plan":"gold"`},
		{"7891", "7000", `"big":12345678901234567892`, "is now 12345678901234567892", `"big":12345678901234567000`},
		{`"k": 1`, `"k": 1, "l": 2`, `"new":{"k":1,"l":3}`, "attributes.new.l is now 3", `"l":2`},
		{`"k": 1`, `"k": 4`, `"new":{"k":null}`, "attributes.new.k is now not set", `"k":4`},
	} {
		b.change(step.old, step.typed)
		b.race(`{"attributes":{` + step.race + "}}")
		b.submit(nil)
		b.says("refused", step.says)
		b.shoot("console-conflict")
		b.submit(nil)
		b.shows("dialog", false)
		c.adaHas(step.saved)
	}

	// A filter would take this array for the text that was there, but the comparison does not.
	b.change(`"gold"`, `"free"`)
	c.must(200, "PATCH", "/api/user/ada", `{"attributes":{"plan":["gold"]}}`)
	b.submit(nil)
	b.says("refused", `attributes.plan is now ["gold"]`)
	b.press("#user [value=cancel]")
	b.agree("Discard your edits?")

	// No filter can state these values, so the person decides.
	b.change(long, "short", `"log": [`, `"log": [0,`)
	b.submit(nil)
	b.press("#confirm[open] [value=no]")
	b.says("refused", "written too often")
	c.adaHas(long, `"log":[1]`)
	b.submit(nil)
	b.agree("Overwrite attributes.log, attributes.long?")
	b.shows("dialog", false)
	c.adaHas(`"log":[0,1],"long":"short"`)

	// So it is with the counter itself, after a second conflict.
	b.change(`"calls": `, `"calls": -100`)
	b.submit(nil)
	b.says("refused", "attributes.calls is now")
	b.submit(nil)
	b.agree("Overwrite attributes.calls?")
	b.shows("dialog", false)
	c.adaHas(`"calls":-`)

	checkActiveDeletes(b, c)
}

func checkActiveDeletes(b browser, c *testCluster) {
	b.find("attributes.on=false")
	for _, step := range []struct{ race, says string }{
		{`{"name":"Eve"}`, "Changed meanwhile, and so left alone: ada"},
		{`{"email":"eve@example.org"}`, "Changed meanwhile, and so left alone: ada"},
		{`{"attributes":{"on":true}}`, "No longer selected by the filter, and so left alone: ada"},
	} {
		b.lists("ada")
		b.race(step.race)
		b.press("[aria-label='Delete ada']")
		b.run(execute("document.getElementById('warning').textContent = ''"))
		b.agree("Delete this user?")
		b.says("warning", step.says)
		c.must(200, "GET", "/api/user/ada", "")
	}

	b.find("attributes.on=true")
	b.lists("ada")
	c.must(200, "POST", "/api/user/batch", `{"op":"replace","created":"2019-05-01T09:30:00Z","user":{"id":"ada",`+
		`"name":"Eve","email":"eve@example.org","group":0,"attributes":{"on":true}}}`, "Content-Type", "application/x-ndjson")
	b.press("[aria-label='Delete ada']")
	b.agree("Delete this user?")
	b.says("warning", "Changed meanwhile")

	b.press("[aria-label='Delete ada']")
	b.agree("Delete this user?")
	b.says("said", "ada deleted")
	c.must(404, "GET", "/api/user/ada", "")
}

func TestWordsForPrivateValuesInBrowser(t *testing.T) {
	b, c := openActive(t, `"password":"s3cret","login_blocked":null`)
	for _, key := range []string{"password", "login_blocked"} {
		c.eventually(200, "PUT", "/admin/private/"+key, "")
	}

	b.change()
	b.press("#reveal")
	b.says("private-hint", "This user has password.")
	b.rewrite("null", "true")
	b.rewrite("s3cret", "typed")
	b.submit(nil)
	b.says("confirm-detail", "login_blocked will be stored as you typed it.")
	b.says("confirm-detail", "password will be stored as you typed it, without hashing.")
}

func TestPrivateAttributesInBrowser(t *testing.T) {
	b, c := openActive(t, `"plan":"free","password":"s3cret","login_blocked":true,"failures":5`)
	for _, key := range []string{"password", "login_blocked", "failures"} {
		c.eventually(200, "PUT", "/admin/private/"+key, "")
	}
	hidesSecret := "!(document.body.innerHTML + " + attributesField + ".value + urls).includes('s3cret')"
	reveal := func() {
		b.press("#reveal")
		b.rewrite("s3cret", "s3cret")
	}

	// Showing them is no edit, and does not put them in the table.
	b.change()
	b.becomes(hidesSecret + " && !urls.includes('private')")
	reveal()
	b.shoot("console-private")
	b.submit(nil)
	b.says("said", "ada is unchanged")
	b.press("#choose")
	b.says("choices", "attributes.plan")
	b.becomes(hidesSecret + " && !document.getElementById('choices').textContent.includes('password')")
	b.press("#choose")

	// Showing them keeps the typing, and saving writes none back.
	b.change(`"free"`, `"pro"`)
	b.becomes(hidesSecret)
	reveal()
	b.race(`{"attributes":{"failures":6}}`)
	b.submit(nil)
	b.shows("dialog", false)
	c.adaHas(`"plan":"pro","password":"s3cret","login_blocked":true,"failures":6`)

	// Clearing the text asks first.
	b.change()
	reveal()
	b.submit(map[string]string{"attributes": ""})
	b.says("confirm-detail", "The private attribute password will be removed.")
	b.press("#confirm[open] [value=no]")
	b.press("#user [value=cancel]")
	b.agree("Discard your edits?")
	b.shows("dialog", false)
	b.becomes(hidesSecret)

	// A block is lifted, and a conflict is found as for any attribute.
	b.change()
	reveal()
	b.rewrite(`"login_blocked": true,`, "")
	b.rewrite("s3cret", "typed")
	b.race(`{"attributes":{"password":"reset"}}`)
	b.submit(nil)
	b.agree("Overwrite")
	b.says("refused", `attributes.password is now "reset"`)
	b.rewrite("typed", "reset")
	b.submit(nil)
	b.agree("Overwrite login_blocked?")
	b.shows("dialog", false)
	b.becomes(hidesSecret)
	c.adaHas(`"password":"reset","failures":6`)

	// A null removes a hidden one, and outlasts a conflict.
	b.change(`"pro"`, `"gold", "failures": null`)
	b.race(`{"attributes":{"plan":"team"}}`)
	b.submit(nil)
	b.agree("Overwrite failures?")
	b.says("refused", `attributes.plan is now "team"`)
	b.submit(nil)
	b.agree("Overwrite failures?")
	b.shows("dialog", false)
	c.adaHas(`"plan":"gold","password":"reset","calls"`)
}

func TestTypeChangesInBrowser(t *testing.T) {
	const stored = `"n":500,"o":{"on":true},"ids":[1,2],"mixed":[1,"a"],"orgs":[{"id":7}],"none":null`
	c := startTest(t, 3)
	c.must(201, "POST", "/api/user", `{"id":"ada","name":"","email":"","group":0,"attributes":{`+stored+`}}`)
	b := openBrowser(t, "http://"+c.plan.HTTP+"/")
	submit := func(pairs ...string) {
		b.submit(map[string]string{"attributes": "{" + strings.NewReplacer(pairs...).Replace(stored) + "}"})
	}

	b.change()
	for _, step := range []struct{ old, typed, says string }{
		{"true", `"true"`, "attributes.o.on was a boolean, and would be a string."},
		{`{"on":true}`, "[]", "attributes.o was an object, and would be an array."},
		{"[1,2]", `[1,2,"3"]`, "attributes.ids[] was a number, and would be a string."},
		{`[1,"a"]`, `["1","a"]`, "attributes.mixed[] was a number, and would be a string."},
		{"7", "null", "attributes.orgs[].id was a number, and would be null."},
		{"500", `"500"`, "attributes.n was a number, and would be a string."},
	} {
		submit(step.old, step.typed)
		b.says("confirm-detail", step.says)
		b.keep("console-type", chromedp.CaptureScreenshot())
		b.press("#confirm[open] [value=no]")
		b.shows("#user [aria-disabled]", false)
		c.adaHas(stored)
	}
	b.submit(nil)
	b.agree("Change the type")
	b.shows("dialog", false)
	c.adaHas(`"n":"500"`)

	// None of these changes a type.
	b.change()
	submit("500", `"6"`, `"on":true`, `"off":0`, "[1,2]", "[2.5]", `[1,"a"]`, `["a",1,2]`, "null", `"set"`)
	b.shows("dialog", false)
	c.adaHas(`"n":"6","o":{"off":0},"ids":[2.5],"mixed":["a",1,2],"orgs":[{"id":7}],"none":"set"`)
}
