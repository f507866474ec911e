package host

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// SmallSegments is a net.Dialer's Control for a connection that must work where large packets vanish. The SYN announces
// the size, so it binds both ends. It cannot change once the connection is open.
func SmallSegments(_, _ string, c syscall.RawConn) error {
	const size = 1200 // with its headers, it fits the smallest MTU that IPv6 allows

	return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, size) })
}
