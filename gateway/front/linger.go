package front

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"tandem/wire/api"
)

// connKey is the key of a request's connection in its context.
type connKey struct{}

func withConn(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// Linger is middleware that discards the unread body of a connection's last request. Otherwise net/http would close the
// connection immediately, body data that arrived later would cause a TCP reset, and the client could lose the response
// (RFC 9112, section 9.6). Many clients do not even read before they have sent everything. On persistent connections
// net/http drains the body itself, and HTTP/2 ends only the stream.
func Linger(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		handler.ServeHTTP(w, r)

		isLast := r.Close || IsLast(w.Header())
		if !isLast || r.ContentLength == 0 || r.ProtoMajor > 1 {
			return
		}

		control := http.NewResponseController(w)
		_ = control.Flush() // fails only if the client is gone
		err := discard(r.Body, control, began)

		// net/http closes a body that it has not asked for with "100 Continue". But a client may send that body
		// without waiting (RFC 9110, section 10.1.1).
		conn, hasConn := r.Context().Value(connKey{}).(net.Conn)
		if hasConn && errors.Is(err, http.ErrBodyReadAfterClose) {
			_ = discard(conn, conn, began)
		}
	})
}

// The limits of discard, besides readTimeout.
const (
	maxLingerBytes = 16 * api.MaxBatchBytes
	maxLingerPause = time.Second
)

// discard reads the rest of a request that has had its response, for as long as the client keeps sending. It returns
// the error that ended the reading, if any.
func discard(rest io.Reader, conn interface{ SetReadDeadline(time.Time) error }, began time.Time) error {
	buffer := make([]byte, 16<<10)
	for read := 0; read < maxLingerBytes; {
		_ = conn.SetReadDeadline(time.Now().Add(min(maxLingerPause, readTimeout-time.Since(began))))
		n, err := rest.Read(buffer)
		if err != nil {
			return err
		}
		read += n
	}

	return nil
}
