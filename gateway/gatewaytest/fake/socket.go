package fake

import (
	"errors"
	"net"
	"strconv"
	"syscall"
	"testing"
	"time"
)

// reserveAddress returns a loopback address that nobody else is given until the test ends, even while nothing listens
// there. Otherwise a gateway that redials a stopped node could reach a node of another test.
func reserveAddress(t testing.TB) string {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Close(fd) })

	// With SO_REUSEADDR, a listener that asks for this very port can still have it.
	err = errors.Join(syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1),
		syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	bound, nameErr := syscall.Getsockname(fd)
	if err := errors.Join(err, nameErr); err != nil {
		t.Fatal(err)
	}

	return "127.0.0.1:" + strconv.Itoa(bound.(*syscall.SockaddrInet4).Port)
}

// Listen listens on a loopback port until the test ends.
func Listen(t testing.TB) net.Listener {
	listener, err := net.Listen("tcp", reserveAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener
}

// DialAndSend opens a connection, sends text and leaves the connection open until the test ends.
func DialAndSend(t testing.TB, to net.Listener, text string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", to.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })

	_ = conn.SetDeadline(time.Now().Add(Patience))
	if _, err = conn.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
	return conn
}
