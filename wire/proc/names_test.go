package proc

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// testTimeout is how long to wait for something that must happen.
const testTimeout = time.Minute

func TestLiteralAddressNeedsNoLookup(t *testing.T) {
	for _, address := range []string{"127.0.0.1:7400", "[::1]:7400", "[fe80::1%lo]:7400", ":7400", "nonsense"} {
		names := NewNames(address, nil)
		RunNames(names) // returns immediately, because there is no name to resolve
		got, err := names.Next(0)
		if names.Tell(got, nil); got != address || err != nil {
			t.Errorf("%s: %s, %v", address, got, err)
		}
	}
}

// answer is the result of a lookup that the test controls.
type answer struct {
	addrs []netip.Addr
	err   error
}

// TestKnownAddressDoesNotWaitForLookup checks that a lookup which outlasts several dials is still used, that the last
// good address is dialed while later lookups hang or fail, and that a newly resolved address is dialed next.
func TestKnownAddressDoesNotWaitForLookup(t *testing.T) {
	answers := make(chan answer)
	names := NewNames("db-0.test:7400", func(ctx context.Context, name string) ([]netip.Addr, error) {
		if name != "db-0.test" {
			t.Errorf("%s is looked up", name)
		}
		if until, limited := ctx.Deadline(); !limited || time.Until(until) < time.Second {
			t.Errorf("a look-up has until %v: no more than a dial, or for ever", until)
		}
		select {
		case a := <-answers:
			return a.addrs, a.err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
	go RunNames(names)
	for range 5 {
		if at, err := names.Next(time.Millisecond); !errors.Is(err, ErrName) ||
			!strings.Contains(err.Error(), "db-0.test") {
			t.Fatalf("%s, %v", at, err)
		}
	}
	answers <- answer{addrs: addrs("10.0.0.1")}
	next := func(want string) {
		t.Helper()
		for end := time.Now().Add(testTimeout); ; {
			at, err := names.Next(testTimeout)
			if err != nil || time.Now().After(end) {
				t.Fatalf("%s, %v; expected %s", at, err, want)
			}
			if at == want {
				return
			}
			names.Tell(at, errors.New("refused"))
		}
	}
	next("10.0.0.1:7400")
	names.Tell("10.0.0.1:7400", nil)
	for range 100 {
		at, err := names.Next(testTimeout)
		if names.Tell(at, errors.New("refused")); at != "10.0.0.1:7400" || err != nil {
			t.Fatalf("%s, %v", at, err)
		}
	}
	failing, over := make(chan struct{}), make(chan struct{})
	go func() { // failing dials trigger new lookups
		defer close(over)
		for {
			select {
			case <-failing:
				return
			case <-time.After(time.Millisecond):
				names.Tell("10.0.0.1:7400", errors.New("refused"))
			}
		}
	}()
	answers <- answer{err: errors.New("the name server is away")}
	next("10.0.0.1:7400")
	answers <- answer{addrs: addrs("10.0.0.2")}
	next("10.0.0.2:7400")
	close(failing)
	<-over
}

// serveNames is a UDP name server for IPv4 addresses. deaf is the number of initial queries that it ignores.
func serveNames(server net.PacketConn, deaf int) {
	question := make([]byte, 512)
	for {
		n, from, err := server.ReadFrom(question)
		if err != nil {
			return
		}
		m := dnsmessage.Message{}
		if m.Unpack(question[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		if deaf--; deaf >= 0 {
			continue
		}
		m.Response, m.RecursionAvailable, m.Additionals = true, true, nil
		if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
			m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: 1},
				Body: &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}}}}
		}
		if text, err := m.Pack(); err == nil {
			_, _ = server.WriteTo(text, from) // any datagram may be lost
		}
	}
}

// TestUnresponsiveNameServerIsRetried checks that a pending query does not delay the next one. A name server may drop
// queries for a container that is down.
func TestUnresponsiveNameServerIsRetried(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	go serveNames(server, 4) // each lookup sends two queries, A and AAAA
	before := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("udp", server.LocalAddr().String())
	}}
	defer func() { net.DefaultResolver = before }()
	failed := make(chan error, 100)
	names := NewNames("db-0.test.:7400", func(ctx context.Context, name string) ([]netip.Addr, error) {
		// Without cancellation, a lookup ends only on a response or after the resolver's last attempt.
		found, err := AskNameServer(context.WithoutCancel(ctx), name)
		if err != nil {
			failed <- err
		}
		return found, err
	})
	go RunNames(names)
	for end := time.Now().Add(testTimeout); ; {
		at, err := names.Next(10 * time.Millisecond)
		if err == nil {
			if at != "127.0.0.1:7400" || len(failed) > 0 {
				t.Errorf("%s is dialled, after %d look-ups had failed", at, len(failed))
			}
			return
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}
