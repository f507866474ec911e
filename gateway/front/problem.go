package front

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"tandem/gateway/api"
	"tandem/gateway/metrics"
)

// What net/http writes, in one piece, behind the status line of an answer that it gives without asking a handler; no
// handler writes these headers. Only the answer to an unknown Expect looks otherwise.
const libraryHeaders = "\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n"

// libraryAnswer tells whether bytes that are written to a client are such an answer, and what it says.
func libraryAnswer(b []byte) (status int, detail string, is bool) {
	line, found := bytes.CutPrefix(b, []byte("HTTP/1.1 "))
	if !found || len(line) < 3 || line[0] != '4' && line[0] != '5' {
		return 0, "", false
	}
	status, err := strconv.Atoi(string(line[:3]))
	if err != nil {
		return 0, "", false
	}
	if status == http.StatusExpectationFailed {
		return status, "expected no Expect, or 100-continue", true
	}
	end := max(bytes.IndexByte(line, '\r'), 0)
	rest, is := bytes.CutPrefix(line[end:], []byte(libraryHeaders))
	text := strings.TrimPrefix(string(rest), fmt.Sprintf("%d %s", status, http.StatusText(status)))
	switch text = strings.TrimPrefix(text, ": "); {
	case status == http.StatusRequestHeaderFieldsTooLarge:
		text = fmt.Sprintf("expected at most %d bytes of request line and headers", maxHeaders)
	case text == "":
		text = "the request line, a header or the framing of the body is malformed"
	}
	return status, text, is
}

// problemConn is a connection of a client on which what net/http answers by itself is said as everything else is: as a
// problem, with a request id.
type problemConn struct {
	net.Conn
	metrics metrics.Metrics
}

func (c problemConn) Write(b []byte) (int, error) {
	status, detail, is := libraryAnswer(b)
	if !is {
		return c.Conn.Write(b)
	}
	c.metrics.Requests.WithLabelValues("unparsed", strconv.Itoa(status)).Inc()
	p := api.EncodeProblem(status, detail, nil)
	answer := http.Response{StatusCode: status, ProtoMajor: 1, ProtoMinor: 1, Close: true,
		ContentLength: int64(len(p)), Body: io.NopCloser(bytes.NewReader(p)),
		Header: http.Header{"Content-Type": {"application/problem+json"}, "X-Request-Id": {uuid.NewString()},
			"Tandem-Nodes-Touched": {"0"}, "Date": {time.Now().UTC().Format(http.TimeFormat)}}}
	out := bytes.Buffer{}
	if err := answer.Write(&out); err != nil {
		return 0, err
	}
	if _, err := c.Conn.Write(out.Bytes()); err != nil {
		return 0, err
	}
	return len(b), nil // net/http counts what it wrote
}

// problemListener makes every connection a problemConn.
type problemListener struct {
	net.Listener
	metrics metrics.Metrics
}

func (l problemListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if _, is := conn.(*tls.Conn); is { // HTTP/2, which the library knows by that type, and answers itself in frames
		return conn, nil
	}
	return problemConn{conn, l.metrics}, nil
}

// WithProblemResponses has the connections of a listener say as problems what net/http answers by itself.
func WithProblemResponses(l net.Listener, m metrics.Metrics) net.Listener {
	return problemListener{l, m}
}

// refuseHTTP tells who speaks HTTP without TLS that it is wanted.
func refuseHTTP(err error) {
	plain := tls.RecordHeaderError{}
	if !errors.As(err, &plain) || plain.Conn == nil {
		return
	}
	p := api.EncodeProblem(http.StatusBadRequest, "expected HTTPS at this port, found HTTP", nil)
	fmt.Fprintf(plain.Conn, "HTTP/1.1 400 Bad Request\r\nContent-Type: application/problem+json\r\n"+
		"Connection: close\r\nContent-Length: %d\r\n\r\n%s", len(p), p)
}
