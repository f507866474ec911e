package server

import (
	"bufio"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/wire"
)

func TestPrivateKeysTravelAheadOfUsers(t *testing.T) {
	want := []wire.Kind{wire.Welcome, wire.Private, wire.Private, wire.Outcome}
	for _, version := range wire.Versions() {
		private := new(atomic.Pointer[shard.Private])
		private.Store(&shard.Private{Revision: 1})
		node := &bus.Node{Private: bus.ReadOnly(private), Ahead: nodetest.Unopened(0).Ahead}
		near, far := net.Pipe()
		codec, finished := wire.NewCodec().As(version), make(chan struct{})
		conn := newConn(node, near, codec, &wire.Greeting{})
		go func() {
			sendResponses(node, &bus.Clients{}, conn, finished)
			near.Close()
		}()
		bus.Deliver(conn, bus.Responses{Message: &wire.Message{Kind: wire.Welcome}})

		var got []wire.Kind
		for in := bufio.NewReader(far); ; {
			body, err := wire.ReadFrame(in, nil)
			if err != nil {
				break
			}
			if got = append(got, wire.Kind(body[1])); len(got) == 1 {
				bus.AdoptPrivate(private, shard.Private{Revision: 2, Keys: []string{"pin"}})
				bus.Deliver(conn, bus.Responses{Message: &wire.Message{Kind: wire.Outcome}})
				close(finished)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("protocol %d: got the frames %v, want %v", version, got, want)
		}
	}
}
