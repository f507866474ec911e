//go:build ignore

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// attributesField is an expression for the editor of the attributes.
const attributesField = "document.getElementById('user').elements.attributes"

// rewrite replaces a part of the attributes in the form once it is open, without saving it.
func (b browser) rewrite(old, replacement string) {
	b.t.Helper()
	b.becomes(fmt.Sprintf("document.getElementById('edit').open && %s.value.includes(%q)", attributesField, old))
	b.run(execute(fmt.Sprintf("%[1]s.value = %[1]s.value.replace(%q, %q)", attributesField, old, replacement)))
}

// TestAttributesInBrowser edits attributes that JSON.parse and JSON.stringify would not preserve.
func TestAttributesInBrowser(t *testing.T) {
	const untouched = `"big":12345678901234567890,"one":1.0,"10":-0,"2":1E400,"group":5,"none":null,` +
		`"__proto__":{"a":[null,{},[]]},"<b>":"<img src=x>\r\n\u0000\\\"é😀"`

	c := startTest(t, 3)
	expect := func(attributes string) {
		t.Helper()
		if attributes != "" {
			attributes = `,"attributes":{` + attributes + "}"
		}
		want := `{"id":"ada","name":"Ada","email":"","group":0` + attributes + "}\n"
		if got := c.must(200, "GET", "/api/user/ada", "").body; got != want {
			t.Fatalf("got  %swant %s", got, want)
		}
	}

	b := openBrowser(t, "http://"+c.plan.HTTP+"/")
	b.press("#feed summary")
	b.says("feed-state", "The last 20 writes")
	b.press("#new")
	first := `"address":{"city":"London","zip":"N1"},"role":"admin",` + untouched
	b.submit(map[string]string{"id": "ada", "name": "Ada", "attributes": "{" + first + "}"})
	b.says("said", "ada saved")
	expect(first)
	b.press("#choose")
	b.press("#choices [value$=big]")
	b.press("#choices [value*='<b>']")
	b.press("#choose")
	b.says("list", "12345678901234567890")
	b.says("list", "<img src=x>")
	b.says("writes", first)
	b.becomes("!document.querySelector('main img, #table b, #choices b')")

	meta := c.must(200, "GET", "/api/user/ada?include=meta", "").body
	_, created, _ := strings.Cut(meta, `"created":"`)
	created, _, _ = strings.Cut(created, `"`)
	b.becomes(fmt.Sprintf("document.querySelector('#list time').dateTime === %q", created))

	// Another order or spelling of the same attributes is no edit.
	b.press("[aria-label='Change ada']")
	b.says("created", created)
	same := `{"role":"\u0061dmin","address":{"zip":"N1","city":"London"},` + untouched + "}"
	b.submit(map[string]string{"attributes": same})
	b.says("said", "ada is unchanged")

	// What cannot be saved as it is shown is refused.
	b.press("[aria-label='Change ada']")
	b.rewrite(`"N1"`, `"N1"`)
	b.shoot("console-edit")
	b.run(chromedp.EmulateViewport(390, 844))
	b.keep("console-edit-phone", chromedp.CaptureScreenshot())
	for text, refusal := range map[string]string{
		`{"role":}`:                 "attributes: Unexpected token",
		`["role"]`:                  "expected a JSON object",
		`{"a":{"b":1,"\u0062":2}}`:  "repeated key",
		`{"address":{"city":null}}`: "attributes.address.city: an update cannot store null",
		`{"a":"` + strings.Repeat("x", 1<<14) + `"}`: "at most 16384 bytes",
	} {
		b.submit(map[string]string{"attributes": text})
		b.says("edit", refusal)
	}
	b.press("#user [value=cancel]")
	b.agree("Discard your edits?")
	expect(first)

	// Edits are not saved over another client's change of the same value. They are applied to the new version, and saved
	// at the second attempt.
	b.press("[aria-label='Change ada']")
	b.rewrite(`"role": "admin",`, `"price": 2.50,`)
	b.rewrite(`"London",`, `"Paris"`)
	b.rewrite(`"zip": "N1"`, "")
	c.must(200, "PUT", "/api/user", `{"id":"ada","attributes":{"address":{"zip":"N2","floor":3.0}}}`)
	b.submit(nil)
	b.says("edit", "changed meanwhile")
	expect(`"address":{"city":"London","zip":"N2","floor":3.0},"role":"admin",` + untouched)
	b.submit(nil)
	b.says("said", "ada saved")
	expect(`"address":{"city":"Paris","floor":3.0},` + untouched + `,"price":2.50`)

	// A private attribute is not shown, and survives the removal of all others.
	c.eventually(200, "PUT", "/admin/private/password", "")
	c.must(200, "PUT", "/api/user", `{"id":"ada","attributes":{"password":"hash","seen":"later"}}`)
	b.says("writes", "later")
	b.press("[aria-label='Change ada']")
	b.rewrite("later", "later")
	b.becomes("!(document.body.innerHTML + " + attributesField + ".value).includes('hash')")
	b.submit(map[string]string{"attributes": " "})
	b.becomes("!document.getElementById('edit').open")
	expect("")
	if got := c.must(200, "GET", "/api/user/ada?include=private", "").body; !strings.Contains(got, "hash") {
		t.Errorf("the password is gone: %s", got)
	}
}
