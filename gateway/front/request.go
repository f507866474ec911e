package front

import (
	"bufio"
	"bytes"
	"net"
	"net/http"
	"time"

	"tandem/gateway/api"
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
	hasPrefix := false
	end := -1

	for waited := false; ; waited = true {
		buffered, _ = in.Peek(in.Buffered())
		for _, prefix := range plainPrefixes {
			hasPrefix = hasPrefix || bytes.HasPrefix(buffered, []byte(prefix))
		}

		end = bytes.Index(buffered, []byte(headEnd))
		if end >= 0 || !hasPrefix || waited || len(buffered) == readBufferSize {
			break
		}
		_, _ = peekBriefly(conn, in, len(buffered)+1)
	}
	if !hasPrefix || end < 0 {
		return nil, bytes.Clone(buffered)
	}

	head := buffered[:end+len(headEnd)]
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

	if have := in.Buffered(); have < int(r.ContentLength) {
		buffered = bytes.Clone(buffered)
		body, err := peekBriefly(conn, in, int(r.ContentLength))
		if err != nil {
			return nil, append(buffered, body[have:]...)
		}
	}

	return r, nil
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
	needsBody := r.Method != http.MethodGet && r.Method != http.MethodDelete
	plain := r.ProtoMajor == 1 && r.ProtoMinor == 1 && !r.Close && r.Host != "" && !hasUnusualChar(r.Host) &&
		r.ContentLength < readBufferSize && needsBody == (r.ContentLength > 0) // a chunked body has length -1
	plain = plain && !api.IsFeedPath(r.URL.Path)

	for _, name := range specialHeaders {
		plain = plain && r.Header[name] == nil
	}
	for name := range r.Header {
		plain = plain && !hasUnusualChar(name)
	}

	return plain
}

// hasUnusualChar reports whether a host or header name has a character that such names rarely contain.
func hasUnusualChar(name string) bool {
	for i := range len(name) {
		c := name[i]
		isLetter := c|0x20 >= 'a' && c|0x20 <= 'z'
		if !isLetter && (c < '0' || c > ':') && c != '-' && c != '_' && c != '.' && c != '[' && c != ']' {
			return true
		}
	}

	return false
}
