package system

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strconv"

	"tandem/bench/peers/httpresponse"
)

const (
	bufferSize  = 4096
	writeHeader = " HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: "
	readHeader  = " HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"

	incrementQuery = "?if=attributes.credits%3E%3D5"
	incrementBody  = `{"increment":{"attributes.credits":-5}}`
)

// httpCaller is a minimal HTTP/1.1 client on one connection, without pipelining. It is as cheap in CPU time as wrk.
// Unlike wrk, it returns the response bodies, and lets all systems be measured by the same code.
type httpCaller struct {
	conn    net.Conn
	in      []byte // holds the latest response
	request []byte // always empty; its capacity is reused to build each request
}

func newHTTPCaller(conn net.Conn) httpCaller {
	return httpCaller{conn, make([]byte, bufferSize), make([]byte, 0, bufferSize)}
}

func (c httpCaller) Create(_ context.Context, _ string, value []byte) error {
	b := append(c.request, "POST /api/user/"...)
	_, err := c.exchange(appendWrite(b, value), http.StatusCreated)
	return err
}

func (c httpCaller) Update(_ context.Context, _ string, value []byte) error {
	b := append(c.request, "PUT /api/user/"...)
	_, err := c.exchange(appendWrite(b, value), http.StatusOK)
	return err
}

func (c httpCaller) Increment(key string) error {
	b := append(c.request, "PATCH /api/user/"...)
	b = append(b, key...)
	b = append(b, incrementQuery...)
	_, err := c.exchange(appendWrite(b, []byte(incrementBody)), http.StatusOK)
	return err
}

func (c httpCaller) Read(_ context.Context, key string) ([]byte, error) {
	b := append(c.request, "GET /api/user/"...)
	b = append(b, key...)
	return c.exchange(append(b, readHeader...), http.StatusOK)
}

// appendWrite completes a request whose method and path are in b.
func appendWrite(b, value []byte) []byte {
	b = append(b, writeHeader...)
	b = strconv.AppendInt(b, int64(len(value)), 10)
	b = append(b, "\r\n\r\n"...)
	return append(b, value...)
}

// exchange sends a request and returns the body of its response, which must have the given status.
func (c httpCaller) exchange(request []byte, status int) ([]byte, error) {
	// Yield first, so that the other callers read the responses that have arrived before any caller sends again, as in
	// wrk. Requests then reach the gateway in larger batches.
	runtime.Gosched()

	if _, err := c.conn.Write(request); err != nil {
		return nil, err
	}

	for received := 0; received < len(c.in); {
		n, err := c.conn.Read(c.in[received:])
		if err != nil {
			return nil, err
		}
		received += n

		switch r, err := httpresponse.Parse(c.in[:received]); {
		case err != nil:
			return nil, err
		case r.Status == status:
			return bytes.TrimSuffix(r.Body, []byte("\n")), nil
		case r.Status != 0:
			return nil, fmt.Errorf("unexpected response %d %s", r.Status, http.StatusText(r.Status))
		}
	}
	return nil, fmt.Errorf("the response has more than %d bytes", len(c.in))
}

// idleConnections is the size of the connection pool. It exceeds the number of probes in flight, so that probes can
// reuse connections.
const idleConnections = 128

// httpEndpoint is an ordinary HTTP client, for concurrent requests with timeouts.
type httpEndpoint struct {
	client *http.Client
	url    string
}

func newHTTPEndpoint(ctx context.Context, url string) httpEndpoint {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: idleConnections}}
	context.AfterFunc(ctx, client.CloseIdleConnections)
	return httpEndpoint{client, url}
}

func (e httpEndpoint) Create(ctx context.Context, _ string, value []byte) error {
	_, err := e.send(ctx, http.MethodPost, "", value)
	return err
}

func (e httpEndpoint) Update(ctx context.Context, _ string, value []byte) error {
	_, err := e.send(ctx, http.MethodPut, "", value)
	return err
}

func (e httpEndpoint) Read(ctx context.Context, key string) ([]byte, error) {
	return e.send(ctx, http.MethodGet, key, nil)
}

func (e httpEndpoint) send(ctx context.Context, method, key string, value []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, e.url+key, bytes.NewReader(value))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")

	response, err := e.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("unexpected response %q", response.Status)
	}
	return bytes.TrimSuffix(body, []byte("\n")), err
}
