package router

import (
	"errors"
	"io"
	"net"
	"os"
	"time"
)

// The runtime learns of readable sockets in the order in which they became so, 128 at a time. A node's reply can thus
// wait behind thousands of new requests. Timers do not wait in that queue, so a link that expects replies uses one to
// make its reader look at the socket out of turn.
const (
	hurryEvery = 3 * time.Millisecond
	hurryFrom  = 8 // pending requests; with fewer, the link's ticks are often enough
)

// hurry wakes the hurriedReader of a connection.
func hurry(conn net.Conn) { _ = conn.SetReadDeadline(time.Unix(1, 0)) }

// hurriedReader reads a connection through its buffer, and tries again whenever hurry interrupts it.
type hurriedReader struct {
	conn net.Conn
	in   io.Reader
}

func (r hurriedReader) Read(b []byte) (int, error) {
	for {
		n, err := r.in.Read(b)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}

		_ = r.conn.SetReadDeadline(time.Time{})
		if n > 0 {
			return n, nil
		}
	}
}
