package main

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"os"
	"syscall"
	"time"
)

const (
	// stopFor limits the wait for requests in flight after the drain period. It lets an upload that began last use all
	// of its time to arrive.
	stopFor = readFor + 2*time.Second

	flushFor = 3 * time.Second // for the audit log and the trace collector at exit
)

// serving is what a planned stop has to end.
type serving struct {
	listener  net.Listener
	server    *http.Server
	stopping  chan struct{}   // closing it makes the front end its idle connections
	served    chan error      // the result of server.Serve, which returns after the front's last connection
	openAsked chan chan<- int // asks for the number of HTTP/1 connections that server has open
}

// startServing serves a listener: plain requests by the front with the handler plain, all others by net/http.
func startServing(wiring *wiring, listener net.Listener, plain, other http.Handler) serving {
	s := serving{listener: listener, server: newServer(closeWhenDraining(wiring, other), wiring.Log),
		stopping: make(chan struct{}), served: make(chan error, 1), openAsked: make(chan chan<- int)}

	changes := make(chan int)
	go countOpen(changes, s.openAsked)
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

	rest, _ := newFront(closeWhenDraining(wiring, plain), listener, wiring.Log, s.stopping)
	go func() { s.served <- s.server.Serve(problemsOf(rest, wiring.Metrics)) }()

	return s
}

// countOpen is the loop that adds up changes to the number of open connections.
func countOpen(changes <-chan int, asked <-chan chan<- int) {
	for open := 0; ; {
		select {
		case change := <-changes:
			open += change
		case reply := <-asked:
			reply <- open
		}
	}
}

// closeWhenDraining ends each connection after its next response once the gateway drains. That is the only safe way to
// end a connection: closing an idle one can cross a request, which its sender cannot know to have been ignored.
func closeWhenDraining(wiring *wiring, handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if signaled(wiring.Draining) {
			markLast(w.Header())
		}

		handler.ServeHTTP(w, r)
	})
}

// drain fails readiness and keeps serving for --drain, so that load balancers can move away. Ctrl-C skips the wait, and
// a second signal ends it.
func drain(wiring *wiring, first os.Signal, signals <-chan os.Signal) {
	close(wiring.Draining)
	if first != syscall.SIGTERM {
		return
	}

	select {
	case <-time.After(wiring.Config.Drain):
	case <-signals:
	}
}

// finish stops accepting connections and waits until every request that has begun is answered. It reports whether that
// happened within stopFor.
func finish(s serving) bool {
	late, cancel := context.WithTimeout(context.Background(), stopFor)
	defer cancel()

	_ = s.listener.Close()
	close(s.stopping)

	select {
	case <-s.served:
	case <-late.Done():
		return false
	}

	// Shutdown drops a request whose head net/http has not read yet, so it is left to end only HTTP/2 connections.
	for open := make(chan int, 1); late.Err() == nil; time.Sleep(5 * time.Millisecond) {
		s.server.SetKeepAlivesEnabled(false) // also closes the connections that have become idle
		s.openAsked <- open
		if <-open == 0 {
			return s.server.Shutdown(late) == nil
		}
	}

	return false
}

// flushLogs writes the rest of the audit log and sends the remaining spans.
func flushLogs(wiring *wiring) {
	late, cancel := context.WithTimeout(context.Background(), flushFor)
	defer cancel()

	if wiring.Audit != nil {
		flushAudit(late, wiring.Audit)
	}
	if traces := wiring.Traces; traces != nil {
		_ = traces.flush(late) // a collector that is gone has nobody to tell
	}
}
