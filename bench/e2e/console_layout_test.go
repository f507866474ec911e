//go:build ignore

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// inView waits until an element is wholly inside the window, and not covered or cut off by another.
func (b browser) inView(selector string) {
	b.t.Helper()
	b.becomes(fmt.Sprintf(`(e => {
	  const box = e?.getBoundingClientRect();
	  return box?.top >= 0 && box.bottom <= innerHeight &&
	    [box.left + 2, box.right - 2].every(x => e.contains(document.elementFromPoint(x, box.top + box.height / 2)));
	})(document.querySelector(%q))`, selector))
}

// fitsWidth waits until neither the page nor anything that edits users can be scrolled sideways.
func (b browser) fitsWidth() {
	b.t.Helper()
	b.becomes(`[...document.querySelectorAll('html, #users .scroll, dialog, dialog p, textarea')]
	  .every(e => e.scrollWidth <= e.clientWidth)`)
}

// TestLayoutInBrowser checks what the first screen shows, and edits and deletes a user with long values on a phone.
func TestLayoutInBrowser(t *testing.T) {
	c := startTest(t, 3)
	id, long := strings.Repeat("W", 128), strings.Repeat("W", 2000)
	c.eventually(201, "POST", "/api/user",
		fmt.Sprintf(`{"id":%q,"name":%q,"email":%[2]q,"group":-9223372036854775808,"attributes":{"a":%[2]q}}`, id, long))
	const change, remove = "#list [aria-label^=Change]", "#list [aria-label^=Delete]"

	c.must(200, "GET", "/admin/nodes", "") // administration is not listed among the requests
	b := openBrowser(t, "http://"+c.plan.HTTP+"/")
	b.becomes("[...document.querySelectorAll('#operations td:first-child')].map(e => e.textContent).sort().join() === 'count,create,list'")

	b.becomes(`/up \d+ (s|min) · CPU \d+% of a core · memory \d+ MiB/.test(document.getElementById('nodes').textContent)`)

	c.launchJoiner("db-3")
	b.says("hints", "tandem nodes add db-3=")
	b.says("health", "Healthy")

	for _, width := range []int64{1440, 900, 768, 390} {
		b.run(chromedp.EmulateViewport(width, 844))
		for _, selector := range []string{"#health", "#filter", change, remove} {
			b.inView(selector)
		}
		b.becomes("document.getElementById('users').offsetWidth > innerWidth - 60")
		b.becomes("(e => e.scrollWidth <= e.clientWidth)(document.getElementById('operations').closest('.scroll'))")
		b.keep(fmt.Sprint("long-", width), chromedp.CaptureScreenshot())
	}
	b.fitsWidth()
	b.shoot("long-whole")

	b.press(change)
	b.inView("#user [type=submit]")
	b.fitsWidth()
	b.keep("long-edit", chromedp.CaptureScreenshot())
	b.submit(map[string]string{"group": "7"})
	b.says("said", "saved")
	b.fitsWidth()

	b.press(remove)
	b.inView("#confirm .danger")
	b.fitsWidth()
	b.keep("long-delete", chromedp.CaptureScreenshot())
	b.press("#confirm .danger")
	b.says("said", "deleted")
	b.says("operations", "delete")
}

// TestEditorOnALaptopInBrowser edits a user whose form is taller than the window.
func TestEditorOnALaptopInBrowser(t *testing.T) {
	c := startTest(t, 3)
	c.eventually(201, "POST", "/api/user", `{"id":"a","name":"Ada","email":"","group":1,"attributes":{"n":[1,2,3,4,5,6,7,8,9]}}`)
	b := openBrowser(t, "http://"+c.plan.HTTP+"/")
	b.run(chromedp.EmulateViewport(1366, 640)) // what a browser leaves of a screen of 1366×768

	b.press("[aria-label='Change a']")
	b.inView("#user [type=submit]")
	b.submit(map[string]string{"attributes": "{"})
	b.says("refused", "attributes: ")
	b.inView("#refused")
}
