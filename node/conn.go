package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire"
	"tandem/wire/peer"
	"tandem/wire/proc"
)

const (
	maxInFlight = 1024             // requests of a connection that wait for an answer
	writeFor    = 5 * time.Second  // for a client that has sent all to read the rest of its answers
	greetMost   = 4 << 10          // bytes of the first frame of a connection
	askMost     = 64 << 10         // and of every other, but for those of nodes
	rearm       = time.Second      // between two settings of the same deadline
	quietFor    = 30 * time.Second // without a frame, after which a connection that has greeted is closed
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
		refusal = judge(&c.wiring.node, &c.wiring.peers, c.message, err)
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
	conn := newConn(&wiring.node, raw, c.codec, &m.Greeting)
	finished := make(chan struct{})
	go sendAnswers(&wiring.node, &wiring.clients, conn, finished)
	defer func() { close(finished); <-conn.Ended }()
	if unfollow := welcome(&wiring.node, &wiring.peers, &wiring.clients, conn, m); unfollow != nil {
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
			deliver(conn, answers{Message: &wire.Message{Kind: wire.Error, Code: wire.BadFrame, Text: err.Error()}})
		}
		if errors.Is(err, io.EOF) {
			awaitAnswers(conn)
		}
		if err != nil {
			return c
		}
		refusal := refuse(&wiring.node, &wiring.handles, &wiring.peers, conn.Peer, m)
		if refusal == nil && conn.Peer >= 0 && conn.Store != 0 {
			passOn(&wiring.node, &wiring.peers, conn, m)
		}
		if begins(conn, m, refusal) {
			if event := dispatch(&wiring.node, &wiring.handles, &wiring.clients, caller{conn, m.ID, came}, m); event != nil {
				events = append(events, event)
			}
		}
		switch whole := !waits(in); {
		case conn.Peer < 0 && (whole || len(events) == askedAtOnce):
			events = ask(&wiring.handles, events)
		case whole || len(events) == eventsAtOnce:
			events = hand(&wiring.handles, events)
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
func awaitAnswers(conn *conn) {
	late := time.NewTimer(writeFor)
	defer late.Stop()
	for range cap(conn.Slots) {
		select {
		case conn.Slots <- struct{}{}:
		case <-conn.Ended:
			return
		case <-late.C:
			return
		}
	}
}

// waits tells whether a whole frame has arrived and can be read without waiting.
func waits(in *bufio.Reader) bool {
	if in.Buffered() < wire.HeadSize {
		return false
	}
	head, _ := in.Peek(wire.HeadSize) // what is buffered can be looked at
	return in.Buffered()-wire.HeadSize >= int(binary.BigEndian.Uint32(head[1:]))
}

// hand gives each loop its events, and returns an empty list.
func hand(handles *handles, events []*replica.Event) []*replica.Event {
	for _, handle := range handles.Loops {
		if mine := ofLoop(handles, handle, events); len(mine) > 0 {
			handle.In <- mine
		}
	}
	clear(events)
	return events[:0]
}

// ask gives each loop the requests of a client, which wait for their turn there, and returns an empty list.
func ask(handles *handles, requests []*replica.Event) []*replica.Event {
	for _, handle := range handles.Loops {
		if mine := ofLoop(handles, handle, requests); len(mine) > 0 {
			handle.Requests <- mine
		}
	}
	clear(requests)
	return requests[:0]
}

// ofLoop returns the events that are for one loop.
func ofLoop(handles *handles, handle *replicaHandle, events []*replica.Event) (mine []*replica.Event) {
	for _, e := range events {
		if handles.ByShard[e.Shard] == handle {
			if mine == nil {
				mine = make([]*replica.Event, 0, len(events))
			}
			mine = append(mine, e)
		}
	}
	return mine
}

// welcome answers a hello that fits. A gateway is told the views from then on; how that ends is returned. Who greets
// before the node has opened its data, or before it knows its cluster, is to come again when it has, and learns that by
// the end of the connection.
func welcome(node *node, peers *peers, clients *clients, conn *conn, hello *wire.Message) func() {
	name := hello.Greeting.Role + " " + hello.Greeting.Name
	clients.ConnEvents <- connEvent{Raw: conn.Raw, Info: connInfo{conn.Raw.RemoteAddr().String(), "frames", name}}
	mine, at := greeting(node), originIn(node.Origin)
	known := wire.StoreStart{}
	other := conn.Peer
	if node.Started && other >= 0 { // what is known without this hello, which then counts (rule R23)
		status := viewsStatus(peers)
		if other < len(status.Known) && status.State.Members[other] == hello.Greeting.Store {
			known = wire.StoreStart(status.Known[other])
		}
		peers.Views.Joins <- greeter{Member: hello.Greeting.Store, Start: views.Start(hello.Greeting.Start)}
	}
	deliver(conn, answers{Message: &wire.Message{Kind: wire.Welcome, ID: hello.ID, Greeting: peer.Say(mine),
		Clock: proc.Clock(), Founders: mine.Founders, Known: known}})
	switch {
	case !node.Started:
		go sendAway(conn, node.Opened)
		return nil
	case len(mine.Founders) == 0:
		go sendAway(conn, at.Known)
	}
	if other >= 0 {
		return nil
	}
	clients.Watch <- watcher{Conn: conn}
	return func() { clients.Watch <- watcher{conn, true} }
}

// passOn gives the lease session and the view service what a node says that dialled. What does
// not fit is dropped, and comes again.
func passOn(node *node, peers *peers, conn *conn, m *wire.Message) {
	if m.Kind == wire.Raft || m.Kind == wire.LeasePing {
		select {
		case process := <-conn.Unheard:
			peers.Views.Joins <- process
		default:
		}
	}
	switch {
	case m.Kind == wire.Ping && node.Started: // the view service looks whether it is a new store
		select {
		case peers.Views.Joins <- greeter{Member: conn.Store}:
		default:
		}
	case m.Kind == wire.LeasePing:
		ping := lease.Event{Kind: lease.PingReceived, Store: conn.Store, Start: m.Start, At: m.At, Lease: m.Lease,
			Unhealthy: m.State&wire.IsUnhealthy != 0, Leaving: m.State&wire.IsLeaving != 0, Claims: takeClaims(m.Claims),
			LastEntries: takeLastEntries(m.LastEntries), Compares: m.State&wire.IsComparing != 0,
			Stalled: m.State&wire.IsStalled != 0, Faster: m.State&wire.IsFaster != 0}
		select {
		case peers.Leases[conn.Peer].In <- leaseNote{ping, conn}:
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
func begins(conn *conn, m, refusal *wire.Message) bool {
	if m.Kind == wire.Get || m.Kind == wire.Write || m.Kind == wire.Count || m.Kind == wire.List {
		select { // a client with too many requests under way is read no further
		case conn.Slots <- struct{}{}:
		case <-conn.Ended:
			return false
		}
	}
	if refusal != nil {
		deliver(conn, answers{Message: refusal})
	}
	return refusal == nil
}

// dispatch makes an event of a frame for the loop that answers it, or answers it.
func dispatch(node *node, handles *handles, clients *clients, from caller, m *wire.Message) *replica.Event {
	conn, both := from.conn, &struct { // in one allocation
		event replica.Event
		from  caller
	}{from: from}
	e := &both.event
	e.Shard, e.Relayed, e.Caller = int(m.Shard), conn.Peer >= 0, conn
	e.Epoch, e.LSN = m.Epoch, m.LSN
	switch m.Kind {
	case wire.Ping:
		deliver(conn, answers{Message: &wire.Message{Kind: wire.Pong, ID: m.ID, Clock: proc.Clock(), Text: lacks(node)}})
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
		e.Change = takeChange(m)
	case wire.Ask:
		e.Kind, e.Stream = replica.PositionAsked, m.Stream
	case wire.Append:
		e.Kind, e.Applied, e.Entries = replica.EntriesCame, m.Applied, takeAppend(m)
	case wire.Applied:
		e.Kind = replica.LeaderTold
	case wire.SnapBegin:
		e.Kind = replica.SnapshotBegun
	case wire.SnapData:
		e.Kind, e.Records = replica.SnapshotCame, takeRecords(m)
	case wire.SnapEnd:
		e.Kind, e.Entries, e.History = replica.SnapshotEnded, takeAppend(m), takeHistory(m)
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
func refuse(node *node, handles *handles, peers *peers, peer int, m *wire.Message) *wire.Message {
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
	case ofStream && peer != peerOf(node.Layout, int(m.Shard), node.Self):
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

// takeChange makes the core's change of a write frame.
func takeChange(m *wire.Message) shard.Change {
	c := shard.Change{Request: m.Request, Op: m.Op, Fields: m.Fields, ID: m.Record.ID, Name: m.Record.Name,
		Email: m.Record.Email, Group: m.Record.Group}
	c.Match.Kind, c.Unless.Kind = shard.ConditionKind(m.Match.Kind), shard.ConditionKind(m.Unless.Kind)
	for _, p := range m.Match.Versions {
		c.Match.Versions = append(c.Match.Versions, shard.Position(p))
	}
	for _, p := range m.Unless.Versions {
		c.Unless.Versions = append(c.Unless.Versions, shard.Position(p))
	}
	return c
}
