package api

import (
	"context"
	"net/http"
	"time"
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
		if !IsFeedPath(r.URL.Path) {
			stop := context.AfterFunc(r.Context(), func() { time.AfterFunc(HalfCloseGrace, cancel) })
			defer stop()
		}

		handler.ServeHTTP(w, r.WithContext(delayed))
	})
}
