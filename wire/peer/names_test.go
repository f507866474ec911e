package peer

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/ports"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/certs"
)

// welcomeAll is a fake node that responds to every hello with a welcome and closes.
func welcomeAll(listener net.Listener) {
	greeting := Say(greetingOf("db-0"))
	greeting.Incarnation = [16]byte{1}
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		_, err = wire.ReadFrame(bufio.NewReader(conn), nil)
		if err == nil {
			_, _ = conn.Write(wire.NewCodec().AppendFrame(nil,
				&wire.Message{Kind: wire.Welcome, ID: 1, Greeting: greeting}))
		}
		conn.Close()
	}
}

// TestDialByHostName checks that dials fail until a slow lookup finishes, that hanging lookups do not block dials to
// the last good address, and that dials follow the name to a new address.
func TestDialByHostName(t *testing.T) {
	addresses := make(chan netip.Addr)
	lookup := func(ctx context.Context, _ string) ([]netip.Addr, error) {
		select {
		case at := <-addresses:
			return []netip.Addr{at}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	listener, err := net.Listen("tcp", ports.Reserve(t))
	if err != nil {
		t.Fatal(err)
	}
	go welcomeAll(listener)
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	names := host.NewNames("db-0.test:"+port, lookup)
	go host.RunNames(context.Background(), names)
	member := greetingOf("db-1")
	member.Incarnation = [16]byte{1}
	try := func() error {
		c := Dial(names, 25*time.Millisecond, func() shard.Greeting { return member }, "db-0", certs.Source{})
		if c.Err == nil {
			c.Raw.Close()
		}
		return c.Err
	}
	reached := func() {
		t.Helper()
		for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
			err := try()
			if err == nil {
				return
			}
			if time.Now().After(end) {
				t.Fatal(err)
			}
		}
	}
	for range 3 {
		if err = try(); !errors.Is(err, host.ErrName) {
			t.Fatal(err)
		}
	}
	addresses <- netip.MustParseAddr("127.0.0.1")
	reached()
	listener.Close()
	for range 3 { // these failures start new lookups
		if err = try(); err == nil {
			t.Fatal("the dial succeeded although nothing listens")
		}
	}
	if listener, err = net.Listen("tcp", "127.0.0.1:"+port); err != nil {
		t.Fatal(err)
	}
	go welcomeAll(listener)
	reached()

	listener.Close()
	moved, err := net.Listen("tcp", "127.0.0.2:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer moved.Close()
	go welcomeAll(moved)
	looked := make(chan struct{})
	go func() {
		addresses <- netip.MustParseAddr("127.0.0.2")
		close(looked)
	}()
	reached()
	<-looked
}

func TestRememberedAddressLeadsOnlyToTheOwnCluster(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go welcomeAll(listener)

	removed := make(chan struct{})
	address := listener.Addr().String()
	_, port, _ := net.SplitHostPort(address)
	names := host.NewNames("db-0.test:"+port, func(context.Context, string) ([]netip.Addr, error) {
		if host.IsClosed(removed) {
			return nil, errors.New("no such host")
		}
		return []netip.Addr{netip.MustParseAddr("127.0.0.1")}, nil
	})
	go host.RunNames(t.Context(), names)

	const none, same, other = 0, 1, 2
	dialAs := func(incarnation byte) error {
		mine := greetingOf("db-1")
		mine.Incarnation = [16]byte{incarnation}
		c := Dial(names, time.Minute, func() shard.Greeting { return mine }, "db-0", certs.Source{})
		if c.Err == nil {
			c.Raw.Close()
		}
		return c.Err
	}

	if rejected, err := dialAs(other), dialAs(none); rejected == nil || err != nil {
		t.Fatalf("a rebuilt cluster under the same name: got %v and then %v, want only the first to fail", rejected, err)
	}

	close(removed)
	names.Tell(address, errors.New("refused"))
	for end := time.Now().Add(time.Minute); names.Confirm(address, time.Minute) == nil; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the address is still confirmed")
		}
	}

	if err := dialAs(none); !errors.Is(err, host.ErrName) {
		t.Errorf("a process that would accept any cluster: got %v, want ErrName", err)
	}
	if err := dialAs(same); err != nil {
		t.Errorf("a process of the same cluster: %v", err)
	}
	if first, next := dialAs(other), dialAs(other); first == nil || !errors.Is(next, host.ErrName) {
		t.Errorf("a process of another cluster: got %v and then %v, want the address to be forgotten", first, next)
	}
}
