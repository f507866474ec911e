package server

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/framing"
	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire"
	"tandem/wire/peer"
	"tandem/wire/proc"
)

const (
	drainTimeout    = 5 * time.Second  // for a client that has finished sending to read its responses
	maxHelloBytes   = 4 << 10          // limit for the first frame
	maxRequestBytes = 64 << 10         // limit for a gateway's frames
	rearm           = time.Second      // between two updates of the read deadline
	frameTimeout    = 30 * time.Second // without a frame, after the handshake
)

// serveFrames checks a connection's handshake, then reads its frames and passes them on in batches.
func serveFrames(c client) {
	wiring := c.wiring
	raw, in := c.raw, c.in
	codec := wire.NewCodec()
	m := &wire.Message{} // reused for every frame

	_ = raw.SetReadDeadline(time.Now().Add(handshakeTimeout))
	scratch, err := wire.ReadFrameUpTo(in, nil, maxHelloBytes)
	if err == nil && c.certError == "" { // input from an unauthenticated client is never decoded
		err = codec.Decode(m, scratch)
	}

	rejection := checkCertificate(c, m, err)
	if rejection == nil {
		rejection = checkHello(&wiring.Node, &wiring.Peers, m, err)
	}
	if rejection != nil {
		_, _ = raw.Write(codec.AppendFrame(nil, rejection)) // the first write needs no deadline
	}
	if err != nil || rejection != nil {
		return
	}

	codec, _ = codec.Agree(m.Greeting)
	conn := newConn(&wiring.Node, raw, codec, &m.Greeting)
	codec = codec.WithBuffers()

	finished := make(chan struct{})
	go sendResponses(&wiring.Node, &wiring.Clients, conn, finished)
	defer func() {
		close(finished)
		<-conn.Done
	}()

	if unsubscribe := welcome(&wiring.Node, &wiring.Peers, &wiring.Clients, conn, m); unsubscribe != nil {
		defer unsubscribe()
	}

	var events []*replica.Event
	var armed int64      // when the read deadline was last set
	var receivedAt int64 // when the current batch began to arrive
	for {
		if armed == 0 || receivedAt-armed > int64(rearm) {
			armed = proc.Clock()
			_ = raw.SetReadDeadline(time.Now().Add(frameTimeout))
		}

		body, err := wire.ReadFrameUpTo(in, scratch, maxFrameBytes(conn.Peer))
		if len(events) == 0 {
			receivedAt = proc.Clock()
		}
		if err == nil {
			scratch = body
			err = codec.Decode(m, body)
		}
		if errors.Is(err, wire.ErrFrame) || errors.Is(err, wire.ErrChecksum) {
			bus.Deliver(conn, bus.Responses{Message: &wire.Message{Kind: wire.Error, Code: wire.BadFrame, Text: err.Error()}})
		}
		if errors.Is(err, io.EOF) {
			awaitResponses(conn)
		}
		if err != nil {
			return
		}

		rejection := validateFrame(&wiring.Node, &wiring.Replicas, &wiring.Peers, conn.Peer, m)
		if rejection == nil && conn.Peer >= 0 && conn.Store != 0 {
			forwardControl(&wiring.Node, &wiring.Peers, conn, m)
		}
		if admitFrame(conn, m, rejection) {
			from := bus.Caller{Conn: conn, ID: m.ID, ReceivedAt: receivedAt}
			if event := dispatch(&wiring.Node, &wiring.Replicas, &wiring.Clients, from, m); event != nil {
				events = append(events, event)
			}
		}

		switch whole := !framing.FrameBuffered(in); {
		case conn.Peer < 0 && (whole || len(events) == maxRequestBatch):
			events = bus.SendRequests(&wiring.Replicas, events)
		case whole || len(events) == bus.MaxEventBatch:
			events = bus.SendEvents(&wiring.Replicas, events)
		}
	}
}

// maxFrameBytes returns the frame size limit for a node, or for a gateway if peer is -1.
func maxFrameBytes(peer int) int {
	if peer < 0 {
		return maxRequestBytes
	}
	return wire.MaxFrame
}

// awaitResponses waits until all requests of a half-closed connection have been served, which frees all slots.
func awaitResponses(conn *bus.Conn) {
	late := time.NewTimer(drainTimeout)
	defer late.Stop()
	for range cap(conn.Slots) {
		select {
		case conn.Slots <- struct{}{}:
		case <-conn.Done:
			return
		case <-late.C:
			return
		}
	}
}

