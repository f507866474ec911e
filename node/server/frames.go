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
	writeFor  = 5 * time.Second  // for a client that has sent all to read the rest of its answers
	greetMost = 4 << 10          // bytes of the first frame of a connection
	askMost   = 64 << 10         // and of every other, but for those of nodes
	rearm     = time.Second      // between two settings of the same deadline
	quietFor  = 30 * time.Second // without a frame, after which a connection that has greeted is closed
)

// awaitGreeting reads the greeting of a connection that speaks frames, and refuses it if it does not fit.
func awaitGreeting(c accepted) accepted {
	_ = c.raw.SetReadDeadline(time.Now().Add(helloFor))
	c.codec, c.message = wire.NewCodec(), &wire.Message{}
	body, err := wire.ReadFrameUpTo(c.in, nil, greetMost)
	if err == nil && c.stranger == "" { // what a stranger says is not looked into
		err = c.codec.Decode(c.message, body)
	}
	refusal := refuseCertificate(c, err)
	if refusal == nil {
		refusal = judge(&c.wiring.Node, &c.wiring.Peers, c.message, err)
	}
	if refusal != nil {
		_, _ = c.raw.Write(c.codec.AppendFrame(nil, refusal)) // the first thing that is sent: it needs no deadline
	}
	if c.over = err != nil || refusal != nil; !c.over {
		c.codec, _ = c.codec.Agree(c.message.Greeting)
		c.scratch = body
	}
	return c
}

