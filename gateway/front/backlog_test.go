// Go listens with Multipath TCP by default, and such sockets do not support the filter that EmptyBacklog attaches.
//go:debug multipathtcp=0

package front

import (
	"io"
	"net"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
)

func TestEmptyBacklogAdmitsNoNewConnection(t *testing.T) {
	socket := fake.Listen(t)
	client := fake.DialAndSend(t, socket, "a")
	server, err := socket.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	EmptyBacklog(socket)

	if conn, err := net.DialTimeout("tcp", socket.Addr().String(), 100*time.Millisecond); err == nil {
		conn.Close()
		t.Error("a new connection entered the backlog, where closing the listener would reset it")
	}

	_, _ = io.WriteString(client, "b")
	_ = server.SetDeadline(time.Now().Add(fake.Patience))
	if _, err = io.ReadFull(server, make([]byte, 2)); err != nil {
		t.Error("an established connection: ", err)
	}
}