// welcome responds to an accepted hello. It subscribes a gateway to the views and returns the function that
// unsubscribes it. A client that connects before the node has opened its data, or knows its cluster, is disconnected
// once it has.
func welcome(node *bus.Node, peers *bus.Peers, clients *bus.Clients, conn *bus.Conn, hello *wire.Message) func() {
	name := hello.Greeting.Role + " " + hello.Greeting.Name
	clients.ConnEvents <- bus.ConnEvent{Raw: conn.Raw,
		Info: bus.ConnInfo{Remote: conn.Raw.RemoteAddr().String(), Protocol: "frames", Caller: name}}
	mine, at := bus.Handshake(node), bus.LoadOrigin(node.Origin)
	known := wire.StoreStart{}
	other := conn.Peer
	if node.Started && other >= 0 { // report the start known before this hello, then record it (rule R23)
		status := bus.InspectViews(peers)
		if other < len(status.Known) && status.State.Members[other] == hello.Greeting.Store {
			known = wire.StoreStart(status.Known[other])
		}
		peers.Views.Joins <- bus.PeerProcess{Member: hello.Greeting.Store, Start: views.Start(hello.Greeting.Start)}
	}
	bus.Deliver(conn, bus.Responses{Message: &wire.Message{Kind: wire.Welcome, ID: hello.ID, Greeting: peer.Say(mine),
		Clock: proc.Clock(), Founders: mine.Founders, Known: known}})
	switch {
	case !node.Started:
		go forceReconnect(conn, node.Serving)
		return nil
	case len(mine.Founders) == 0:
		go forceReconnect(conn, at.Known)
	}
	if other >= 0 {
		return nil
	}
	clients.ViewSubscriptions <- bus.ViewSubscription{Conn: conn}
	return func() { clients.ViewSubscriptions <- bus.ViewSubscription{Conn: conn, Cancel: true} }
}

// forwardControl passes a peer's control frames to the lease session and the view service. They are dropped if a queue
// is full; the peer repeats them.
func forwardControl(node *bus.Node, peers *bus.Peers, conn *bus.Conn, m *wire.Message) {
	if m.Kind == wire.Raft || m.Kind == wire.LeasePing {
		select {
		case process := <-conn.Unconfirmed:
			peers.Views.Joins <- process
		default:
		}
	}
	switch {
	case m.Kind == wire.Ping && node.Started: // lets the view service detect a new store
		select {
		case peers.Views.Joins <- bus.PeerProcess{Member: conn.Store}:
		default:
		}
	case m.Kind == wire.LeasePing:
		ping := lease.Event{Kind: lease.PingReceived, Store: conn.Store, Start: m.Start, At: m.At, Lease: m.Lease,
			Unhealthy: m.State&wire.IsUnhealthy != 0, Leaving: m.State&wire.IsLeaving != 0, Claims: framing.Claims(m.Claims),
			LastEntries: framing.LastEntries(m.LastEntries), Compares: m.State&wire.IsComparing != 0,
			Stalled: m.State&wire.IsStalled != 0, Faster: m.State&wire.IsFaster != 0}
		select {
		case peers.Leases[conn.Peer].In <- bus.LeaseEvent{Event: ping, Conn: conn}:
		default:
		}
	case m.Kind == wire.Raft:
		select {
		case peers.Views.In <- m.Data:
		default:
		}
	}
}

// admitFrame waits for a slot if the frame is a request, sends the rejection if there is one, and reports whether to
// dispatch the frame.
func admitFrame(conn *bus.Conn, m, rejection *wire.Message) bool {
	if m.Kind == wire.Get || m.Kind == wire.Write || m.Kind == wire.Count || m.Kind == wire.List {
		select { // back-pressure: stop reading while too many requests are in flight
		case conn.Slots <- struct{}{}:
		case <-conn.Done:
			return false
		}
	}
	if rejection != nil {
		bus.Deliver(conn, bus.Responses{Message: rejection})
	}
	return rejection == nil
}

// dispatch converts a frame to an event for a replica. It returns nil for frames that are handled without one.
func dispatch(node *bus.Node, replicas *bus.Replicas, clients *bus.Clients, from bus.Caller,
	m *wire.Message) *replica.Event {
	conn, both := from.Conn, &struct { // in one allocation
		event replica.Event
		from  bus.Caller
	}{from: from}
	e := &both.event
	e.Shard = int(m.Shard)
	e.Relayed = conn.Peer >= 0
	e.Caller = conn
	e.Epoch, e.LSN = m.Epoch, m.LSN

	switch m.Kind {
	case wire.Ping:
		bus.Deliver(conn, bus.Responses{Message: &wire.Message{Kind: wire.Pong, ID: m.ID, Clock: proc.Clock(),
			Text: bus.FailingChecks(node)}})
		return nil
	case wire.LeasePing, wire.Raft: // handled by forwardControl
		return nil
	case wire.Count:
		asked := *m
		go countShards(replicas, conn, &asked)
		return nil
	case wire.List:
		asked := *m
		go listPage(node, replicas, clients, conn, &asked)
		return nil
	case wire.Get:
		e.Kind, e.Caller = replica.GetAsked, &both.from
		e.Change.ID = m.Record.ID
	case wire.Write:
		e.Kind = replica.WriteAsked
		e.Caller = &both.from
		e.Deadline = m.Deadline
		e.Change = framing.Change(m)
	case wire.Ask:
		e.Kind, e.Stream = replica.PositionAsked, m.Stream
	case wire.Append:
		e.Kind = replica.EntriesCame
		e.Applied = m.Applied
		e.Entries = framing.Entries(m)
	case wire.Applied:
		e.Kind = replica.LeaderTold
	case wire.SnapBegin:
		e.Kind = replica.SnapshotBegun
	case wire.SnapData:
		e.Kind, e.Records = replica.SnapshotCame, framing.Records(m)
	case wire.SnapEnd:
		e.Kind = replica.SnapshotEnded
		e.Entries = framing.Entries(m)
		e.History = framing.History(m)
		e.Summed = conn.Codec.Version() >= wire.Verifies
	case wire.SnapSum:
		e.Kind, e.Digest = replica.SnapshotSummed, shard.Digest{Users: m.Users, Checksum: m.Checksum}
	case wire.Ages:
		e.Kind, e.Ages = replica.AgesCame, m.Expiry
	case wire.Scrub:
		e.Kind = replica.ScrubCame
		e.Phase = replica.Phase(m.Phase)
		e.Reason = m.Text
		e.Digest = shard.Digest{Users: m.Users, Checksum: m.Checksum}
	}
	return e
}

