//go:build ignore

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// weakeningNginx is an nginx configuration that turns ETags into weak ones, because it compresses JSON and speaks
// HTTP/1.1 to the gateway. It sends the gateway's address as Host, and no header that describes the original request.
const weakeningNginx = `server { listen 80; gzip on; gzip_types application/json;
	location /tandem/ { proxy_pass http://10.0.0.1:8080/; proxy_http_version 1.1; } }`

// openTab opens another page in the same browser.
func (b browser) openTab(address string) browser {
	b.t.Helper()
	ctx, closeTab := chromedp.NewContext(b.ctx)
	b.t.Cleanup(closeTab)
	if err := chromedp.Do(ctx); err != nil {
		b.t.Fatal(err)
	}

	tab := browser{b.t, ctx, nil}
	tab.run(chromedp.Navigate(address))
	return tab
}

// TestConsoleBehindProxyInBrowser uses the console with a token, over plain HTTP under a host name, where browsers send
// no Sec-Fetch-Site.
func TestConsoleBehindProxyInBrowser(t *testing.T) {
	c := startGuarded(t, "TANDEM_CORS_ORIGINS=*")
	const auth, bearer = "Authorization", "Bearer " + proxyToken
	c.must(201, "POST", "/api/user", `{"id":"ada","name":"Ada","email":"ada@example.org","group":7}`, auth, bearer)

	host := strings.Replace(startProxy(t, "nginx", weakeningNginx, c.plan.HTTP), "127.0.0.1", browserHost, 1)
	address := "http://" + host + "/tandem/"
	first := openBrowser(t, "http://anybody:"+proxyToken+"@"+host+"/tandem/")
	first.says("health", "Healthy")
	first.edit("ada", map[string]string{"group": "8"})
	first.says("said", "ada saved")
	first.becomes(fmt.Sprintf("document.getElementById('docs').href.endsWith(%q)", host+"/tandem/docs"))

	// A page of another origin cannot use the stored token, even with the console's header.
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<p>") }))
	defer site.Close()
	other := first.openTab(strings.Replace(site.URL, "127.0.0.1", browserHost, 1))
	other.run(execute(fmt.Sprintf(`Promise.allSettled([{}, {'Tandem-Page': 'console'}].flatMap(headers =>
	  ['cors', 'no-cors'].map(mode => fetch(%q, {method: 'POST', mode, credentials: 'include', headers,
	    body: new Blob(['{"name":"n","email":"e","group":1}'])})))).then(() => { window.done = true; }); 0`,
		address+"api/user")))
	other.becomes("window.done === true")
	if got := c.must(200, "GET", "/api/user/count", "", auth, bearer).body; got != "{\"count\":1}\n" {
		t.Errorf("another origin has created a user: %s", got)
	}

	// Open more tabs than the six connections that a browser allows per host.
	tabs := []browser{first}
	for range 7 {
		tab := first.openTab(address)
		tab.says("list", "ada@example.org")
		tabs = append(tabs, tab)
	}

	// nginx responds 502 while the gateway is down.
	c.kill(c.plan.Nodes)
	for _, tab := range tabs {
		tab.says("health", "not responding")
	}
	awaitText(t, "a tab's status stream", func() (statuses string, _ error) {
		for _, tab := range tabs {
			seen := tab.get(chromedp.Evaluate[string](`performance.getEntriesByType('resource')
			  .filter(e => e.name.endsWith('events')).map(e => e.responseStatus).join()`))
			statuses += seen + ","
		}
		return statuses, nil
	}, "502")
	last := tabs[len(tabs)-1]
	last.run(execute("document.getElementById('all').click()"))
	last.says("said", "502")

	c.start(c.plan.Nodes)
	for _, tab := range tabs {
		tab.says("health", "Healthy")
	}
	last.becomes("document.getElementById('said').textContent === ''")

	// The tabs share one stream of updates, which the newest tab owns. When that tab is closed, the others must keep
	// updating.
	owner := first.openTab(address)
	owner.says("health", "Healthy")
	if err := chromedp.Cancel(owner.ctx); err != nil {
		t.Fatal(err)
	}
	c.kill(1)
	first.becomes("document.querySelector('.state.dead') !== null")
}
