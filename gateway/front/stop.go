package front

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"os"
	"syscall"
	"time"

	"tandem/gateway/metrics"
)

// ShutdownTimeout limits the wait for requests in flight after the drain period. It exceeds readTimeout, so that the
// last upload can finish.
const ShutdownTimeout = readTimeout + 2*time.Second

// Server is a running front and its net/http server.
type Server struct {
	listener    net.Listener
	server      *http.Server
	Stopping    chan struct{}   // closing it makes the front end its idle connections
	Served      chan error      // the result of server.Serve, which returns after the front's last connection
	openQueries chan chan<- int // queries the number of HTTP/1 connections that server has open
}

// Serve serves a listener. The front calls plain for plain requests, and net/http calls other for the rest.
func Serve(listener net.Listener, plain, other http.Handler, draining <-chan struct{}, m metrics.Metrics,
	log *slog.Logger) Server {
	s := Server{listener: listener, server: NewHTTPServer(closeWhenDraining(draining, other), log),
		Stopping: make(chan struct{}), Served: make(chan error, 1), openQueries: make(chan chan<- int)}

	changes := make(chan int)
	go countOpen(changes, s.openQueries)
	s.server.ConnState = func(conn net.Conn, state http.ConnState) {
		if _, isHTTP2 := conn.(*tls.Conn); isHTTP2 {
			return
		}

		switch state {
		case http.StateNew:
			changes <- 1
		case http.StateClosed, http.StateHijacked:
			changes <- -1
		}
	}

	rest, _ := New(closeWhenDraining(draining, plain), listener, log, s.Stopping)
	go func() { s.Served <- s.server.Serve(WithProblemResponses(rest, m)) }()

	return s
}

// countOpen is the loop that adds up changes to the number of open connections.
func countOpen(changes <-chan int, queries <-chan chan<- int) {
	for open := 0; ; {
		select {
		case change := <-changes:
			open += change
		case reply := <-queries:
			reply <- open
		}
	}
}

// closeWhenDraining ends each connection after its next response once the gateway drains. That is the only safe way to
// end a connection: closing an idle one can race with a new request, whose sender cannot tell that it was ignored.
func closeWhenDraining(draining <-chan struct{}, handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if signaled(draining) {
			MarkLast(w.Header())
		}

		handler.ServeHTTP(w, r)
	})
}

// Shutdown stops accepting connections and waits for the response to every request that has begun. It reports whether
// that happened within ShutdownTimeout.
func Shutdown(s Server) bool {
	ctx, cancel := context.WithTimeout(context.Background(), ShutdownTimeout)
	defer cancel()

	_ = s.listener.Close()
	close(s.Stopping)

	select {
	case <-s.Served:
	case <-ctx.Done():
		return false
	}

	// net/http's Shutdown drops a request whose head it has not read yet, so use it only to end HTTP/2 connections.
	for open := make(chan int, 1); ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		s.server.SetKeepAlivesEnabled(false) // also closes the connections that have become idle
		s.openQueries <- open
		if <-open == 0 {
			return s.server.Shutdown(ctx) == nil
		}
	}

	return false
}

// Drain makes the readiness check fail and keeps serving for --drain, so that load balancers can move traffic away.
// Ctrl-C skips the wait, and a second signal ends it.
func Drain(draining chan<- struct{}, period time.Duration, first os.Signal, signals <-chan os.Signal) {
	close(draining)
	if first != syscall.SIGTERM {
		return
	}

	select {
	case <-time.After(period):
	case <-signals:
	}
}