// validateFrame checks the kind, shard and values of a frame from a node, or from a gateway if peer is -1. It returns
// the error frame to send, or nil.
func validateFrame(node *bus.Node, replicas *bus.Replicas, peers *bus.Peers, peer int, m *wire.Message) *wire.Message {
	code, text := wire.BadRequest, ""
	ofStream := m.Kind >= wire.Ask && m.Kind <= wire.SnapEnd && m.Kind != wire.Position && m.Kind != wire.Stored &&
		m.Kind != wire.StreamError || m.Kind == wire.Ages || m.Kind == wire.SnapSum || m.Kind == wire.Scrub
	ofLease, ofRaft := m.Kind == wire.LeasePing, m.Kind == wire.Raft
	hasShard := ofStream || m.Kind == wire.Get || m.Kind == wire.Write || m.Kind == wire.List
	var one [1]uint64
	asked := m.Set
	if hasShard {
		one[0] = m.Shard
		asked = one[:]
	}
	isAbsent := func(s uint64) bool { return s >= uint64(len(replicas.ByShard)) || replicas.ByShard[s] == nil }
	absent := slices.IndexFunc(asked, isAbsent)
	var badID, badText error
	if m.Kind == wire.Get || m.Kind == wire.Write {
		badID, badText = shard.CheckID(m.Record.ID), shard.CheckText(m.Record.Name, m.Record.Email)
	}
	if badID != nil && shard.IsLegacyID(m.Record.ID) && (m.Kind == wire.Get || m.Op != wire.Create) {
		badID = nil
	}
	switch {
	case !node.Started && m.Kind != wire.Ping:
		code, text = wire.Unavailable,
			node.Config.Name+" has not opened its data yet, or waits for the other nodes of a new cluster"
	case absent >= 0:
		code, text = wire.NotHere, fmt.Sprintf("%s holds no replica of shard %d", node.Config.Name, asked[absent])
	case !hasShard && m.Kind != wire.Count && m.Kind != wire.Ping && !ofLease && !ofRaft:
		text = fmt.Sprintf("kind %d is not a request", m.Kind)
	case badID != nil:
		text = badID.Error()
	case ofStream && peer != bus.PeerOf(node.Layout, int(m.Shard), node.Self):
		text = fmt.Sprintf("the sender holds no replica of shard %d", m.Shard)
	case ofRaft && (peer < 0 || peer == node.Self), ofLease && (peer < 0 || peers.Leases[peer] == nil):
		text = fmt.Sprintf("kind %d is only valid between nodes", m.Kind)
	case ofStream && m.Kind == wire.SnapEnd && (m.LSN > 0) != (len(m.History) > 0):
		text = "expected a history with the end of a snapshot that is not empty, and only there"
	case m.Kind == wire.Write && (m.Op < wire.Create || m.Op > wire.Delete):
		text = fmt.Sprintf("expected op 1 to 3, found %d", m.Op)
	case badText != nil:
		text = badText.Error()
	case m.Kind == wire.List && (m.Limit < 1 || m.Limit > 1000):
		text = fmt.Sprintf("expected a limit of 1 to 1000, found %d", m.Limit)
	case m.Kind == wire.Count && len(m.Set) > node.Layout.Shards:
		text = fmt.Sprintf("expected at most %d shards, found %d", node.Layout.Shards, len(m.Set))
	default:
		return nil
	}
	return &wire.Message{Kind: wire.Error, ID: m.ID, Code: code, Text: text}
}

// forceReconnect tells a client to reconnect and closes its connection when over is closed, unless it has ended before.
func forceReconnect(conn *bus.Conn, over <-chan struct{}) {
	select {
	case <-over:
	case <-conn.Done:
		return
	}
	left, late := make(chan struct{}), time.NewTimer(drainTimeout)
	defer late.Stop()
	bus.Deliver(conn, bus.Responses{Sent: left, Message: &wire.Message{Kind: wire.Error, Code: wire.Unavailable,
		Text: "node state changed since the handshake; reconnect"}})
	select {
	case <-left:
	case <-conn.Done:
	case <-late.C:
	}
	conn.Raw.Close() // which ends its reader
}

const (
	maxRequestBatch = 32 // requests per batch, so that other connections get a turn
)
