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
	"tandem/internal/host"
	"tandem/wire/api"
)

// maxHeaderBytes limits a request's headers; net/http allows 4 KiB more than this.
const maxHeaderBytes = 16 << 10

const (
	readTimeout  = 10 * time.Second // the time allowed for a request to arrive completely
	WriteTimeout = 15 * time.Second // the time allowed for the client to read a response
	idleTimeout  = 2 * time.Minute  // the time allowed between two requests on a connection
)

// ShutdownTimeout limits the wait for requests in flight after the drain period. It exceeds readTimeout, so that a
// request whose body is still arriving can finish.
const ShutdownTimeout = readTimeout + 2*time.Second

// shutdownPoll is how often Shutdown checks whether the connections have ended.
const shutdownPoll = 5 * time.Millisecond

// Server is a running front and its net/http server.
type Server struct {
	listener    net.Listener
	server      *http.Server
	Stopping    chan struct{}   // closing it makes the front end its idle connections
	Served      chan error      // receives the result of server.Serve once the front has no connections left
	openQueries chan chan<- int // send a channel to receive the number of HTTP/1 connections open in net/http
}

// Serve starts serving HTTP on a listener. The handler plain gets the requests on the fast path, and the handler other
// gets those that net/http serves.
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

// closeWhenDraining adds "Connection: close" to every response once the channel draining is closed. That is the only
// safe way to end a connection: closing an idle one can race with a new request, whose sender cannot tell whether the
// request was executed.
func closeWhenDraining(draining <-chan struct{}, handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if host.IsClosed(draining) {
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

	// net/http's Shutdown drops a request whose headers it has not read yet. So wait until all HTTP/1 connections have
	// ended, and only then call Shutdown, to end the HTTP/2 connections.
	open := make(chan int, 1)
	for ; ctx.Err() == nil; time.Sleep(shutdownPoll) {
		s.server.SetKeepAlivesEnabled(false) // also closes the connections that have become idle
		s.openQueries <- open
		if <-open == 0 {
			return s.server.Shutdown(ctx) == nil
		}
	}

	return false
}

// Drain makes the readiness check fail and keeps serving for --drain, so that load balancers can move traffic away. It
// waits only if the first signal was SIGTERM, and stops waiting at a second signal.
func Drain(draining chan<- struct{}, period time.Duration, first os.Signal, signals <-chan os.Signal) {
	close(draining)
	if first != syscall.SIGTERM {
		return
	}

	host.Await(signals, period)
}

// NewHTTPServer returns a server with a timeout on everything that a client can make it wait for.
func NewHTTPServer(handler http.Handler, log *slog.Logger) *http.Server {
	handler = closeAfterAmbiguousBody(handler)

	return &http.Server{
		Handler:           Linger(api.AllowHalfClose(handler)),
		ConnContext:       withConn,
		ReadHeaderTimeout: readTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      WriteTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),

		DisableGeneralOptionsHandler: true, // the handler also gets "OPTIONS *"
	}
}
