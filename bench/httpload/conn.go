package httpload

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"tandem/bench/internal/httpresponse"
)

// connState is the state of a connection.
type connState uint8

const (
	closed  connState = iota // waiting to be dialed
	refused                  // the dial failed; sweep retries it later, to avoid redialing in a tight loop
	dialing
	idle
	writing // waiting for room in the socket for the rest of its request
	reading
	ended // to be closed at the end of this loop iteration
)

// conn is one connection. It has at most one request in flight.
type conn struct {
	fd        int
	state     connState
	due, sent time.Duration // the scheduled and the actual send time of the current request
	request   []byte        // the current request
	written   int           // bytes of the request written so far
	received  []byte        // the bytes received so far of an incomplete response
	failure   string        // why the current request failed; "" if it has not
}

// dialSome starts to establish some of the missing connections. An error means that this machine is out of resources.
func dialSome(l *loop) error {
	if len(l.undialed) == 0 {
		return nil
	}

	ip := l.load.Addr.Addr().Unmap()
	port := int(l.load.Addr.Port())
	family, addr := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: ip.As16(), Port: port})
	if ip.Is4() {
		family, addr = unix.AF_INET, &unix.SockaddrInet4{Addr: ip.As4(), Port: port}
	}

	keep := max(0, len(l.undialed)-batchSize)
	batch := l.undialed[keep:]
	l.undialed = l.undialed[:keep]

	for _, i := range batch {
		fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("open socket: %w", err)
		}
		l.conns[i] = conn{fd: fd, state: dialing}

		// Close with a reset: tens of thousands of sockets in TIME_WAIT would use up the ports of the next run.
		err = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
		if err == nil {
			err = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
		}
		if err == nil {
			err = unix.Connect(fd, addr)
		}
		if err == nil || err == unix.EINPROGRESS {
			err = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLOUT, Fd: int32(i)})
		}
		if err != nil {
			return fmt.Errorf("connect to %v: %w", l.load.Addr, err)
		}
	}

	return nil
}

// finishDial handles the outcome of a dial.
func finishDial(l *loop, i int) {
	c := &l.conns[i]

	code, err := unix.GetsockoptInt(c.fd, unix.SOL_SOCKET, unix.SO_ERROR)
	if err == nil && code != 0 {
		err = unix.Errno(code)
	}
	if err == nil {
		err = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_MOD, c.fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(i)})
	}
	if err != nil {
		_ = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_DEL, c.fd, nil) // closeEnded explains why Close is not enough
		_ = unix.Close(c.fd)
		c.state = refused
		recordFailure(l, err.Error())
		return
	}

	c.state = idle
	l.idle = append(l.idle, i)
}

// takeIdle removes the connection that became idle last from the idle stack and returns its index, or -1 if there is
// none.
func takeIdle(l *loop) int {
	for len(l.idle) > 0 {
		i := l.idle[len(l.idle)-1]
		l.idle = l.idle[:len(l.idle)-1]
		if l.conns[i].state == idle {
			return i
		}
	}

	return -1
}

// write starts a request on an idle connection, or continues one that did not fit into the socket.
func write(l *loop, i int) {
	c := &l.conns[i]
	wasWriting := c.state == writing
	if !wasWriting {
		c.sent = time.Since(l.begin)
		c.written = 0
		l.inFlight++

		if l.load.Vary == nil {
			c.request = l.load.Request
		} else {
			c.request = l.load.Vary(c.request[:0], l.started)
		}
		l.started++
	}

	n, err := unix.Write(c.fd, c.request[c.written:])
	if err == unix.EAGAIN {
		n, err = 0, nil
	}
	c.written += n

	c.state = reading
	events := uint32(unix.EPOLLIN)
	if c.written < len(c.request) {
		c.state = writing
		events = unix.EPOLLOUT
	}
	if err == nil && wasWriting != (c.state == writing) {
		err = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_MOD, c.fd, &unix.EpollEvent{Events: events, Fd: int32(i)})
	}
	if err != nil {
		end(l, i, err.Error())
	}
}

