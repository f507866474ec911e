package front

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"net/url"
	"strconv"
)

// The limits of a head that is cached, so that an idle connection keeps little.
const (
	cachedBytes   = 2 << 10
	cachedHeaders = 16
)

// headCache has the last heads that net/http has parsed for a connection: of a plain request without a body, and of one
// with. Most clients send the same headers each time. A head that differs only in its method, a path that needs no
// decoding and the number in Content-Length is not parsed again.
type headCache struct {
	bare, bodied cachedHead
	body         cachedBody
	raw          []byte // the head that net/http reads, as it came: it changes the case of names in place
}

// cachedHead is a request with the bytes of its head behind the path, but for the number in Content-Length.
type cachedHead struct {
	request        *http.Request // nil for none
	before, behind []byte        // the bytes before and behind that number; without a body all are before
}

// cachedBody is the body of a request with a cached head.
type cachedBody struct{ io.LimitedReader }

func (cachedBody) Close() error { return nil }

// lengthField begins the header of a body's length, in lower case.
const lengthField = "\ncontent-length: "

// cacheHead keeps the plain request that was just parsed, unless its head is long or spells its length in a rare way.
func cacheHead(heads *headCache, r *http.Request) {
	head := heads.raw
	if len(head) > cachedBytes || len(r.Header) > cachedHeaders {
		return
	}
	rest := head[len(r.Method)+1+len(r.RequestURI):]
	if r.ContentLength == 0 {
		heads.bare = cachedHead{request: r, before: append(heads.bare.before[:0], rest...)}
		return
	}
	lower, number := bytes.Clone(rest), strconv.FormatInt(r.ContentLength, 10)
	for i, c := range lower { // bytes.ToLower changes the length of what is not ASCII
		if c >= 'A' && c <= 'Z' {
			lower[i] = c + 'a' - 'A'
		}
	}
	at := bytes.Index(lower, []byte(lengthField+number+"\r\n"))
	if at < 0 || r.Header.Get("Content-Length") != number || bytes.Count(lower, []byte("content-length")) > 1 {
		return
	}
	at += len(lengthField)
	h := &heads.bodied
	*h = cachedHead{r, append(h.before[:0], rest[:at]...), append(h.behind[:0], rest[at+len(number):]...)}
}

// readCached reads a request whose head is next in a connection and begins as a plain one does, if the head is like one
// that is cached and the body is there whole. Else it returns nil and has read nothing.
func readCached(heads *headCache, in *bufio.Reader, head []byte) *http.Request {
	method, rest, _ := bytes.Cut(head, []byte(" "))
	path := rest[:len(rest)-len(bytes.TrimLeftFunc(rest, isOfPlainPath))]
	h := &heads.bodied
	if string(method) == http.MethodGet || string(method) == http.MethodDelete {
		h = &heads.bare
	}
	rest, begins := bytes.CutPrefix(rest[len(path):], h.before)
	number, ends := bytes.CutSuffix(rest, h.behind)
	r := h.request
	if r == nil || !begins || !ends || h == &heads.bare && len(number) > 0 {
		return nil
	}
	if h == &heads.bodied {
		length, err := strconv.ParseUint(string(number), 10, 16)
		if err != nil || number[0] == '0' || int(length) > in.Buffered()-len(head) {
			return nil
		}
		if int64(length) != r.ContentLength {
			r.ContentLength, r.Header["Content-Length"][0] = int64(length), string(number)
		}
		heads.body.R, heads.body.N, r.Body = in, r.ContentLength, &heads.body
	}
	if r.Method != string(method) {
		r.Method = string(method)
	}
	if r.RequestURI != string(path) {
		r.RequestURI = string(path)
		*r.URL = url.URL{Path: r.RequestURI}
	}
	_, _ = in.Discard(len(head)) // it is in the buffer
	return r
}

// isOfPlainPath tells whether a character is a slash or unreserved (RFC 3986, section 2.3).
func isOfPlainPath(c rune) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '-' && c <= '9' || c == '_' || c == '~'
}
