package front

import (
	"io"
	"log/slog"
	"net/http"
	"time"

	"tandem/gateway/api"
)

// NewHTTPServer returns a server with a timeout on everything that a client can make it wait for.
func NewHTTPServer(handler http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{Handler: Linger(handler),
		ReadHeaderTimeout: readTimeout, ReadTimeout: readTimeout, WriteTimeout: WriteTimeout,
		IdleTimeout:    idleTimeout,
		MaxHeaderBytes: maxHeaderBytes, DisableGeneralOptionsHandler: true,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug)}
}

// maxLingerBytes limits how much of an unread body is discarded. It is the largest body allowed.
const maxLingerBytes = api.MaxBatchBytes

// Linger is middleware that drains the unread body of a request with "Connection: close". Otherwise net/http would
// close the connection immediately, body data that arrived later would cause a TCP reset, and the client could lose the
// response (RFC 9112, section 9.6). On persistent connections net/http drains the body itself.
func Linger(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler.ServeHTTP(w, r)
		if r.Close && r.ContentLength != 0 && r.Header.Get("Expect") == "" {
			_ = http.NewResponseController(w).Flush() // fails only if the client is gone
			_, _ = io.CopyN(io.Discard, r.Body, maxLingerBytes)
		}
	})
}

// maxHeaderBytes limits a request's headers; net/http allows 4 KiB more than this.
const maxHeaderBytes = 16 << 10

const (
	readTimeout  = 10 * time.Second // the time allowed for a request to arrive completely
	WriteTimeout = 15 * time.Second // the time allowed for the client to read a response
	idleTimeout  = 2 * time.Minute  // the time allowed between two requests on a connection
)
