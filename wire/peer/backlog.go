package peer

import (
	"net"
	"time"

	"tandem/internal/host"
)

// Backlog is the bytes that were on their way to a peer when a wait began. The peer cannot respond to what follows
// them, so while they keep arriving, its silence is no sign of a failure (rule R19).
//
// The kernel of a frozen process acknowledges bytes too. So those that are written later do not count, and neither
// does the end of the backlog: on a fast network, the wait is then no longer than without any.
type Backlog struct {
	written, acknowledged uint64 // as from host.Sent; zero before the wait
}

// Advance returns a backlog after a new result of host.Sent, and reports whether that shows progress. The first result
// begins the wait.
func Advance(b Backlog, written, acknowledged uint64) (_ Backlog, hasMoved bool) {
	if b.written == 0 {
		return Backlog{written, acknowledged}, false
	}

	return Backlog{b.written, acknowledged}, acknowledged > b.acknowledged && acknowledged < b.written
}

// largeWrite is the size from which a write is worth watching, because it may well fill the socket's buffer.
const largeWrite = 4 << 10

// Write writes frames within the connection's write deadline. If they are large, their progress moves that deadline to
// timeout from then on. It must move in time, because TLS cannot continue after a timeout.
func Write(conn net.Conn, frames []byte, timeout time.Duration) error {
	if len(frames) >= largeWrite {
		done := make(chan struct{})
		defer close(done)
		watch := time.AfterFunc(timeout/4, func() { extendWrite(conn, timeout, done) })
		defer watch.Stop()
	}

	_, err := conn.Write(frames)
	return err
}

// extendWrite restarts the timeout of a blocked write whenever the peer has acknowledged more, until done is closed. It
// begins late enough for a frozen peer's buffer to be full already, unless the network is slow.
func extendWrite(conn net.Conn, timeout time.Duration, done <-chan struct{}) {
	_, before := host.Sent(conn)
	for !host.Await(done, timeout/4) {
		if _, acknowledged := host.Sent(conn); acknowledged > before {
			before = acknowledged
			_ = conn.SetWriteDeadline(time.Now().Add(timeout))
		}
	}
}
