package front

import (
	"bufio"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// Whichever request head is cached, the next request is served as net/http would serve it.
func TestACachedHeadChangesNothing(t *testing.T) {
	front, library := serveEcho(t, true), serveEcho(t, false)
	const get = "GET /api/user/z?q=1 HTTP/1.1\r\nHost: x\r\n\r\n"
	put := func(length, more, body string) string {
		return "PUT /api/user/z HTTP/1.1\r\nHost: x\r\nContent-Length: " + length + more + "\r\n\r\n" + body
	}
	texts := []string{}
	for _, text := range requestsOfAllKinds {
		if len(text) < readBufferSize {
			texts = append(texts, get+put("1", "", "a")+text, text+text)
		}
	}
	for _, query := range []string{"", "?", "??", "?a?", "?email=a+b%40c@d&e=%zz;", "?a#b", "?\x7f", "?é", "?a b"} {
		for _, path := range []string{"/api/user", "/api/user/changes"} {
			texts = append(texts, get+strings.Replace(get, "/api/user/z?q=1", path+query, 1)+get)
		}
	}
	for _, more := range []string{"", " ", "\r\n ", "\r\ncontent-length: 1", "\r\nA: \xff\r\n Content-Length: 1"} {
		for _, length := range []string{"", "0", "02", "2", "2 ", "1_0", "65538", "2\r\nTransfer-Encoding: chunked"} {
			texts = append(texts, put("1", more, "a")+put(length, more, "ab")+get, put("01", more, "a")+put("1", more, "b"))
		}
	}
	for _, text := range texts {
		if a, b := exchange(t, front, text), exchange(t, library, text); !slices.Equal(a, b) {
			t.Errorf("%q:\n%q\nnet/http:\n%q", text, a, b)
		}
	}
}

func TestSimilarHeadsAreParsedOnce(t *testing.T) {
	in, heads := bufio.NewReader(strings.NewReader(
		"PUT /api/user HTTP/1.1\r\ncontent-length: 1\r\nHost: x\r\n\r\na"+"GET /api/user/a HTTP/1.1\r\nHost: x\r\n\r\n"+
			"POST /api/user/ HTTP/1.1\r\ncontent-length: 2\r\nHost: x\r\n\r\nab"+"GET /api/user?email=a@b HTTP/1.1\r\nHost: x\r\n\r\n"+
			"GET /api/user/b HTTP/1.1\r\nHost: y\r\n\r\n")), &headCache{}
	_, _ = in.Peek(1)
	read := [5]*http.Request{}
	for i := range read {
		read[i], _ = readPlain(nil, in, heads)
		_, _ = io.Copy(io.Discard, read[i].Body)
	}
	if read[2] != read[0] || read[3] != read[1] || read[4] == read[1] {
		t.Errorf("the requests are %v", read)
	}
}
