package cli

import (
	"flag"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"tandem/gateway/api"
	"tandem/gateway/fake"
	"tandem/gateway/front"
	"tandem/gateway/router"
)

const ada = `{"id":"13AE742","name":"Ada","email":"ada@example.org","group":7}`

// ample is long enough that nothing in these tests is ever about time.
const ample = 20 * time.Second

// parkLinks blocks the links of a gateway for good, by a question whose answer nobody takes. They end only with the
// process: those of all earlier tests would go on dialling, and take most of the processor from later ones.
func parkLinks(w *router.Router) {
	for _, links := range w.Links {
		for _, link := range links {
			go func() { link.State <- make(chan api.NodeHealth) }()
		}
	}
}

// byLibrary has all requests served by net/http, so that the same tests show that it answers as the front does.
var byLibrary = flag.Bool("bylibrary", false, "serve plain requests by net/http, too")

// frontUnlessByLibrary returns what is left of a listener for net/http.
func frontUnlessByLibrary(t testing.TB, handler http.Handler, l net.Listener, stopping chan struct{}) net.Listener {
	if *byLibrary {
		return l
	}
	rest, over := front.New(handler, l, slog.New(slog.DiscardHandler), stopping)
	t.Cleanup(func() { <-over })
	return rest
}

// awaitLinks polls until all connections to a node are up, or all are down.
func awaitLinks(t testing.TB, nodes *router.Router, node int, up bool) {
	t.Helper()
	for end := time.Now().Add(fake.Patience); ; time.Sleep(2 * time.Millisecond) {
		fit := true
		for _, link := range nodes.Links[node] {
			state := make(chan api.NodeHealth, 1)
			link.State <- state
			s := <-state
			fit = fit && s.Up == up
		}
		if fit {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("the connections to node %d do not become up=%v", node, up)
		}
	}
}
