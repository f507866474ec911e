package peer

import (
	"bufio"
	"errors"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/ports"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/certs"
)

// greetingOf returns the greeting of a node in a ring of three, without its store.
func greetingOf(name string) shard.Greeting {
	g := FirstGreeting(shard.RoleNode, "test", name, []host.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}}, 24)
	g.Build, g.Ring, g.Lease, g.Grace = "b", shard.RingHash(g.Names), 100, 120
	return g
}

// dialOne dials a listener that reads one hello, responds with the given bytes and closes. It returns the result and
// the hello.
func dialOne(t *testing.T, mine func() shard.Greeting, expected string, response []byte) (Conn, *wire.Message) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	heard := make(chan *wire.Message, 1)
	go func() {
		hello := &wire.Message{}
		defer func() { heard <- hello }()
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		if body, err := wire.ReadFrame(bufio.NewReader(conn), nil); err == nil {
			_ = wire.NewCodec().Decode(hello, body)
		}
		_, _ = conn.Write(response)
	}()
	c := Dial(host.NewNames(listener.Addr().String(), nil), time.Minute, mine, expected, certs.Source{})
	if c.Err == nil {
		t.Cleanup(func() { c.Raw.Close() })
	}
	return c, <-heard
}

// frame encodes a message.
func frame(m *wire.Message) []byte { return wire.NewCodec().AppendFrame(nil, m) }

// TestWelcome checks that Conn has everything in the welcome, and that the next frame can still be read.
func TestWelcome(t *testing.T) {
	const ahead = int64(1e15)
	mine, theirs := greetingOf("db-1"), greetingOf("db-0")
	mine.Member, mine.Start, mine.Nonce = 1<<16|1, 7, 8
	theirs.Incarnation, theirs.Member, theirs.Founders = [16]byte{5}, 1<<16|2, []uint64{1, 2, 3}
	before := host.Clock()
	response := frame(&wire.Message{Kind: wire.Welcome, ID: 1, Greeting: Say(theirs), Founders: theirs.Founders,
		Clock: before + ahead, Known: wire.StoreStart{Number: 6, Nonce: 9}})
	response = append(response, frame(&wire.Message{Kind: wire.Pong, ID: 3})...)
	c, hello := dialOne(t, func() shard.Greeting { return mine }, "db-0", response)
	if c.Err != nil {
		t.Fatal(c.Err)
	}
	if hello.Kind != wire.Hello || hello.ID != 1 || hello.Greeting != Say(mine) {
		t.Errorf("got hello %+v, want the dialer's greeting", hello)
	}
	theirs.Names = nil // not sent
	if !reflect.DeepEqual(c.Mine, mine) || !reflect.DeepEqual(c.Theirs, theirs) ||
		c.Known != (wire.StoreStart{Number: 6, Nonce: 9}) || c.Codec.Version() != wire.Most {
		t.Errorf("got connection %+v, want both greetings, the known start and the highest version", c)
	}
	if c.Offset > ahead || c.Offset < ahead-(host.Clock()-before) {
		t.Errorf("the peer's clock is %d ns ahead, got offset %d", ahead, c.Offset)
	}
	m := &wire.Message{}
	if body, err := wire.ReadFrame(c.In, nil); err != nil || c.Codec.Decode(m, body) != nil || m.ID != 3 {
		t.Errorf("frame after the welcome: got %+v, %v; want the pong", m, err)
	}
}

// TestHandshakeExchangesRosters checks that each side receives the other's list of nodes, and that a dialer with an
// outdated list accepts a node that was added since.
func TestHandshakeExchangesRosters(t *testing.T) {
	mine, theirs := greetingOf("db-2"), greetingOf("db-4")
	mine.Roster = FoundingRoster([]host.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}})
	mine.Roster.Revision = 1
	theirs.Roster, theirs.Ring = growing().Roster, shard.JoiningRing

	c, hello := dialOne(t, func() shard.Greeting { return mine }, "db-4", frame(Introduce(wire.Welcome, 1, theirs)))
	if c.Err != nil || !reflect.DeepEqual(c.Theirs.Roster, theirs.Roster) {
		t.Errorf("the dialer got %+v, %v; want %+v", c.Theirs.Roster, c.Err, theirs.Roster)
	}
	if got := Hear(hello).Roster; !reflect.DeepEqual(got, mine.Roster) {
		t.Errorf("the listener got %+v, want %+v", got, mine.Roster)
	}
}

