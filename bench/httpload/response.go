package httpload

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

var errResponse = errors.New("invalid response")

// response holds the parts of an HTTP response that the generator uses. Its status is 0 while it is incomplete.
type response struct {
	status int
	closes bool // the server closes the connection after this response
}

// parseResponse parses the bytes received for one request.
func parseResponse(b []byte) (response, error) {
	if len(b) > maxResponse {
		return response{}, fmt.Errorf("%w: more than %d bytes", errResponse, maxResponse)
	}

	head, body, complete := bytes.Cut(b, []byte("\r\n\r\n"))
	if !complete {
		return response{}, nil
	}

	line, headers, _ := bytes.Cut(head, []byte("\r\n"))
	code, isHTTP := bytes.CutPrefix(line, []byte("HTTP/1.1 "))
	status, err := strconv.Atoi(string(code[:min(3, len(code))]))
	if !isHTTP || err != nil || status < http.StatusOK {
		return response{}, fmt.Errorf("%w: unexpected status line %.40q", errResponse, line)
	}

	r := response{status: status}
	length := -1
	for len(headers) > 0 {
		line, headers, _ = bytes.Cut(headers, []byte("\r\n"))
		name, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimSpace(value)

		switch {
		case bytes.EqualFold(name, []byte("Content-Length")):
			length, err = strconv.Atoi(string(value))
			if err != nil || length < 0 {
				return response{}, fmt.Errorf("%w: header %.40q", errResponse, line)
			}
		case bytes.EqualFold(name, []byte("Connection")):
			r.closes = bytes.EqualFold(value, []byte("close"))
		}
	}

	switch {
	case length < 0:
		// Chunked bodies, which a proxy may send, are left to the slower general parser.
		full, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(b)), nil)
		if err != nil {
			return response{}, fmt.Errorf("%w: %w", errResponse, err)
		}
		if _, err = io.Copy(io.Discard, full.Body); err != nil {
			return response{}, nil // treat the response as incomplete; if the body is malformed, the request times out
		}
		r.closes = full.Close
	case len(body) < length:
		return response{}, nil
	case len(body) > length:
		return response{}, fmt.Errorf("%w: %d extra bytes after the body", errResponse, len(body)-length)
	}

	return r, nil
}
