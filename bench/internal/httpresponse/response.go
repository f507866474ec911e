// Package httpresponse parses HTTP/1.1 responses for load generators, which cannot afford the allocations of net/http.
//
// The module bench/peers compiles it too, through a symbolic link, so it must import no other package of Tandem.
package httpresponse

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
)

// maxResponse limits the bytes buffered for one response.
const maxResponse = 1 << 20

const contentLength, connection = "Content-Length:", "Connection:"

var errResponse = errors.New("invalid response")

// Response holds the parts of a response that the generators use. Its status is 0 while it is incomplete.
type Response struct {
	Status int
	Closes bool   // the server closes the connection after this response
	Body   []byte // may share the memory of the parsed bytes
}

// Parse parses the bytes received for one request.
func Parse(b []byte) (Response, error) {
	if len(b) > maxResponse {
		return Response{}, fmt.Errorf("%w: more than %d bytes", errResponse, maxResponse)
	}

	line, rest, complete := cutLine(b)
	if !complete {
		return Response{}, nil
	}

	code, isHTTP := bytes.CutPrefix(line, []byte("HTTP/1.1 "))
	status, err := strconv.Atoi(string(code[:min(3, len(code))]))
	if !isHTTP || err != nil || status < http.StatusOK {
		return Response{}, fmt.Errorf("%w: unexpected status line %.40q", errResponse, line)
	}

	r := Response{Status: status}
	length := -1
	for len(line) > 0 {
		line, rest, complete = cutLine(rest)
		switch {
		case !complete:
			return Response{}, nil
		case isHeader(line, contentLength):
			value := bytes.TrimSpace(line[len(contentLength):])
			length, err = strconv.Atoi(string(value))
			if err != nil || length < 0 {
				return Response{}, fmt.Errorf("%w: header %.40q", errResponse, line)
			}
		case isHeader(line, connection):
			value := bytes.TrimSpace(line[len(connection):])
			r.Closes = bytes.EqualFold(value, []byte("close"))
		}
	}

	r.Body = rest
	switch {
	case length < 0:
		// Chunked bodies, which a proxy may send, are left to the slower general parser.
		full, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(b)), nil)
		if err != nil {
			return Response{}, fmt.Errorf("%w: %w", errResponse, err)
		}
		r.Body, err = io.ReadAll(full.Body)
		if err != nil {
			return Response{}, nil // treat the response as incomplete; if the body is malformed, the request times out
		}
		r.Closes = full.Close
	case len(rest) < length:
		return Response{}, nil
	case len(rest) > length:
		return Response{}, fmt.Errorf("%w: %d extra bytes after the body", errResponse, len(rest)-length)
	}

	return r, nil
}

func cutLine(b []byte) (line, rest []byte, complete bool) {
	end := bytes.IndexByte(b, '\n')
	if end < 1 || b[end-1] != '\r' {
		return nil, nil, false
	}
	return b[:end-1], b[end+1:], true
}

// isHeader reports whether a line starts with a name and its colon. The colon's position rules out most lines cheaply.
func isHeader(line []byte, name string) bool {
	return len(line) >= len(name) && line[len(name)-1] == ':' && bytes.EqualFold(line[:len(name)], []byte(name))
}
