package links

import (
	"bufio"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard/lease"
	"tandem/wire"
	"tandem/wire/peer"
)

// TestLeasePingsPassData checks that lease pings and pongs get through while the data connection is blocked.
func TestLeasePingsPassData(t *testing.T) {
	link := &bus.Link{Out: make(chan []bus.Outbound, 1), Urgent: make(chan *wire.Message, 1), Break: make(chan uint64, 1)}
	wiring := nodetest.Unopened(1)
	session := wiring.Leases
	timeout := time.Minute
	wiring.Config.PeerTimeout = timeout
	e := endpoint{node: &wiring.Node, replicas: &wiring.Replicas, wiring: Wire(wiring, 0), link: link, stream: 1,
		route: peer.Route{Name: "db-0"}}
	var far [2]net.Conn
	for i, carry := range [...]func(endpoint) error{sendData, sendControl} {
		near, other := net.Pipe() // unbuffered: a write blocks until it is read
		far[i], e.conn = other, peer.Conn{Raw: near, In: bufio.NewReader(near), Codec: wire.NewCodec()}
		ended := make(chan struct{})
		go func(e endpoint) {
			_ = carry(e)
			close(ended)
		}(e)
		defer func() { near.Close(); other.Close(); <-ended }()
		if i == 0 { // block the data connection before the ping is sent
			link.Out <- []bus.Outbound{{Stream: 1, Frames: make([]byte, 1<<20)}}
			if _, err := other.Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
		}
	}
	link.Urgent <- &wire.Message{Kind: wire.LeasePing, At: 7, Claims: []wire.Claim{{Shard: 3, Epoch: 2}}}
	_ = far[1].SetDeadline(time.Now().Add(timeout))
	in, m := bufio.NewReader(far[1]), &wire.Message{}
	for m.Kind != wire.LeasePing { // keep-alive pings may come first
		body, err := wire.ReadFrame(in, nil)
		if err == nil {
			err = wire.NewCodec().Decode(m, body)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if _, err := far[1].Write(wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.LeasePong, At: m.At,
		Claims: m.Claims})); err != nil {
		t.Fatal(err)
	}
	pong := (<-session.In).Event
	if pong.Kind != lease.PongReceived || pong.At != 7 || !slices.Equal(pong.Claims, []lease.Claim{{Shard: 3,
		Epoch: 2}}) {
		t.Errorf("got %+v, want a pong at 7 for shard 3 in epoch 2", pong)
	}
}

// Rule R120.
func TestOnlyARefusalAfterACloseIsReportedAsAnExit(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}

	for name, c := range map[string]struct {
		closed bool
		dials  []error
		want   int
	}{
		"an exit":         {true, []error{syscall.ECONNRESET, refused, refused}, 1},
		"a reset":         {true, []error{syscall.ECONNRESET, os.ErrDeadlineExceeded, syscall.EHOSTUNREACH}, 0},
		"after a timeout": {false, []error{refused}, 0},
	} {
		connections, leases := make(chan bus.PeerConnection, 9), make(chan bus.LeaseEvent, 9)
		e := &endpoint{wiring: &Wiring{Connections: connections, Leases: leases}, other: 2, mayExit: c.closed}
		for _, err := range c.dials {
			noteRefusal(e, err)
		}

		if len(connections) != c.want || len(leases) != c.want {
			t.Fatalf("%s: got %d and %d reports, want %d of each", name, len(connections), len(leases), c.want)
		}
		for range c.want {
			if toViews, toLeases := <-connections, <-leases; !toViews.Refused || toViews.Node != 2 ||
				toLeases.Event.Kind != lease.DialRefused || toLeases.Peer != 2 {
				t.Errorf("%s: got the reports %+v and %+v", name, toViews, toLeases)
			}
		}
	}
}
