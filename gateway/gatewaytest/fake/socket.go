package fake

import (
	"net"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/ports"
)

// Listen listens on a loopback port until the test ends.
func Listen(t testing.TB) net.Listener {
	listener, err := net.Listen("tcp", ports.Reserve(t))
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

	_ = conn.SetDeadline(time.Now().Add(MaxWait))
	if _, err = conn.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
	return conn
}
