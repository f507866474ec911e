package front

import (
	"bufio"
	"bytes"
	"net"
	"net/http"
	"time"

	"tandem/wire/api"
)

// plainPrefixes are the possible beginnings of a plain request, that is, one that the fast path serves.
var plainPrefixes = [...]string{"GET /api/user", "POST /api/user", "PUT /api/user", "PATCH /api/user",
	"DELETE /api/user"}

// headEnd ends the request line and headers.
const headEnd = "\r\n\r\n"

// readPlain reads the next request if it is plain, that is, if the fast path can serve it. It waits up to
// PartialTimeout for the rest of the headers, and as long again for the body. For any other request it returns nil and
// the bytes read so far, for net/http to serve.
func readPlain(conn net.Conn, in *bufio.Reader, heads *headCache) (request *http.Request, buffered []byte) {
	buffered, head := peekHead(conn, in)
	if head == nil {
		return nil, bytes.Clone(buffered)
	}
	if r := readCached(heads, in, head); r != nil {
		return r, nil
	}

	// The variable buffered points into the reader's buffer. ReadRequest does not overwrite those bytes: the whole head
	// has been read already, so the buffer is not refilled.
	heads.raw = append(heads.raw[:0], head...)
	r, err := http.ReadRequest(in)
	if err != nil || !isPlain(r) {
		return nil, bytes.Clone(buffered)
	}
	// Cache the head only if the parser consumed all of it. The parser stops earlier if the head contains an empty line
	// that ends in LF without CR.
	if len(buffered)-in.Buffered() == len(head) {
		cacheHead(heads, r)
	}

	// Wait for the body. That refills the buffer, so first copy the bytes that net/http would need.
	if have := in.Buffered(); have < int(r.ContentLength) {
		buffered = bytes.Clone(buffered)
		body, err := peekBriefly(conn, in, int(r.ContentLength))
		if err != nil {
			return nil, append(buffered, body[have:]...)
		}
	}

	return r, nil
}

// peekHead returns the buffered bytes and, as a part of them, the next request's head (request line and headers). head
// is nil unless the request begins like a plain one, and its head is complete after at most one more read.
func peekHead(conn net.Conn, in *bufio.Reader) (buffered, head []byte) {
	buffered, _ = in.Peek(in.Buffered())
	if !hasPlainPrefix(buffered) {
		return buffered, nil
	}

	end := bytes.Index(buffered, []byte(headEnd))
	if end < 0 && len(buffered) < readBufferSize {
		_, _ = peekBriefly(conn, in, len(buffered)+1)
		buffered, _ = in.Peek(in.Buffered())
		end = bytes.Index(buffered, []byte(headEnd))
	}
	if end < 0 {
		return buffered, nil
	}

	return buffered, buffered[:end+len(headEnd)]
}

func hasPlainPrefix(request []byte) bool {
	for _, prefix := range plainPrefixes {
		if bytes.HasPrefix(request, []byte(prefix)) {
			return true
		}
	}

	return false
}

// peekBriefly waits up to PartialTimeout for n bytes to be buffered.
func peekBriefly(conn net.Conn, in *bufio.Reader, n int) ([]byte, error) {
	_ = conn.SetReadDeadline(time.Now().Add(PartialTimeout))
	peeked, err := in.Peek(n)
	_ = conn.SetReadDeadline(time.Now().Add(idleTimeout))

	return peeked, err
}

// specialHeaders are the headers that make the front hand a request to net/http. Expect and Upgrade affect the
// connection, and Origin needs CORS handling, which the fast path lacks.
var specialHeaders = [...]string{"Expect", "Upgrade", "Origin"}

// isPlain reports whether the front may serve a parsed request. It excludes requests that net/http's server might still
// reject or that affect the connection. It also excludes a missing or unexpected body, and the change feed, whose
// response is streamed.
func isPlain(r *http.Request) bool {
	staysOpen := r.ProtoMajor == 1 && r.ProtoMinor == 1 && !r.Close
	hasUsualHost := r.Host != "" && !hasUnusualChar(r.Host)
	if !staysOpen || !hasUsualHost || api.IsFeedPath(r.URL.Path) {
		return false
	}

	needsBody := r.Method != http.MethodGet && r.Method != http.MethodDelete
	hasSizedBody := r.ContentLength > 0 // a chunked body has length -1
	if needsBody != hasSizedBody || r.ContentLength >= readBufferSize {
		return false
	}

	for _, name := range specialHeaders {
		if r.Header[name] != nil {
			return false
		}
	}
	for name := range r.Header {
		if hasUnusualChar(name) {
			return false
		}
	}

	return true
}

// hasUnusualChar reports whether a host or header name has a character that such names rarely contain.
func hasUnusualChar(name string) bool {
	for i := range len(name) {
		switch c := name[i]; c {
		case '-', '_', '.', ':', '[', ']':
		default:
			if !isAlphanumeric(rune(c)) {
				return true
			}
		}
	}

	return false
}

// isAlphanumeric reports whether c is an ASCII letter or digit.
func isAlphanumeric(c rune) bool {
	isLower := c >= 'a' && c <= 'z'
	isUpper := c >= 'A' && c <= 'Z'
	isDigit := c >= '0' && c <= '9'

	return isLower || isUpper || isDigit
}
