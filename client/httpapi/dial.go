package httpapi

import (
	"cmp"
	"net"
	"net/http"
	"time"
)

// pingAfter is how long a connection may be idle before it is probed, so that one that has silently died is closed.
const pingAfter = 5 * time.Second

// maxIdleConns is how many connections a client keeps, so that concurrent requests need not dial again.
const maxIdleConns = 1024

// newDialer returns a dialer that times out before its request, which is then known not to have been sent.
func newDialer(timeout time.Duration) *net.Dialer {
	return &net.Dialer{Timeout: cmp.Or(timeout/2, 30*time.Second),
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: pingAfter, Interval: time.Second, Count: 5}}
}

// newTemplate returns the settings of a client's connections. It does not copy the default transport of net/http,
// which an application may have replaced.
func newTemplate(timeout time.Duration) *http.Transport {
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         newDialer(timeout).DialContext,
		HTTP2:               &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: max(timeout, pingAfter)},
		ForceAttemptHTTP2:   true,
		MaxIdleConnsPerHost: maxIdleConns,
		IdleConnTimeout:     90 * time.Second,
		TLSHandshakeTimeout: 10 * time.Second,

		ExpectContinueTimeout: time.Second,
	}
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
