package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"
)

// ErrUnreachable marks a request of a bulk client that failed because no connection could be made.
var ErrUnreachable = errors.New("cannot reach the gateway")

// NewBulk returns a client for large requests and responses. A transfer has no overall time limit: it times out only
// when no byte has been sent or received for the duration timeout.
func NewBulk(flags Flags, timeout time.Duration) (Client, error) {
	c, err := New(flags, 0)
	if err != nil {
		return c, err
	}

	dialer := net.Dialer{Timeout: timeout / 2}
	transport := c.http.Transport.(gatewayTransport).RoundTripper.(*http.Transport)
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, address)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
		}
		return progressConn{conn, timeout}, nil
	}

	return c, nil
}

// progressConn extends both its read and its write deadline on every Read or Write.
type progressConn struct {
	net.Conn
	timeout time.Duration
}

func (c progressConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout)) // if this fails, so does the read
	return c.Conn.Read(p)
}

func (c progressConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Write(p)
}

// MayBeTooSlow reports whether a smaller request might succeed where a request failed with err, for example after a
// timeout or a connection that broke halfway.
func MayBeTooSlow(err error) bool {
	return err != nil && !errors.Is(err, ErrPermanent) && !errors.Is(err, ErrBusy) && !errors.Is(err, ErrUnreachable)
}
