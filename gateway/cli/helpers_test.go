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

// ample is a timeout that these tests never reach.
const ample = 20 * time.Second

// parkLinks blocks a router's links forever with a query whose response is never read. Links cannot be stopped, and
// would otherwise keep redialing and starve later tests of CPU.
func parkLinks(w *router.Router) {
	for _, links := range w.Links {
		for _, link := range links {
			go func() { link.State <- make(chan api.NodeHealth) }()
		}
	}
}

// byLibrary serves all requests through net/http, so that the same tests show that it responds like the front.
var byLibrary = flag.Bool("bylibrary", false, "serve plain requests by net/http, too")

// frontUnlessByLibrary starts the front, unless -bylibrary is set, and returns the listener for net/http.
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
