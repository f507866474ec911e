package tandem

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"runtime"
	"strconv"
)

const (
	bufferSize  = 4096
	writeHeader = " /api/user/ HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: "
	readHeader  = " HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"
)

// caller is a minimal HTTP/1.1 client on one connection, without pipelining. It is as cheap in CPU time as wrk. Unlike
// wrk, it returns the response bodies, and lets all systems be measured by the same code.
type caller struct {
	conn    net.Conn
	in      *bufio.Reader
	request []byte // always empty; its capacity is reused to build each request
}

func newCaller(conn net.Conn) caller {
	return caller{conn, bufio.NewReaderSize(conn, bufferSize), make([]byte, 0, bufferSize)}
}

func (c caller) Create(_ context.Context, _ string, value []byte) error {
	_, err := c.exchange(appendWrite(c.request, "POST", value), "HTTP/1.1 201 ")
	return err
}

func (c caller) Update(_ context.Context, _ string, value []byte) error {
	_, err := c.exchange(appendWrite(c.request, "PUT", value), "HTTP/1.1 200 ")
	return err
}

func (c caller) Read(_ context.Context, key string) ([]byte, error) {
	b := append(c.request, "GET /api/user/"...)
	b = append(b, key...)
	return c.exchange(append(b, readHeader...), "HTTP/1.1 200 ")
}

func appendWrite(b []byte, method string, value []byte) []byte {
	b = append(b, method...)
	b = append(b, writeHeader...)
	b = strconv.AppendInt(b, int64(len(value)), 10)
	b = append(b, "\r\n\r\n"...)
	return append(b, value...)
}

// exchange sends a request and returns the body of its response, whose first line must start with status.
func (c caller) exchange(request []byte, status string) ([]byte, error) {
	// Yield first, so that the other callers read the responses that have arrived before any caller sends again, as in
	// wrk. Requests then reach the gateway in larger batches.
	runtime.Gosched()

	if _, err := c.conn.Write(request); err != nil {
		return nil, err
	}

	line, err := c.in.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	var failure error
	if !bytes.HasPrefix(line, []byte(status)) {
		failure = fmt.Errorf("unexpected response %q", bytes.TrimSpace(line))
	}

	length := -1
	for len(line) > len("\r\n") {
		line, err = c.in.ReadSlice('\n')
		if err != nil {
			return nil, err
		}
		if digits, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			// The error is ignored: after an invalid length, the next response fails to parse.
			length, _ = strconv.Atoi(string(bytes.TrimSpace(digits)))
		}
	}

	body, err := c.in.Peek(length)
	if err != nil {
		return nil, fmt.Errorf("read a response body of %d bytes: %w", length, err)
	}
	_, _ = c.in.Discard(length) // cannot fail, because Peek has buffered these bytes
	return bytes.TrimSuffix(body, []byte("\n")), failure
}
