package front

import (
	"io"
	"log/slog"
	"net/http"
	"time"

	"tandem/gateway/api"
)

// NewHTTPServer makes the server, with a limit on everything that a client can make it wait for.
func NewHTTPServer(handler http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{Handler: Linger(handler),
		ReadHeaderTimeout: readFor, ReadTimeout: readFor, WriteTimeout: WriteTimeout,
		IdleTimeout:    idleFor,
		MaxHeaderBytes: maxHeaders, DisableGeneralOptionsHandler: true,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug)}
}

// maxLingerBytes is how much of an unread body is discarded: as much as the largest body that is allowed.
const maxLingerBytes = api.MaxBatchBytes

// Linger has a handler's answer reach clients that close the connection behind it, although their bodies were not
// read whole: net/http closes at once then, and what still arrives makes the client's kernel throw the answer away (RFC
// 9112, section 9.6). With other connections net/http reads the rest itself.
func Linger(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler.ServeHTTP(w, r)
		if r.Close && r.ContentLength != 0 && r.Header.Get("Expect") == "" {
			_ = http.NewResponseController(w).Flush() // a client that has gone cannot be told
			_, _ = io.CopyN(io.Discard, r.Body, maxLingerBytes)
		}
	})
}

// maxHeaders bounds the header of a request in bytes; the library adds 4 KiB.
const maxHeaders = 16 << 10

const (
	readFor      = 10 * time.Second // for a request to arrive whole
	WriteTimeout = 15 * time.Second // for an answer to be taken
	idleFor      = 2 * time.Minute  // between two requests of a connection
)
