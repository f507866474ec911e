package host

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// testTimeout is how long to wait for something that must happen.
const testTimeout = time.Minute

func TestLiteralAddressNeedsNoLookup(t *testing.T) {
	for _, address := range []string{"127.0.0.1:7400", "[::1]:7400", "[fe80::1%lo]:7400", ":7400", "nonsense"} {
		names := NewNames(address, nil)
		RunNames(t.Context(), names) // returns immediately, because there is no name to resolve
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
	synctest.Test(t, testKnownAddressDoesNotWaitForLookup)
}

func testKnownAddressDoesNotWaitForLookup(t *testing.T) {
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
	go RunNames(t.Context(), names)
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
	go RunNames(t.Context(), names)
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

// addrs parses IP addresses.
func addrs(texts ...string) []netip.Addr {
	list := []netip.Addr{}
	for _, text := range texts {
		list = append(list, netip.MustParseAddr(text))
	}
	return list
}

// lookedUp returns the route after one more lookup.
func lookedUp(r route, err error, texts ...string) route {
	r = startLookup(r, r.LastLookup.Add(retryInterval))
	return recordLookup(r, r.Started, addrs(texts...), err)
}

// failures fails n dials, and returns the dialed addresses and the resulting route.
func failures(r route, n int) ([]string, route) {
	list := []string{}
	for range n {
		at, known := nextAddr(r)
		if !known {
			return append(list, "none"), r
		}
		list = append(list, at.String())
		r = recordDial(r, at, errors.New("refused"))
	}
	return list, r
}

func TestDialOrder(t *testing.T) {
	away := errors.New("no such host")
	one, two := lookedUp(route{}, nil, "::1", "127.0.0.1"), lookedUp(route{}, nil, "10.0.0.1")
	reached := recordDial(one, addrs("127.0.0.1")[0], nil)
	home := recordDial(two, addrs("10.0.0.1")[0], nil)
	_, down := failures(home, 5)
	moved := lookedUp(home, nil, "10.0.0.2")
	cases := []struct {
		name string
		r    route
		want []string
	}{
		{"nothing is known", lookedUp(route{}, away), []string{"none"}},
		{"several addresses are dialled in turn", one, []string{"::1", "127.0.0.1", "::1", "127.0.0.1"}},
		{"one address twice is one", lookedUp(route{}, nil, "::ffff:10.0.0.1", "10.0.0.1"),
			[]string{"10.0.0.1", "10.0.0.1"}},
		{"where it was reached comes first", reached, []string{"127.0.0.1", "::1", "127.0.0.1"}},
		{"so it does in another order", lookedUp(reached, nil, "::1", "127.0.0.1"),
			[]string{"127.0.0.1", "::1", "127.0.0.1"}},
		{"a name server that is away changes nothing", lookedUp(home, away), []string{"10.0.0.1", "10.0.0.1"}},
		{"nor does an answer without addresses", lookedUp(home, nil), []string{"10.0.0.1", "10.0.0.1"}},
		{"another address comes first, then both in turn", moved,
			[]string{"10.0.0.2", "10.0.0.1", "10.0.0.2", "10.0.0.1"}},
		{"another address is dialled at once", lookedUp(down, nil, "10.0.0.2"),
			[]string{"10.0.0.2", "10.0.0.1", "10.0.0.2"}},
		{"a later one at once, too", lookedUp(lookedUp(down, nil, "10.0.0.2"), nil, "10.0.0.3"),
			[]string{"10.0.0.3", "10.0.0.1", "10.0.0.3"}},
		{"where it is reached anew counts, not where it was", recordDial(moved, addrs("10.0.0.2")[0], nil),
			[]string{"10.0.0.2", "10.0.0.2"}},
		{"a rejection at the new address ends the dials of a silent old one",
			recordDial(lookedUp(down, nil, "10.0.0.2"), addrs("10.0.0.2")[0], ErrTaken), []string{"10.0.0.2", "10.0.0.2"}},
		{"but not of one that has yet to fail, because DNS may be outdated",
			recordDial(moved, addrs("10.0.0.2")[0], ErrTaken), []string{"10.0.0.1", "10.0.0.2"}},
	}
	for _, c := range cases {
		if got, _ := failures(c.r, len(c.want)); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, expected %v", c.name, got, c.want)
		}
	}
}

func TestQueriesStayWithTheAddressThatRejectsDials(t *testing.T) {
	names := NewNames("db-0.test:7400", func(context.Context, string) ([]netip.Addr, error) {
		return addrs("10.0.0.1", "10.0.0.2"), nil
	})
	go RunNames(t.Context(), names)
	const first, second = "10.0.0.1:7400", "10.0.0.2:7400"
	expect := func(dial, query string) {
		t.Helper()
		next, _ := names.Next(testTimeout)
		responding, _ := names.Responding(testTimeout)
		if next != dial || responding != query {
			t.Fatalf("got %s for dials and %s for queries, want %s and %s", next, responding, dial, query)
		}
	}

	expect(first, first)
	names.Tell(first, ErrRejected)
	expect(second, first)
	names.Tell(first, errors.New("refused"))
	expect(second, second)
	names.Tell(first, ErrRejected)
	names.Tell(second, nil)
	expect(second, second)
}

// TestNewestLookupWins checks that an older lookup is ignored if it finishes after a newer one.
func TestNewestLookupWins(t *testing.T) {
	r := startLookup(startLookup(route{}, time.Time{}), time.Time{})
	r = recordLookup(r, 2, addrs("10.0.0.2"), nil)
	r = recordLookup(r, 1, addrs("10.0.0.1"), nil)
	if at, _ := nextAddr(r); at.String() != "10.0.0.2" || r.InFlight != 0 {
		t.Errorf("%v is dialled, %d are under way", at, r.InFlight)
	}
}

func TestLookupSchedule(t *testing.T) {
	now := time.Now()
	asked := startLookup(route{}, now)
	well := recordDial(recordLookup(asked, 1, addrs("10.0.0.1"), nil), addrs("10.0.0.1")[0], nil)
	lost := recordDial(well, addrs("10.0.0.1")[0], errors.New("refused"))
	full := route{InFlight: maxLookups, Started: maxLookups}
	cases := []struct {
		name  string
		r     route
		after time.Duration
		want  bool
	}{
		{"at the start", route{}, 0, true},
		{"not twice at once", asked, 0, false},
		{"again while there is no answer", asked, retryInterval, true},
		{"not while all is well", well, retryInterval, false},
		{"now and then when all is well", well, refreshInterval, true},
		{"again when the peer is not reached", lost, retryInterval, true},
		{"not for every dial", lost, retryInterval - 1, false},
		{"not without a bound", full, time.Hour, false},
	}
	for _, c := range cases {
		if got := isLookupDue(c.r, now.Add(c.after)); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}

func TestOldLookupConfirmsNothingWhileDNSHangs(t *testing.T) {
	now := time.Now()
	r := route{Resolved: []netip.Addr{netip.MustParseAddr("10.0.0.1")}, ResolvedAt: now}

	if got := currentAddrs(startLookup(r, now.Add(retryInterval))); len(got) != 1 {
		t.Errorf("soon after a response: got %v, want its address", got)
	}
	if got := currentAddrs(startLookup(r, now.Add(refreshInterval))); len(got) != 0 {
		t.Errorf("long after a response: got %v, want none", got)
	}
}