// read reads from a connection, and adds the response to the result if it is complete.
func read(l *loop, i int) {
	c := &l.conns[i]

	n, err := unix.Read(c.fd, l.buffer)
	switch {
	case err == unix.EAGAIN:
		return
	case c.state == idle: // a server may close an idle connection
		end(l, i, "")
		return
	case err != nil:
		end(l, i, err.Error())
		return
	case n == 0:
		end(l, i, "the server closed the connection")
		return
	}

	data := l.buffer[:n]
	if c.received != nil {
		data = append(c.received, data...)
	}
	r, err := httpresponse.Parse(data)
	if err != nil {
		end(l, i, err.Error())
		return
	}
	if r.Status == 0 {
		c.received = append([]byte(nil), data...)
		return
	}

	now := time.Since(l.begin)
	outcome := classify(l, c, r.Status, now)
	if count(l, c.due, outcome) && outcome.Good > 0 {
		_ = l.result.Latency.RecordValue((now - c.due).Microseconds()) // Load.Timeout keeps the value in range
	}
	if outcome.Failed > 0 {
		recordFailure(l, "status "+strconv.Itoa(r.Status))
	}
	l.result.Acknowledged += outcome.Good
	l.inFlight--

	if r.Closes {
		end(l, i, "")
		return
	}

	c.state = idle
	c.received = nil
	l.idle = append(l.idle, i)
}

// classify returns a Counts that records one response under its outcome.
func classify(l *loop, c *conn, status int, now time.Duration) Counts {
	switch {
	case status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable:
		return Counts{Rejected: 1}
	case status >= http.StatusMultipleChoices:
		return Counts{Failed: 1}
	case l.drained-c.sent > l.load.Budget:
		return Counts{Good: 1, Late: 1}
	case now-c.due > l.load.Budget:
		return Counts{Good: 1, Delayed: 1}
	}

	return Counts{Good: 1}
}

// count adds a request's outcome to the result. It reports whether the request falls in the measured period,
// Load.Duration, rather than after it.
func count(l *loop, due time.Duration, outcome Counts) bool {
	slot := &l.result.Slots[min(int(due/SlotWidth), len(l.result.Slots)-1)]
	*slot = add(*slot, outcome)

	if due >= l.load.Duration || l.load.Rate == 0 && l.finished {
		return false
	}
	l.result.Counts = add(l.result.Counts, outcome)

	return true
}

// end marks a connection to be closed and dialed again. If failure is not empty, the connection's request in flight
// counts as failed.
func end(l *loop, i int, failure string) {
	l.conns[i].state = ended
	l.conns[i].failure = failure
	l.ended = append(l.ended, i)
}

// recordFailure keeps the reason for the first failure of a run.
func recordFailure(l *loop, reason string) {
	l.result.Failure = cmp.Or(l.result.Failure, reason)
}

// closeEnded closes the connections that have ended, and queues them to be dialed again.
func closeEnded(l *loop) {
	for _, i := range l.ended {
		c := l.conns[i]
		if c.failure != "" {
			count(l, c.due, Counts{Failed: 1})
			recordFailure(l, c.failure)
			l.inFlight--
		}

		// Remove the socket from the epoll set explicitly. Close alone would leave it in the set if a forked child
		// process that has not yet called exec holds a copy of the descriptor.
		_ = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_DEL, c.fd, nil)
		_ = unix.Close(c.fd)

		l.conns[i] = conn{}
		l.undialed = append(l.undialed, i)
	}

	l.ended = l.ended[:0]
}

// closeAll closes the sockets and the epoll instance of a run.
func closeAll(l *loop) {
	for _, c := range l.conns {
		if c.state != closed && c.state != refused {
			_ = unix.Close(c.fd)
		}
	}

	_ = unix.Close(l.epoll)
}
