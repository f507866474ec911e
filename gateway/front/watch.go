package front

import (
	"context"
	"errors"
	"net/http"
	"os"
	"time"

	"tandem/gateway/api"
)

// HalfCloseGrace is how long a request goes on although its client has closed its side of the connection. In HTTP/1, a
// client that has left looks like one that closes its side after sending, as "nc -N" does, and still wants the response
// (RFC 9112, section 9.6). So both get as long as a request may normally take.
const HalfCloseGrace = 240 * time.Millisecond

// AllowHalfClose is middleware that delays the cancellation of an HTTP/1 request by HalfCloseGrace. A canceled stream
// of HTTP/2 leaves no doubt.
func AllowHalfClose(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor > 1 {
			handler.ServeHTTP(w, r)
			return
		}

		delayed, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
		defer cancel()

		// A feed needs no guess. It writes twice a second, which soon fails if the client has really left.
		if !api.IsFeedPath(r.URL.Path) {
			stop := context.AfterFunc(r.Context(), func() { time.AfterFunc(HalfCloseGrace, cancel) })
			defer stop()
		}

		handler.ServeHTTP(w, r.WithContext(delayed))
	})
}

// Prolong gives the handler of a request without a body more time to respond. It returns a channel that is closed if
// the client leaves meanwhile (see HalfCloseGrace). The handler must call stop before it returns.
func Prolong(w http.ResponseWriter, r *http.Request, by time.Duration) (gone <-chan struct{}, stop func()) {
	client, plain := w.(Writer)
	if !plain {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(by + WriteTimeout))
		return r.Context().Done(), func() {}
	}

	// Nothing reads a connection on the fast path while its handler runs. So watch it with a read of its own, which
	// stop interrupts by expiring the read deadline.
	closed := make(chan struct{}) // the client has closed its side
	ended := make(chan struct{})  // the read has returned
	_ = client.SetReadDeadline(time.Time{})
	watch := time.AfterFunc(HalfCloseGrace, func() {
		defer close(ended)
		// As in net/http, a client that pipelines another request counts as present.
		if _, err := client.State.in.Peek(1); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			close(closed)
		}
	})

	return closed, func() {
		if hasBegun := !watch.Stop(); hasBegun {
			_ = client.SetReadDeadline(time.Now())
			<-ended
		}
		_ = client.SetReadDeadline(time.Now().Add(idleTimeout))
	}
}
