package front

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"tandem/wire/api"
)

// Limits on a cached head (request line and headers), so that an idle connection retains little memory.
const (
	maxCachedBytes   = 2 << 10
	maxCachedHeaders = 16
)

// headCache holds the last heads (request line and headers) parsed on a connection: one with a body and one without.
// Most clients repeat their headers, so a head is not parsed again if it differs only in the method, the Content-Length
// value, a path that needs no decoding, and a query.
type headCache struct {
	noBody, withBody cachedHead
	body             cachedBody // reused for each request that matches withBody
	raw              []byte     // a copy of the head being parsed, as net/http changes the case of header names in place
}

// cachedHead is a parsed request and the bytes of its head after the target, split around the Content-Length value:
//
//	PUT /api/user?x=1 HTTP/1.1\r\nHost: a\r\nContent-Length: 42\r\nAccept: */*\r\n\r\n
//	    '--target---''-------------before-------------------'  '-------after---------'
type cachedHead struct {
	request       *http.Request // nil if nothing is cached
	before, after []byte        // the bytes around the Content-Length value; after is empty if there is no body
}

// cachedBody is the body of a request with a cached head.
type cachedBody struct{ io.LimitedReader }

func (cachedBody) Close() error { return nil }

// lengthField precedes the Content-Length value in a head that has been converted to lower case.
const lengthField = "\ncontent-length: "

// cacheHead caches the plain request that was just parsed, unless its head is long or its Content-Length is formatted
// unusually.
func cacheHead(heads *headCache, r *http.Request) {
	head := heads.raw
	if len(head) > maxCachedBytes || len(r.Header) > maxCachedHeaders {
		return
	}

	rest := head[len(r.Method)+len(" ")+len(r.RequestURI):]
	if r.ContentLength == 0 {
		heads.noBody = cachedHead{request: r, before: append(heads.noBody.before[:0], rest...)}
		return
	}

	lower := bytes.Clone(rest)
	for i, c := range lower { // not bytes.ToLower, which can change the length of non-ASCII text
		if c >= 'A' && c <= 'Z' {
			lower[i] = c + 'a' - 'A'
		}
	}

	// Find the value. It must be the only candidate, or a later request could change a different header.
	number := strconv.FormatInt(r.ContentLength, 10)
	field := bytes.Index(lower, []byte(lengthField+number+"\r\n"))
	if field < 0 || r.Header.Get("Content-Length") != number || bytes.Count(lower, []byte("content-length")) > 1 {
		return
	}
	start := field + len(lengthField)
	end := start + len(number)

	cached := &heads.withBody
	cached.request = r
	cached.before = append(cached.before[:0], rest[:start]...)
	cached.after = append(cached.after[:0], rest[end:]...)
}

// readCached reads the next request if its head matches a cached one and its body is fully buffered. Otherwise it
// returns nil and consumes nothing. head must start with one of plainPrefixes. The result is the cached request itself,
// changed in place.
func readCached(heads *headCache, in *bufio.Reader, head []byte) *http.Request {
	// Split off the method and the target. The target ends at its first unusual character, so that the rest of such a
	// head matches nothing below.
	method, line, _ := bytes.Cut(head, []byte(" "))
	rest := bytes.TrimLeftFunc(line, isPlainPathChar)
	path := line[:len(line)-len(rest)]
	if query, ok := bytes.CutPrefix(rest, []byte("?")); ok {
		rest = bytes.TrimLeftFunc(query, isPlainQueryChar)
	}
	target := line[:len(line)-len(rest)]

	// Compare the rest with the cached head.
	hasBody := string(method) != http.MethodGet && string(method) != http.MethodDelete
	cached := &heads.noBody
	if hasBody {
		cached = &heads.withBody
	}
	rest, begins := bytes.CutPrefix(rest, cached.before)
	number, ends := bytes.CutSuffix(rest, cached.after)
	matches := cached.request != nil && begins && ends
	if !matches || api.IsFeedPath(string(path)) {
		return nil
	}

	// What lies between the two parts must be the length of a buffered body, or nothing if there is no body.
	r := cached.request
	if hasBody {
		length, err := strconv.ParseUint(string(number), 10, 16)
		if err != nil || number[0] == '0' || int(length) > in.Buffered()-len(head) {
			return nil
		}

		if int64(length) != r.ContentLength {
			r.ContentLength = int64(length)
			r.Header["Content-Length"][0] = string(number)
		}
		heads.body.R = in
		heads.body.N = r.ContentLength
		r.Body = &heads.body
	} else if len(number) > 0 {
		return nil
	}

	// Converting bytes to a string allocates, so assign the method and target only if they have changed.
	if r.Method != string(method) {
		r.Method = string(method)
	}
	if r.RequestURI != string(target) {
		r.RequestURI = string(target)
		query := r.RequestURI[len(path):]
		*r.URL = url.URL{Path: r.RequestURI[:len(path)], RawQuery: strings.TrimPrefix(query, "?"), ForceQuery: query == "?"}
	}

	_, _ = in.Discard(len(head)) // cannot fail: the head is buffered

	return r
}

// isPlainPathChar reports whether c is a slash or an unreserved URI character (RFC 3986, section 2.3).
func isPlainPathChar(c rune) bool {
	switch c {
	case '/', '-', '.', '_', '~':
		return true
	}

	return isAlphanumeric(c)
}

// isPlainQueryChar reports whether c is visible ASCII, and begins neither a query nor a fragment.
func isPlainQueryChar(c rune) bool {
	isVisible := c > ' ' && c <= '~'
	return isVisible && c != '?' && c != '#'
}
