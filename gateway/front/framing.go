package front

import (
	"bytes"
	"net"
	"net/http"
	"sync/atomic"
)

// A proxy may see the end of a body elsewhere than net/http does, if a request has both Transfer-Encoding and
// Content-Length, or Transfer-Encoding in HTTP/1.0. What follows could be a smuggled request, so the connection must be
// closed (RFC 9112, section 6.1). But net/http removes the telling header, and closing after every chunked request
// would slow down the clients that send nothing else. So this file looks for the headers in the bytes that net/http
// reads. It cannot tell them from lines of a body, which at worst ends a connection early.

const (
	lengthName   = "content-length:"
	encodingName = "transfer-encoding:"
)

// framing is what a connection's bytes have shown so far.
type framing struct {
	line                   []byte // the start of the current line, at most as long as encodingName
	hasLength, hasEncoding bool   // since the last empty line

	// Each is set for good. net/http also reads while a handler runs.
	sawEncoding, sawBoth atomic.Bool
}

// framedConn notes the framing headers that are read from it.
type framedConn struct {
	net.Conn
	framing *framing
}

func (c framedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)

	f := c.framing
	for part := range bytes.Lines(b[:n]) {
		room := len(encodingName) - len(f.line)
		f.line = append(f.line, part[:min(room, len(part))]...)
		if part[len(part)-1] == '\n' {
			endLine(f)
		}
	}

	return n, err
}

func endLine(f *framing) {
	switch {
	case string(f.line) == "\r\n", string(f.line) == "\n":
		f.hasLength, f.hasEncoding = false, false
	case bytes.EqualFold(f.line, []byte(encodingName)):
		f.hasEncoding = true
		f.sawEncoding.Store(true)
	case bytes.EqualFold(f.line[:min(len(f.line), len(lengthName))], []byte(lengthName)):
		f.hasLength = true
	}

	if f.hasLength && f.hasEncoding {
		f.sawBoth.Store(true)
	}
	f.line = f.line[:0]
}

// closeAfterAmbiguousBody is middleware that makes a request with ambiguous framing the last of its connection.
func closeAfterAmbiguousBody(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, isHTTP1 := r.Context().Value(connKey{}).(problemConn); isHTTP1 {
			hasBoth := r.TransferEncoding != nil && conn.framing.sawBoth.Load()
			isTooOld := !r.ProtoAtLeast(1, 1) && conn.framing.sawEncoding.Load()
			if hasBoth || isTooOld {
				MarkLast(w.Header())
			}
		}

		handler.ServeHTTP(w, r)
	})
}
