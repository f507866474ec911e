package front

import (
	"bytes"
	"cmp"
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

	"tandem/gateway/metrics"
	"tandem/wire/api"
)

// builtinHeaders are the headers of the error responses that net/http sends without calling a handler. Such a response
// can be recognized by them, because no handler writes exactly these headers, and net/http sends them in the same write
// as the status line. The one exception is net/http's 417 response to an unknown Expect header, which is recognized by
// its status.
const builtinHeaders = "\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n"

// builtinCodes has the codes for net/http's own error responses, other than 400.
var builtinCodes = map[int]string{
	http.StatusExpectationFailed:           api.CodeUnsupportedExpect,
	http.StatusRequestHeaderFieldsTooLarge: api.CodeHeadersTooLarge,
	http.StatusNotImplemented:              api.CodeUnsupportedTransfer,
	http.StatusHTTPVersionNotSupported:     api.CodeUnsupportedVersion,
}

// statusDigits is the length of an HTTP status.
const statusDigits = 3

// parseBuiltinResponse reports whether b is one of net/http's own error responses, and returns its status and a
// description. Such a response is a status line, builtinHeaders, and a body such as "400 Bad Request: invalid header
// name", of which the part after the colon may be missing.
func parseBuiltinResponse(b []byte) (status int, detail string, ok bool) {
	line, found := bytes.CutPrefix(b, []byte("HTTP/1.1 "))
	if !found || len(line) < statusDigits {
		return 0, "", false
	}
	if isError := line[0] == '4' || line[0] == '5'; !isError {
		return 0, "", false
	}

	status, err := strconv.Atoi(string(line[:statusDigits]))
	if err != nil {
		return 0, "", false
	}
	if status == http.StatusExpectationFailed {
		return status, "the Expect header must be 100-continue or absent", true
	}

	lineEnd := max(bytes.IndexByte(line, '\r'), 0)
	body, ok := bytes.CutPrefix(line[lineEnd:], []byte(builtinHeaders))
	text := strings.TrimPrefix(string(body), fmt.Sprintf("%d %s", status, http.StatusText(status)))
	text = strings.TrimPrefix(text, ": ")

	switch {
	case status == http.StatusRequestHeaderFieldsTooLarge:
		text = fmt.Sprintf("expected at most %d bytes of request line and headers", maxHeaderBytes)
	case text == "":
		text = "the request line, a header or the framing of the body is malformed"
	}

	return status, text, ok
}

// problemConn rewrites net/http's own error responses as problem documents with a request id, like all other errors.
type problemConn struct {
	framedConn
	metrics metrics.Metrics
}

func (c problemConn) Write(b []byte) (int, error) {
	status, detail, ok := parseBuiltinResponse(b)
	if !ok {
		return c.Conn.Write(b)
	}

	code := cmp.Or(builtinCodes[status], api.CodeMalformed)
	status = api.CodeStatuses[code]
	c.metrics.Requests.WithLabelValues("unparsed", strconv.Itoa(status)).Inc()

	p := api.EncodeProblem(code, detail, nil)
	response := http.Response{StatusCode: status, ProtoMajor: 1, ProtoMinor: 1, Close: true,
		ContentLength: int64(len(p)), Body: io.NopCloser(bytes.NewReader(p)),
		Header: http.Header{"Content-Type": {"application/problem+json"}, "X-Request-Id": {uuid.NewString()},
			"Tandem-Nodes-Touched": {"0"}, "Date": {time.Now().UTC().Format(http.TimeFormat)}}}

	out := bytes.Buffer{}
	if err := response.Write(&out); err != nil {
		return 0, err
	}
	if _, err := c.Conn.Write(out.Bytes()); err != nil {
		return 0, err
	}
	_ = discard(c.Conn, c.Conn, time.Now()) // net/http closes the connection next; see Linger

	return len(b), nil // report the length of the original response, as net/http expects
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
	if _, isHTTP2 := conn.(*tls.Conn); isHTTP2 { // net/http needs this exact type to serve HTTP/2
		return conn, nil
	}
	return problemConn{framedConn{conn, new(framing)}, l.metrics}, nil
}

// WithProblemResponses wraps a listener so that net/http's own error responses become problem documents.
func WithProblemResponses(l net.Listener, m metrics.Metrics) net.Listener {
	return problemListener{l, m}
}

// rejectPlainHTTP responds with an error if a handshake failed because the client sent plain HTTP.
func rejectPlainHTTP(err error) {
	plain := tls.RecordHeaderError{}
	if !errors.As(err, &plain) || plain.Conn == nil {
		return
	}

	p := api.EncodeProblem(api.CodeMalformed, "expected HTTPS at this port, found HTTP", nil)
	fmt.Fprintf(plain.Conn, "HTTP/1.1 400 Bad Request\r\nContent-Type: application/problem+json\r\n"+
		"Connection: close\r\nContent-Length: %d\r\n\r\n%s", len(p), p)
	_ = discard(plain.Conn, plain.Conn, time.Now())
}
