// EmptyBacklog needs plain TCP, but Go listens with Multipath TCP by default.
//go:debug multipathtcp=0

package front

import (
	"errors"
	"io"
	"net"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tandem/gateway/gatewaytest/fake"
)

// emptyWithoutCapabilities calls EmptyBacklog on a thread that has no capabilities, even if root runs the test.
func emptyWithoutCapabilities(socket net.Listener) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // no other goroutine ever gets this thread
		var none [2]unix.CapUserData
		err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0])
		result <- errors.Join(err, EmptyBacklog(socket))
	}()
	return <-result
}

// expectConnected sends a byte in each direction.
func expectConnected(t *testing.T, a, b net.Conn) {
	t.Helper()
	for from, to := range map[net.Conn]net.Conn{a: b, b: a} {
		_, _ = io.WriteString(from, "x")
		_ = to.SetDeadline(time.Now().Add(fake.MaxWait))
		if _, err := to.Read(make([]byte, 1)); err != nil {
			t.Error(err)
		}
	}
}

func accept(t *testing.T, socket net.Listener) net.Conn {
	t.Helper()
	_ = socket.(*net.TCPListener).SetDeadline(time.Now().Add(fake.MaxWait))
	conn, err := socket.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestEmptyBacklogAdmitsNoNewConnection(t *testing.T) {
	socket := fake.Listen(t)
	client := fake.DialAndSend(t, socket, "")
	server := accept(t, socket)

	if err := emptyWithoutCapabilities(socket); err != nil {
		t.Fatal(err)
	}

	if _, err := net.DialTimeout("tcp", socket.Addr().String(), fake.MaxWait); !errors.Is(err, unix.ECONNREFUSED) {
		t.Errorf("a new connection: got %v, want it refused", err)
	}
	expectConnected(t, client, server)
}

func TestEmptyBacklogLetsAHandshakeComplete(t *testing.T) {
	socket := fake.Listen(t)
	raw, err := socket.(*net.TCPListener).SyscallConn()
	if err == nil { // this option keeps a connection half open until its first byte arrives
		_ = raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT, 60) })
	}
	client := fake.DialAndSend(t, socket, "")

	if err = errors.Join(err, emptyWithoutCapabilities(socket)); err != nil {
		t.Fatal(err)
	}

	_, _ = io.WriteString(client, "a")
	expectConnected(t, client, accept(t, socket))
}

func TestEmptyBacklogReportsWhatIsLeft(t *testing.T) {
	t.Parallel()
	socket := fake.Listen(t)
	fake.DialAndSend(t, socket, "a")

	if emptyWithoutCapabilities(socket) == nil {
		t.Error("no error, although closing the listener will reset a connection")
	}
}
