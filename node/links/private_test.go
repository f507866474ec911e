package links

import (
	"bufio"
	"bytes"
	"net"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/wire"
	"tandem/wire/peer"
)

func TestRelayLearnsPrivateKeysBeforeTheResponse(t *testing.T) {
	w := nodetest.Unopened(0)
	node := &w.Node
	codec := wire.NewCodec()
	frames := codec.AppendFrame(nil, &wire.Message{Kind: wire.Private, Revision: 9, Text: "pin totp"})
	frames = codec.AppendFrame(frames, &wire.Message{Kind: wire.Private, Revision: 8})
	frames = codec.AppendFrame(frames, &wire.Message{Kind: wire.Outcome, ID: 1})

	raw, _ := net.Pipe()
	link := &bus.Link{RelayEvents: make(chan bus.RelayEvent, 1)}
	conn := peer.Conn{Raw: raw, In: bufio.NewReader(bytes.NewReader(frames)), Codec: codec}
	readData(endpoint{node: node, wiring: Wire(w, 1), link: link, conn: conn}, make(chan error, 1))

	if got := node.Private.Load(); len(got.Keys) != 2 || len(link.RelayEvents) != 1 {
		t.Errorf("got %+v and %d responses, want two keys and one response", got, len(link.RelayEvents))
	}
}