// serveFrames is the loop that reads a connection's frames, from the greeting on.
func serveFrames(c accepted) accepted {
	wiring, raw, in := c.wiring, c.raw, c.in
	codec, m, scratch := c.codec.WithBuffers(), c.message, c.scratch
	conn := newConn(&wiring.Node, raw, c.codec, &m.Greeting)
	finished := make(chan struct{})
	go sendAnswers(&wiring.Node, &wiring.Clients, conn, finished)
	defer func() { close(finished); <-conn.Done }()
	if unfollow := welcome(&wiring.Node, &wiring.Peers, &wiring.Clients, conn, m); unfollow != nil {
		defer unfollow()
	}
	var events []*replica.Event
	var armed, came int64 // when the deadline was set, once a second is enough, and when the last frames came
	for {
		if armed == 0 || came-armed > int64(rearm) {
			armed, _ = proc.Clock(), raw.SetReadDeadline(time.Now().Add(quietFor))
		}
		body, err := wire.ReadFrameUpTo(in, scratch, frameMost(conn.Peer))
		if len(events) == 0 {
			came = proc.Clock()
		}
		if err == nil {
			scratch = body
			err = codec.Decode(m, body)
		}
		if errors.Is(err, wire.ErrFrame) || errors.Is(err, wire.ErrChecksum) {
			bus.Deliver(conn, bus.Responses{Message: &wire.Message{Kind: wire.Error, Code: wire.BadFrame, Text: err.Error()}})
		}
		if errors.Is(err, io.EOF) {
			awaitAnswers(conn)
		}
		if err != nil {
			return c
		}
		refusal := refuse(&wiring.Node, &wiring.Replicas, &wiring.Peers, conn.Peer, m)
		if refusal == nil && conn.Peer >= 0 && conn.Store != 0 {
			passOn(&wiring.Node, &wiring.Peers, conn, m)
		}
		if begins(conn, m, refusal) {
			if event := dispatch(&wiring.Node, &wiring.Replicas, &wiring.Clients, bus.Caller{Conn: conn, ID: m.ID, ReceivedAt: came}, m); event != nil {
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

// frameMost returns how many bytes a frame from node peer, or with -1 from anybody else, may have. Only nodes have
// large ones to send.
func frameMost(peer int) int {
	if peer < 0 {
		return askMost
	}
	return wire.MaxFrame
}

// awaitAnswers waits until every request of a client that has finished sending is answered: then all slots are free.
func awaitAnswers(conn *bus.Conn) {
	late := time.NewTimer(writeFor)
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

// welcome answers a hello that fits. A gateway is told the views from then on; how that ends is returned. Who greets
// before the node has opened its data, or before it knows its cluster, is to come again when it has, and learns that by
// the end of the connection.
func welcome(node *bus.Node, peers *bus.Peers, clients *bus.Clients, conn *bus.Conn, hello *wire.Message) func() {
	name := hello.Greeting.Role + " " + hello.Greeting.Name
	clients.ConnEvents <- bus.ConnEvent{Raw: conn.Raw, Info: bus.ConnInfo{Remote: conn.Raw.RemoteAddr().String(), Protocol: "frames", Caller: name}}
	mine, at := bus.Handshake(node), bus.LoadOrigin(node.Origin)
	known := wire.StoreStart{}
	other := conn.Peer
	if node.Started && other >= 0 { // what is known without this hello, which then counts (rule R23)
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
		go sendAway(conn, node.Serving)
		return nil
	case len(mine.Founders) == 0:
		go sendAway(conn, at.Known)
	}
	if other >= 0 {
		return nil
	}
	clients.ViewSubscriptions <- bus.ViewSubscription{Conn: conn}
	return func() { clients.ViewSubscriptions <- bus.ViewSubscription{Conn: conn, Cancel: true} }
}

// passOn gives the lease session and the view service what a node says that dialled. What does
// not fit is dropped, and comes again.
func passOn(node *bus.Node, peers *bus.Peers, conn *bus.Conn, m *wire.Message) {
	if m.Kind == wire.Raft || m.Kind == wire.LeasePing {
		select {
		case process := <-conn.Unconfirmed:
			peers.Views.Joins <- process
		default:
		}
	}
	switch {
	case m.Kind == wire.Ping && node.Started: // the view service looks whether it is a new store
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

// begins tells whether a frame is to be answered, once there is a slot for it if it is a request. One that is refused
// has its refusal as the answer.
func begins(conn *bus.Conn, m, refusal *wire.Message) bool {
	if m.Kind == wire.Get || m.Kind == wire.Write || m.Kind == wire.Count || m.Kind == wire.List {
		select { // a client with too many requests under way is read no further
		case conn.Slots <- struct{}{}:
		case <-conn.Done:
			return false
		}
	}
	if refusal != nil {
		bus.Deliver(conn, bus.Responses{Message: refusal})
	}
	return refusal == nil
}

// dispatch makes an event of a frame for the loop that answers it, or answers it.
func dispatch(node *bus.Node, handles *bus.Replicas, clients *bus.Clients, from bus.Caller, m *wire.Message) *replica.Event {
	conn, both := from.Conn, &struct { // in one allocation
		event replica.Event
		from  bus.Caller
	}{from: from}
	e := &both.event
	e.Shard, e.Relayed, e.Caller = int(m.Shard), conn.Peer >= 0, conn
	e.Epoch, e.LSN = m.Epoch, m.LSN
	switch m.Kind {
	case wire.Ping:
		bus.Deliver(conn, bus.Responses{Message: &wire.Message{Kind: wire.Pong, ID: m.ID, Clock: proc.Clock(), Text: bus.FailingChecks(node)}})
		return nil
	case wire.LeasePing, wire.Raft: // were passed on
		return nil
	case wire.Count:
		asked := *m
		go countShards(handles, conn, &asked)
		return nil
	case wire.List:
		asked := *m
		go listPage(node, handles, clients, conn, &asked)
		return nil
	case wire.Get:
		e.Kind, e.Caller = replica.GetAsked, &both.from
		e.Change.ID = m.Record.ID
	case wire.Write:
		e.Kind, e.Caller, e.Deadline = replica.WriteAsked, &both.from, m.Deadline
		e.Change = framing.Change(m)
	case wire.Ask:
		e.Kind, e.Stream = replica.PositionAsked, m.Stream
	case wire.Append:
		e.Kind, e.Applied, e.Entries = replica.EntriesCame, m.Applied, framing.Entries(m)
	case wire.Applied:
		e.Kind = replica.LeaderTold
	case wire.SnapBegin:
		e.Kind = replica.SnapshotBegun
	case wire.SnapData:
		e.Kind, e.Records = replica.SnapshotCame, framing.Records(m)
	case wire.SnapEnd:
		e.Kind, e.Entries, e.History = replica.SnapshotEnded, framing.Entries(m), framing.History(m)
		e.Summed = conn.Codec.Version() >= wire.Verifies
	case wire.SnapSum:
		e.Kind, e.Digest = replica.SnapshotSummed, shard.Digest{Users: m.Users, Checksum: m.Checksum}
	case wire.Ages:
		e.Kind, e.Ages = replica.AgesCame, m.Expiry
	case wire.Scrub:
		e.Kind, e.Phase, e.Reason = replica.ScrubCame, replica.Phase(m.Phase), m.Text
		e.Digest = shard.Digest{Users: m.Users, Checksum: m.Checksum}
	}
	return e
}

// refuse checks what the core need not, of a frame from node peer (-1: a gateway): that the request is one, that the
// shard is held here and that values are allowed. It returns an error frame that names what was wrong and what is
// expected, or nil.
func refuse(node *bus.Node, handles *bus.Replicas, peers *bus.Peers, peer int, m *wire.Message) *wire.Message {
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
	isAbsent := func(s uint64) bool { return s >= uint64(len(handles.ByShard)) || handles.ByShard[s] == nil }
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
		text = fmt.Sprintf("kind %d is no request that a node answers", m.Kind)
	case badID != nil:
		text = badID.Error()
	case ofStream && peer != bus.PeerOf(node.Layout, int(m.Shard), node.Self):
		text = fmt.Sprintf("the sender holds no replica of shard %d", m.Shard)
	case ofRaft && (peer < 0 || peer == node.Self), ofLease && (peer < 0 || peers.Leases[peer] == nil):
		text = fmt.Sprintf("kind %d is for nodes among themselves", m.Kind)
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

// sendAway ends a client's connection at over, unless it has ended before, and says why: it greeted before this node
// could welcome it for good, and is to greet again.
func sendAway(conn *bus.Conn, over <-chan struct{}) {
	select {
	case <-over:
	case <-conn.Done:
		return
	}
	left, late := make(chan struct{}), time.NewTimer(writeFor)
	defer late.Stop()
	bus.Deliver(conn, bus.Responses{Sent: left, Message: &wire.Message{Kind: wire.Error, Code: wire.Unavailable,
		Text: "it knows more than when it was greeted, and is to be greeted again"}})
	select {
	case <-left:
	case <-conn.Done:
	case <-late.C:
	}
	conn.Raw.Close() // which ends its reader
}

const (
	maxRequestBatch = 32 // requests that a client's connection hands over before others have their turn
)
