package links

import (
	"reflect"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/peer"
)

// relayRig starts a relay loop without a connection. What it sends stays in the link's queue.
func relayRig(t *testing.T) (*bus.Wiring, *bus.Conn) {
	link := &bus.Link{Out: make(chan []bus.Outbound, 4), Relays: make(chan bus.Relay),
		RelayEvents: make(chan bus.RelayEvent)}
	wiring := nodetest.Unopened(0)
	wiring.Links[1].Store(link)
	go runRelay(&wiring.Node, &wiring.Replicas, wiring.Links[1].Load(), 1)
	return wiring, &bus.Conn{Out: make(chan bus.Responses, 8)}
}

// nextResponse returns the next frame for a connection.
func nextResponse(t *testing.T, conn *bus.Conn) *wire.Message {
	t.Helper()
	select {
	case a := <-conn.Out:
		return a.Message
	case <-time.After(20 * time.Second):
		t.Fatal("no response")
		return nil
	}
}

// The relayed request gets an id that is unique on the link, and a deadline with the link's offset. The client
// gets the response under its original id.
func TestRelayForwardsRequest(t *testing.T) {
	wiring, conn := relayRig(t)
	link := wiring.Links[1].Load()
	request := &replica.Event{Kind: replica.WriteAsked, Shard: 3,
		Caller: &bus.Caller{Conn: conn, ID: 77, ReceivedAt: 0}, Earliest: 900, Deadline: 1000,
		Change: shard.Change{Op: shard.Update, Request: [16]byte{9}, ID: "a", Name: "n", Email: "e",
			Group: 4, Fields: shard.HasName, Match: shard.Condition{Kind: shard.OneOf,
				Versions: []shard.Position{{Epoch: 1, LSN: 2}}}, Unless: shard.Condition{Kind: shard.AnyVersion}}}
	link.Relays <- bus.Relay{Stream: 1, Request: request}
	if m := nextResponse(t, conn); m.Kind != wire.Error || m.Code != wire.NotLeader || m.ID != 77 || len(link.Out) != 0 {
		t.Fatalf("without a connection: got %+v, want NotLeader for request 77", m)
	}
	link.RelayEvents <- bus.RelayEvent{Kind: bus.StreamUp, Stream: 1}
	link.Relays <- bus.Relay{Stream: 1, Epoch: 8, Request: request}
	sent := (<-link.Out)[0]
	m := sent.Message
	if m.Record.Epoch != 8 {
		t.Errorf("relayed frame: got the epoch %d, want 8", m.Record.Epoch)
	}
	if sent.Stream != 1 || m.Kind != wire.Write || m.ID == 0 || m.Shard != 3 || m.Earliest != 900 ||
		m.Deadline != 1000 || m.Request != request.Change.Request ||
		!reflect.DeepEqual(peer.ChangeOf(m), request.Change) {
		t.Fatalf("relayed frame: got %+v, want the same write with deadline 1000", sent)
	}
	// This response matches no request.
	link.RelayEvents <- bus.RelayEvent{Kind: bus.ResponseReceived,
		Response: &wire.Message{Kind: wire.Outcome, ID: m.ID + 1}}
	link.RelayEvents <- bus.RelayEvent{Kind: bus.ResponseReceived, Response: &wire.Message{Kind: wire.Outcome, ID: m.ID,
		Result:  shard.Found,
		Touched: 1}}
	if a := nextResponse(t, conn); a.ID != 77 || a.Result != shard.Found || a.Touched != 2 {
		t.Errorf("got response %+v, want Found for request 77 with 2 nodes touched", a)
	}
}

// TestRelayReportsLostResponse checks that a write in flight on a broken connection is reported as lost, not rejected.
func TestRelayReportsLostResponse(t *testing.T) {
	wiring, conn := relayRig(t)
	link := wiring.Links[1].Load()
	link.RelayEvents <- bus.RelayEvent{Kind: bus.StreamUp, Stream: 4}
	link.Relays <- bus.Relay{Stream: 4,
		Request: &replica.Event{Kind: replica.WriteAsked, Caller: &bus.Caller{Conn: conn, ID: 5, ReceivedAt: 0}}}
	<-link.Out
	link.RelayEvents <- bus.RelayEvent{Kind: bus.StreamDown}
	if m := nextResponse(t, conn); m.Kind != wire.Error || m.Code != wire.AnswerLost || m.ID != 5 {
		t.Errorf("got %+v, want AnswerLost for request 5", m)
	}
	link.Relays <- bus.Relay{Stream: 4,
		Request: &replica.Event{Kind: replica.GetAsked, Caller: &bus.Caller{Conn: conn, ID: 6, ReceivedAt: 0}}}
	if m := nextResponse(t, conn); m.Code != wire.NotLeader || m.ID != 6 || len(link.Out) != 0 {
		t.Errorf("on a closed connection: got %+v, want NotLeader for request 6", m)
	}
}

