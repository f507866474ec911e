package front

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
)

func TestAClientThatAcceptsNothingIsDisconnected(t *testing.T) {
	listener := fake.Listen(t)
	if err := DetectStalls(listener, 300*time.Millisecond); err != nil {
		t.Fatal(err)
	}

	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
	n, err := conn.Write(make([]byte, 8<<20))
	if !errors.Is(err, syscall.ETIMEDOUT) || n > 1<<20 {
		t.Errorf("got %v after %d bytes, want the kernel's timeout, and little in its buffers", err, n)
	}
}