// TestMismatchErrors checks that the error says what differs, has the original text, and shows which side found it.
func TestMismatchErrors(t *testing.T) {
	misfits := []shard.Misfit{shard.OtherVersion, shard.OtherCluster, shard.OtherIncarnation, shard.OtherRing,
		shard.OtherShards, shard.OtherName, shard.OtherStore}
	for _, in := range misfits {
		response := frame(&wire.Message{Kind: wire.Error, ID: 1, Code: CodeOf(in), Text: "because of " + string(in)})
		c, _ := dialOne(t, func() shard.Greeting { return greetingOf("db-1") }, "db-0", response)
		if want := (MisfitError{in, "because of " + string(in), true, 0}); c.Err != want || c.Raw != nil {
			t.Errorf("%s: got %+v, want a MisfitError from the peer", in, c.Err)
		}
	}
	others := map[string]*wire.Message{"busy": {Kind: wire.Error, ID: 1, Code: wire.Busy, Text: "busy"},
		"": {Kind: wire.Pong, ID: 1}}
	for text, response := range others {
		c, _ := dialOne(t, func() shard.Greeting { return greetingOf("db-1") }, "db-0", frame(response))
		if want := (MisfitError{"", text, true, 0}); c.Err != want {
			t.Errorf("%q: got %+v, want a MisfitError with that text", text, c.Err)
		}
	}
	theirs := greetingOf("db-0")
	theirs.Shards = 12
	c, _ := dialOne(t, func() shard.Greeting { return greetingOf("db-1") }, "db-0",
		frame(&wire.Message{Kind: wire.Welcome, ID: 1, Greeting: Say(theirs)}))
	if want := (MisfitError{shard.OtherShards, "db-1 has 24 shards, but db-0 has 12", false, 0}); c.Err != want {
		t.Errorf("mismatched welcome: got %+v, want a MisfitError about the number of shards", c.Err)
	}
}

// TestInvalidWelcome checks that the dial ends with a helpful error whatever the response is.
func TestInvalidWelcome(t *testing.T) {
	welcome := frame(&wire.Message{Kind: wire.Welcome, ID: 1, Greeting: Say(greetingOf("db-9"))})
	for _, response := range []struct {
		name, want string
		bytes      []byte
	}{
		{"no array", "array", []byte{0xce, 0, 0, 0, 1, 0xc0}},
		{"nothing", "EOF", nil},
		{"half a frame", "EOF", welcome[:len(welcome)/2]},
		{"another node", "expected the node db-0 at that address, found the node db-9", welcome},
	} {
		c, _ := dialOne(t, func() shard.Greeting { return greetingOf("db-1") }, "db-0", response.bytes)
		if c.Err == nil || !strings.Contains(c.Err.Error(), response.want) {
			t.Errorf("%s: got %v, want it to contain %q", response.name, c.Err, response.want)
		}
		if c.Raw != nil {
			t.Errorf("%s: got a connection, want none", response.name)
		}
	}
}

// TestUnreachableNode checks that the greeting is not computed, and that the error is not a mismatch.
func TestUnreachableNode(t *testing.T) {
	asked := make(chan struct{}, 1)
	mine := func() shard.Greeting { asked <- struct{}{}; return greetingOf("db-1") }
	c := Dial(host.NewNames(ports.Reserve(t), nil), time.Minute, mine, "db-0", certs.Source{})
	if dial := (&net.OpError{}); !errors.As(c.Err, &dial) || errors.As(c.Err, &MisfitError{}) || len(asked) != 0 {
		t.Errorf("got %v and %d greetings computed, want a net.OpError and 0", c.Err, len(asked))
	}
}