// TestRelayIsBounded checks the limits on waiting requests and on the link's queue.
func TestRelayIsBounded(t *testing.T) {
	wiring, conn := relayRig(t)
	link := wiring.Links[1].Load()
	link.RelayEvents <- bus.RelayEvent{Kind: bus.StreamUp, Stream: 1}
	for range cap(link.Out) {
		link.Relays <- bus.Relay{Stream: 1,
			Request: &replica.Event{Kind: replica.GetAsked, Caller: &bus.Caller{Conn: conn, ID: 1, ReceivedAt: 0}}}
	}
	link.Relays <- bus.Relay{Stream: 1,
		Request: &replica.Event{Kind: replica.GetAsked, Caller: &bus.Caller{Conn: conn, ID: 2, ReceivedAt: 0}}}
	if m := nextResponse(t, conn); m.Code != wire.Busy || m.ID != 2 {
		t.Fatalf("with a full queue: got %+v, want Busy for request 2", m)
	}
	for n := cap(link.Out); n < bus.MaxRelayed; n++ {
		<-link.Out
		link.Relays <- bus.Relay{Stream: 1,
			Request: &replica.Event{Kind: replica.GetAsked, Caller: &bus.Caller{Conn: conn, ID: 1, ReceivedAt: 0}}}
	}
	<-link.Out
	link.Relays <- bus.Relay{Stream: 1,
		Request: &replica.Event{Kind: replica.GetAsked, Caller: &bus.Caller{Conn: conn, ID: 3, ReceivedAt: 0}}}
	if m := nextResponse(t, conn); m.Code != wire.Busy || m.ID != 3 {
		t.Errorf("with too many waiting requests: got %+v, want Busy for request 3", m)
	}
}

// An overdue write is abandoned when the next pong reports the peer's clock. If such a report arrives late, from a
// connection that has closed, the relay must still treat the connection as closed.
func TestRelayExpiresWrites(t *testing.T) {
	wiring, conn := relayRig(t)
	link := wiring.Links[1].Load()
	link.RelayEvents <- bus.RelayEvent{Kind: bus.StreamUp, Stream: 1}
	link.Relays <- bus.Relay{Stream: 1,
		Request: &replica.Event{Kind: replica.WriteAsked, Caller: &bus.Caller{Conn: conn, ID: 5, ReceivedAt: 0},
			Deadline: bus.ClusterClock(&wiring.Node) + int64(time.Hour)}}
	link.Relays <- bus.Relay{Stream: 1, Request: &replica.Event{Kind: replica.WriteAsked,
		Caller: &bus.Caller{Conn: conn, ID: 6, ReceivedAt: 0}, Deadline: bus.ClusterClock(&wiring.Node) - 1}}
	link.Relays <- bus.Relay{Stream: 1,
		Request: &replica.Event{Kind: replica.GetAsked, Caller: &bus.Caller{Conn: conn, ID: 7, ReceivedAt: 0}}}
	link.RelayEvents <- bus.RelayEvent{Kind: bus.PongReceived, Stream: 1}
	if m := nextResponse(t, conn); m.Code != wire.AnswerLost || m.ID != 6 {
		t.Errorf("got %+v, want AnswerLost for the overdue request 6", m)
	}
	link.RelayEvents <- bus.RelayEvent{Kind: bus.StreamDown}
	for range 2 {
		if m := nextResponse(t, conn); m.Code != wire.AnswerLost || m.ID == 6 {
			t.Errorf("got %+v, want AnswerLost for request 5 or 7", m)
		}
	}
	link.RelayEvents <- bus.RelayEvent{Kind: bus.PongReceived, Stream: 1}
	link.Relays <- bus.Relay{Stream: 1,
		Request: &replica.Event{Kind: replica.GetAsked, Caller: &bus.Caller{Conn: conn, ID: 8, ReceivedAt: 0}}}
	if m := nextResponse(t, conn); m.Code != wire.NotLeader || m.ID != 8 {
		t.Errorf("got %+v, want NotLeader for request 8", m)
	}
}

// TestNewLeaderTakesBackRequests checks that relayed requests return to the local replica once it leads.
func TestNewLeaderTakesBackRequests(t *testing.T) {
	wiring, conn := relayRig(t)
	link, loop := wiring.Links[1].Load(), &bus.ReplicaLoop{In: make(chan []*replica.Event, 1)}
	wiring.Loops, wiring.ByShard = []*bus.ReplicaLoop{loop}, []*bus.ReplicaLoop{loop, loop}
	mine := &replica.Event{Kind: replica.WriteAsked, Shard: 1, Caller: &bus.Caller{Conn: conn, ID: 5, ReceivedAt: 0}}
	link.RelayEvents <- bus.RelayEvent{Kind: bus.StreamUp, Stream: 1}
	link.Relays <- bus.Relay{Stream: 1, Request: mine}
	link.Relays <- bus.Relay{Stream: 1, Request: &replica.Event{Kind: replica.GetAsked, Shard: 0,
		Caller: &bus.Caller{Conn: conn, ID: 6, ReceivedAt: 0}}}
	link.RelayEvents <- bus.RelayEvent{Kind: bus.BecameLeader, Shard: 1}
	if events := <-loop.In; len(events) != 1 || events[0] != mine {
		t.Errorf("got events %+v, want only the request for shard 1", events)
	}
	link.RelayEvents <- bus.RelayEvent{Kind: bus.StreamDown}
	if m := nextResponse(t, conn); m.Code != wire.AnswerLost || m.ID != 6 || len(conn.Out) != 0 {
		t.Errorf("got %+v, want only AnswerLost for request 6", m)
	}
}
