package links

import (
	"bufio"
	"bytes"
	"net"
	"sync/atomic"
	"testing"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
)

func TestRelayLearnsPrivateKeysBeforeTheResponse(t *testing.T) {
	node := &bus.Node{Private: new(atomic.Pointer[shard.Private])}
	node.Private.Store(&shard.Private{})
	codec := wire.NewCodec()
	frames := codec.AppendFrame(nil, &wire.Message{Kind: wire.Private, Revision: 9, Text: "pin totp"})
	frames = codec.AppendFrame(frames, &wire.Message{Kind: wire.Private, Revision: 8})
	frames = codec.AppendFrame(frames, &wire.Message{Kind: wire.Outcome, ID: 1})

	raw, _ := net.Pipe()
	link := &bus.Link{RelayEvents: make(chan bus.RelayEvent, 1)}
	conn := peer.Conn{Raw: raw, In: bufio.NewReader(bytes.NewReader(frames)), Codec: codec}
	readData(endpoint{node: node, link: link, conn: conn}, make(chan error, 1))

	if got := node.Private.Load(); len(got.Keys) != 2 || len(link.RelayEvents) != 1 {
		t.Errorf("got %+v and %d responses, want two keys and one response", got, len(link.RelayEvents))
	}
}
