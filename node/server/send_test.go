package server

import (
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/wire"
)

// TestConnectionBufferLimit checks that a connection over its buffer limit is closed and releases its budget.
func TestConnectionBufferLimit(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	raw, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	wiring := &bus.Wiring{Node: bus.Node{Config: config.Config{BufferedPerConnMB: 1}},
		Clients: bus.Clients{Buffered: make(chan struct{}, 1000), ConnEvents: make(chan bus.ConnEvent, 1)}}
	wiring.Private = new(atomic.Pointer[shard.Private])
	wiring.Private.Store(&shard.Private{})
	conn := newConn(&wiring.Node, raw, wire.NewCodec(), &wire.Greeting{})
	go sendResponses(&wiring.Node, &wiring.Clients, conn, make(chan struct{}))
	frames, sent, open := make([]byte, 100<<10), 0, true
	for ; open && sent < 1<<30; sent += len(frames) {
		bus.Deliver(conn, bus.Responses{Frames: frames, Count: 1})
		for open && len(conn.Out) > 0 {
			select {
			case <-conn.Done:
				open = false
			default:
				runtime.Gosched()
			}
		}
	}
	if d := <-wiring.ConnEvents; !strings.Contains(d.SlowReason, "--buffered-per-conn-mb") || len(wiring.Buffered) != 0 {
		t.Errorf("after %d bytes: got reason %q and %d units still taken; want --buffered-per-conn-mb and 0", sent, d.SlowReason, len(wiring.Buffered))
	}
}

// TestSharedBufferLimit checks the shared budget, and each connection's free allowance.
func TestSharedBufferLimit(t *testing.T) {
	wiring := &bus.Wiring{Node: bus.Node{Config: config.Config{BufferedPerConnMB: 8}},
		Clients: bus.Clients{Buffered: make(chan struct{}, 3)}}
	first, err := reserveBuffer(&wiring.Node, &wiring.Clients, 0, freeBufferBytes+2*bus.BufferUnit)
	second, secondErr := reserveBuffer(&wiring.Node, &wiring.Clients, 0, freeBufferBytes)
	if first != 2 || err != nil || second != 0 || secondErr != nil {
		t.Fatalf("got %d units (%v) and %d units (%v), want 2 and 0", first, err, second, secondErr)
	}
	second, err = reserveBuffer(&wiring.Node, &wiring.Clients, second, freeBufferBytes+bus.BufferUnit+1)
	if second != 1 || err == nil || !strings.Contains(err.Error(), "--buffered-mb") {
		t.Errorf("over the shared limit: got %d units, error %v; want 1 and an error that names --buffered-mb", second, err)
	}
	if first, err = reserveBuffer(&wiring.Node, &wiring.Clients, first, 0); first != 0 || err != nil ||
		len(wiring.Buffered) != second {
		t.Errorf("with an empty buffer: got %d units, error %v; want 0", first, err)
	}
}

// A new store that has guessed another node's number must not be treated as the new store of either node.
func TestStoreWithTheWrongNodeNumberIsIgnored(t *testing.T) {
	node := &nodetest.Unopened(0).Node
	for number, accepted := range []bool{false, true, false, false} {
		member := shard.MemberID(number, [16]byte{9})
		conn := newConn(node, nil, wire.NewCodec(), &wire.Greeting{Role: shard.RoleNode, Name: "db-1", Store: member})

		want := uint64(0)
		if accepted {
			want = member
		}
		if process := <-conn.Unconfirmed; conn.Peer != 1 || conn.Store != want || process.Member != want {
			t.Errorf("db-1 with number %d: got peer %d and stores %x and %x, want 1 and %x", number, conn.Peer,
				conn.Store, process.Member, want)
		}
	}
}
