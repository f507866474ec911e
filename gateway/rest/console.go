package rest

import (
	"bytes"
	"embed"
	"fmt"
	"net/http"
	"time"

	"github.com/julienschmidt/httprouter"

	"tandem/gateway/status"
)

// consoleFiles are the console's page and what it needs: nothing is loaded from elsewhere.
//
//go:embed console
var consoleFiles embed.FS

// isOfConsole tells whether a path is that of a file of the console, or of what the console shows.
func isOfConsole(path string) bool {
	for _, r := range served {
		if r.path == path {
			return r.operation == "console" || r.operation == "status"
		}
	}
	return false
}

// consolePolicy keeps a browser from loading anything from elsewhere, and other pages from framing the console.
const consolePolicy = "default-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// withConsolePolicy makes the route of one of the console's files. It ignores a query, which links and proxies add
// to the address of a page.
func withConsolePolicy(handle httprouter.Handle) httprouter.Handle {
	return func(w http.ResponseWriter, r *http.Request, params httprouter.Params) {
		w.Header().Set("Content-Security-Policy", consolePolicy)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		r = r.Clone(r.Context())
		r.URL.RawQuery = ""
		handle(w, r, params)
	}
}

// eventFor is how long a console may take to receive an overview before it is cut off.
const eventFor = 10 * time.Second

// showEvents makes the handler of server-sent events: each is an overview, as /status answers it.
func showEvents(service *Service) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		out, connection := make(chan []byte, 1), http.NewResponseController(w)
		w.Header().Set("Content-Type", "text/event-stream")
		w.Header().Set("Cache-Control", "no-store")
		if r.Method == http.MethodHead {
			return
		}
		_ = connection.SetReadDeadline(time.Time{}) // else it would count as gone when a request must have arrived
		service.Monitor.Subscriptions <- status.Subscription{Out: out}
		defer func() { service.Monitor.Subscriptions <- status.Subscription{Out: out, Cancel: true} }()
		for {
			select {
			case text := <-out:
				_ = connection.SetWriteDeadline(time.Now().Add(eventFor))
				if _, err := fmt.Fprintf(w, "data: %s\n\n", bytes.TrimSpace(text)); err != nil {
					return
				}
				if connection.Flush() != nil {
					return
				}
			case <-r.Context().Done():
				return
			case <-service.Draining: // a stream would hold up the stop; the browser connects again
				return
			}
		}
	}
}

// overviewTimeout limits how long GET /status waits for an overview.
const overviewTimeout = 5 * time.Second

// showStatus answers GET /status: the newest overview.
func showStatus(service *Service, c *call) response {
	out := make(chan []byte, 1)
	service.Monitor.Subscriptions <- status.Subscription{Out: out}
	defer func() { service.Monitor.Subscriptions <- status.Subscription{Out: out, Cancel: true} }()
	select {
	case text := <-out:
		return response{status: http.StatusOK, body: text}
	case <-c.http.Context().Done():
	case <-time.After(overviewTimeout):
	}
	return problem(http.StatusServiceUnavailable, "the nodes could not be asked in time", nil)
}
