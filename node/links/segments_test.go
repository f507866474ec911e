package links

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/ports"
	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/wire"
	"tandem/wire/peer"
)

// echoingPeer returns an endpoint whose peer welcomes it, and then sends back each echo.
func echoingPeer(t *testing.T, purpose string) *endpoint {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	codec := wire.NewCodec()
	welcome := codec.AppendFrame(nil, peer.Introduce(wire.Welcome, 1, bus.Handshake(&nodetest.Unopened(1).Node)))
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() {
				defer conn.Close()
				in := bufio.NewReader(conn)
				_, _ = conn.Write(welcome)
				for body, err := wire.ReadFrame(in, nil); err == nil; body, err = wire.ReadFrame(in, nil) {
					if m := new(wire.Message); codec.Decode(m, body) == nil && m.Kind == wire.Echo {
						_, _ = conn.Write(codec.AppendFrame(nil, m))
					}
				}
			}()
		}
	}()

	wiring := nodetest.Unopened(0)
	wiring.Config.PeerTimeout = time.Minute
	wiring.Book = peer.OpenBook([]proc.Member{{Name: "db-1", Address: listener.Addr().String()}}, nil)

	return &endpoint{node: &wiring.Node, wiring: Wire(wiring, 1), other: 1, purpose: purpose, link: bus.NewLink()}
}

func TestOnlyATrustedDataConnectionHasFullSegments(t *testing.T) {
	for _, c := range []struct {
		purpose      string
		cause        error
		drops, small bool
	}{
		{purpose: "data", cause: io.EOF},
		{purpose: "data", cause: os.ErrDeadlineExceeded, small: true},
		{purpose: "data", cause: io.EOF, drops: true, small: true},
		{purpose: "control", cause: io.EOF, small: true},
	} {
		e := echoingPeer(t, c.purpose)
		e.link.SmallSegments.Store(c.drops)
		noteTimeout(e, c.cause)

		connect(e)
		if ports.HasSmallSegments(t, e.conn.Raw) != c.small {
			t.Errorf("%+v: got the other size of segments", c)
		}
		closeConn(e, io.EOF)
	}
}

func TestSmallSegmentsEndOnceLargePacketsPass(t *testing.T) {
	e := echoingPeer(t, "data")
	e.link.SmallSegments.Store(true)
	connect(e)

	err := sendData(*e)
	closeConn(e, err)
	if !errors.Is(err, peer.ErrLargePacketsPass) || e.link.SmallSegments.Load() {
		t.Errorf("got %v, and a report: %v", err, e.link.SmallSegments.Load())
	}
}
