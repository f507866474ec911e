package ports

import (
	"net"
	"syscall"
	"testing"
)

// HasSmallSegments reports whether this end of a loopback connection sends no more than 1,200 bytes in a packet.
func HasSmallSegments(t testing.TB, conn net.Conn) bool {
	t.Helper()
	var size int
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err == nil {
		_ = raw.Control(func(fd uintptr) {
			size, err = syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG)
		})
	}
	if err != nil {
		t.Fatal(err)
	}

	return size <= 1200
}
