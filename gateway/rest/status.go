package rest

import (
	"bytes"
	"fmt"
	"net/http"
	"time"

	"tandem/gateway/admin"
	"tandem/wire/api"
)

const (
	overviewTimeout   = 5 * time.Second  // how long GET /status waits for an overview
	eventWriteTimeout = 10 * time.Second // how long a client may take to receive an event before it is disconnected
)

// serveStatus handles GET /status, which returns the latest overview of the cluster.
func serveStatus(service *Service, _ *call) response {
	overviews := make(chan []byte, 1)
	service.Monitor.Subscriptions <- admin.Subscription{Out: overviews}
	defer func() { service.Monitor.Subscriptions <- admin.Subscription{Out: overviews, Cancel: true} }()

	select {
	case overview := <-overviews:
		return response{status: http.StatusOK, body: overview}
	case <-time.After(overviewTimeout):
		return problem(api.CodeUnavailable, "timed out waiting for the nodes to report their status")
	}
}

// eventsHandler returns the handler of GET /status/events, which streams each new overview as a server-sent event.
func eventsHandler(service *Service) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		w.Header().Set("Cache-Control", "no-store, no-transform")
		w.Header().Set("X-Accel-Buffering", "no") // otherwise nginx holds events back until its buffer is full
		if r.Method == http.MethodHead {
			return
		}

		// Clear the read deadline. If it expired during the stream, the server would assume that the client is gone and
		// cancel the request.
		controller := http.NewResponseController(w)
		_ = controller.SetReadDeadline(time.Time{})

		overviews := make(chan []byte, 1)
		service.Monitor.Subscriptions <- admin.Subscription{Out: overviews}
		defer func() { service.Monitor.Subscriptions <- admin.Subscription{Out: overviews, Cancel: true} }()

		for {
			select {
			case overview := <-overviews:
				_ = controller.SetWriteDeadline(time.Now().Add(eventWriteTimeout))
				if _, err := fmt.Fprintf(w, "data: %s\n\n", bytes.TrimSpace(overview)); err != nil {
					return
				}
				if err := controller.Flush(); err != nil {
					return
				}
			case <-r.Context().Done():
				return
			case <-service.Draining: // an open stream would delay the shutdown; the browser reconnects
				return
			}
		}
	}
}
