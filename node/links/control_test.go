package links

import (
	"bufio"
	"net"
	"slices"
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
	promise := (<-session.In).Event
	if promise.Kind != lease.PongReceived || promise.At != 7 || !slices.Equal(promise.Claims, []lease.Claim{{Shard: 3,
		Epoch: 2}}) {
		t.Errorf("got %+v, want a pong at 7 for shard 3 in epoch 2", promise)
	}
}
