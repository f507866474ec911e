package server

import (
	"net"
	"runtime"
	"strings"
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
	wiring.Private = nodetest.Unopened(0).Private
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
	reserve := func(held, bytes int) (int, error) { return reserveBuffer(&wiring.Node, &wiring.Clients, held, bytes) }
	mustReserve := func(step string, held, bytes, want int) {
		t.Helper()
		got, err := reserve(held, bytes)
		if err != nil {
			t.Fatalf("%s: %v", step, err)
		}
		if got != want {
			t.Fatalf("%s: got %d units, want %d", step, got, want)
		}
	}

	mustReserve("the first connection", 0, freeBufferBytes+2*bus.BufferUnit, 2)
	mustReserve("the second connection, within its allowance", 0, freeBufferBytes, 0)

	second, err := reserve(0, freeBufferBytes+bus.BufferUnit+1)
	if second != 1 {
		t.Errorf("over the shared limit: got %d units, want 1", second)
	}
	if err == nil || !strings.Contains(err.Error(), "--buffered-mb") {
		t.Errorf("over the shared limit: got the error %v, want one that names --buffered-mb", err)
	}

	mustReserve("the first connection, with an empty buffer", 2, 0, 0)
	if got := len(wiring.Buffered); got != second {
		t.Errorf("got %d units still taken, want the second connection's %d", got, second)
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
