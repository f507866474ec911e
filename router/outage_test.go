package router

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/gatewaytest/ports"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
)

// An outage is logged once, whatever errors the links to the node get while it lasts.
func TestOutageIsLoggedOnce(t *testing.T) {
	started := time.Unix(1e9, 0)
	at := func(after time.Duration, node int, kind, text string, lifetime time.Duration) outage {
		return outage{fmt.Sprint("db-", node), kind, errors.New(text), lifetime, started.Add(after)}
	}
	const minute, ms = time.Minute, time.Millisecond
	ring := string(shard.OtherRing)
	all := []struct {
		t      outage
		logged bool
	}{
		{at(ms, 0, outageUnresolved, "is being looked up", 0), false}, // db-0 has a name that does not resolve
		{at(5*ms, 1, outageUndecided, "which cluster", 0), false},     // db-1 connects before a cluster is chosen
		{at(6*time.Second, 0, outageUnresolved, "no such host", 0), true},
		{at(60*time.Second, 0, outageUnresolved, "the name server is down", 0), false},

		{at(minute, 1, outageLost, "the connection broke", minute), true}, // db-1 is killed
		{at(minute+2*ms, 1, outageLost, "ping timed out", minute), false}, // the other connection
		{at(minute+7*ms, 1, outageLost, "connection refused", 0), false},
		{at(2*minute, 1, outageLost, "no response", 0), false},
		{at(3*minute, 1, outageLost, "the connection broke", 900*ms), false}, // closed soon after the handshake
		{at(4*minute, 1, outageLost, "the connection broke", minute), true},  // db-1 recovered, and is lost again

		{at(4*minute+ms, 2, outageLost, "the connection broke", minute), true}, // another node
		{at(4*minute+2*ms, 2, ring, "another order", 0), false},                // misconfigured; too soon to log
		{at(4*minute+1002*ms, 2, ring, "another order", 0), true},
		{at(4*minute+9*time.Second, 2, ring, "another order", 0), false},
		{at(4*minute+12*time.Second, 2, ring, "another order", 0), true},            // repeated until fixed
		{at(4*minute+14*time.Second, 2, outageLost, "connection refused", 0), true}, // db-2 is stopped
		{at(4*minute+40*time.Second, 2, outageUndecided, "no cluster yet", 0), true},
		{at(5*minute, 2, outageUndecided, "no cluster yet", 0), false},
	}
	want, log := []string{}, bytes.Buffer{}
	roster := peer.FoundingRoster([]host.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}})
	router := &Router{Views: NewViews(ViewSet{Topology: shard.Topology{Roster: roster}}),
		outages: make(chan outage, len(all)),
		log:     slog.New(slog.NewTextHandler(&log, nil))}
	for _, c := range all {
		router.outages <- c.t
		if c.logged {
			want = append(want, fmt.Sprintf("peer=%s error=%q", c.t.node, c.t.err.Error()))
		}
	}
	close(router.outages)
	logOutages(router, started)
	got := strings.Split(strings.TrimSpace(log.String()), "\n")
	if !slices.EqualFunc(got, want, strings.Contains) {
		t.Errorf("got log\n%s\nwant\n%s", log.String(), strings.Join(want, "\n"))
	}
}

// Different dial errors at the addresses of one node have the same kind.
func TestOutageKind(t *testing.T) {
	for kind, errs := range map[string][]error{
		outageUnresolved:          {fmt.Errorf("%w: no such host", host.ErrName)},
		string(shard.OtherShards): {fmt.Errorf("%w", peer.MisfitError{In: shard.OtherShards, Text: "24, not 12"})},
		outageLost: {errors.New("the connection broke"),
			&net.OpError{Op: "dial", Addr: &net.TCPAddr{Port: 1}, Err: errors.New("refused")},
			&net.OpError{Op: "dial", Addr: &net.TCPAddr{Port: 2}, Err: errors.New("timeout")}},
	} {
		for _, err := range errs {
			if got := outageKind(err); got != kind {
				t.Errorf("%v: got kind %q, want %q", err, got, kind)
			}
		}
	}
	early := checkCluster(&ViewSet{}, noCluster)
	if got := outageKind(early); got != outageUndecided {
		t.Errorf("%v: got kind %q, want %q", early, got, outageUndecided)
	}
}

// Both links to a node report its loss and their failed dials, which results in one log line.
func TestLossOfAllLinksIsLoggedOnce(t *testing.T) {
	t.Parallel()
	node := &fake.Node{Name: "db-0", Incarnation: [16]byte{1},
		Store: &fake.Store{Layout: shard.Layout{Nodes: 3, Shards: 24}}}
	node.Listen(t, ports.Reserve(t))
	lone, link := loneRouter(node.Listener.Addr().String(), slog.DiscardHandler)
	other, router, outages := testLink(), *lone, make(chan outage, 10000)
	router.outages = outages // bypass logOutages
	// No timeout may end a connection before the node stops.
	router.Config.Silence, link.tick, other.tick = ample, time.Hour, time.Hour
	set := CurrentViews(router.Views)
	set.Nodes = []Node{{Name: "db-0", Links: []*Link{link, other}}}
	router.Views.Store(&set)
	go runLink(&router, link)
	go runLink(&router, other)
	awaitLinks(t, &router, 0, true)
	node.Stop()
	logged, lines, lifetimes := outage{}, 0, 0
	started := time.Now()
	for n := 0; n < 8 || lifetimes < 2; n++ {
		select {
		case got := <-outages:
			if got.at = started.Add(time.Hour + time.Duration(n)*time.Millisecond); got.lifetime > 0 {
				got.lifetime = time.Minute
				lifetimes++
			}
			if shouldLog(got, logged, started) {
				logged = got
				lines++
			}
		case <-time.After(fake.MaxWait):
			t.Fatalf("only %d outages were reported", n)
		}
	}
	if lines != 1 {
		t.Errorf("got %d log lines, want 1", lines)
	}
}

// A node that closes each connection after the handshake is redialed, and all its outages have the same kind.
// TestOutageIsLoggedOnce covers how they are logged.
func TestFlappingNodeHasOneKindOfOutage(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			if hello, err := wire.ReadFrame(bufio.NewReader(conn), nil); err == nil { // otherwise the dial timed out
				m := &wire.Message{}
				_ = wire.NewCodec().Decode(m, hello)
				welcome := &wire.Message{Kind: wire.Welcome, ID: m.ID, Greeting: fake.Greeting("db-0")}
				_, _ = conn.Write(wire.NewCodec().AppendFrame(nil, welcome))
			}
			conn.Close()
		}
	}()
	router, link := loneRouter(listener.Addr().String(), slog.DiscardHandler)
	outages, flapping := make(chan outage), *router
	flapping.outages = outages // bypass logOutages
	go runLink(&flapping, link)
	for welcomed := 0; welcomed < 12; {
		select {
		case got := <-outages:
			if got.kind != outageLost {
				t.Fatalf("got outage %+v, want kind %q", got, outageLost)
			}
			if got.lifetime > 0 {
				welcomed++
			}
		case <-time.After(fake.MaxWait):
			t.Fatalf("got %d handshakes before the timeout, want 12", welcomed)
		}
	}
}
