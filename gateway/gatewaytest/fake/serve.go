package fake

import (
	"bufio"
	"net"
	"slices"
	"time"

	"tandem/shard"
	"tandem/wire"
)

// behaviour is a copy of the fields of a Node that determine its response to a frame.
type behaviour struct {
	hook          Hook
	deaf          bool
	views         []wire.View
	cluster       *wire.Message
	incarnation   [16]byte
	failingChecks string
}

// Serve handles the frames of one connection until it ends.
func (n *Node) Serve(conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	codec := wire.NewCodec()

	for {
		body, err := wire.ReadFrame(in, nil)
		if err != nil {
			return
		}
		m := &wire.Message{}
		if err := codec.Decode(m, body); err != nil {
			return
		}

		b := n.receive(m)
		action, response := n.decide(m, &b)
		switch action {
		case Silent:
			continue
		case HangUp:
			return
		}
		response.ID = m.ID

		isList := m.Kind == wire.List || m.Kind == wire.ListBy
		if isList && response.Kind == wire.Page {
			if err := n.sendPartialPages(conn, codec, response); err != nil {
				return
			}
		}

		// A handshake is followed by the topology and the views.
		isWelcome := m.Kind == wire.Hello && response.Kind == wire.Welcome
		frames := codec.AppendFrame(nil, response)
		if isWelcome && b.cluster != nil {
			frames = codec.AppendFrame(frames, b.cluster)
		}
		if isWelcome && b.views != nil {
			frames = codec.AppendFrame(frames, &wire.Message{Kind: wire.Views, Views: b.views})
		}
		if _, err := conn.Write(frames); err != nil {
			return
		}
	}
}

// isRequest is false for the frames that a link sends by itself.
func isRequest(m *wire.Message) bool {
	asksForRevision := m.Kind == wire.Count && len(m.Set) == 0 && m.Survey == 0
	return m.Kind != wire.Hello && m.Kind != wire.Ping && m.Kind != wire.Echo && !asksForRevision
}

// receive records a frame, and returns the node's behaviour at that moment. The response is then made without holding
// Mutex, because a hook may block or change the node.
func (n *Node) receive(m *wire.Message) behaviour {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()

	if isRequest(m) {
		n.received = append(n.received, m)
	}
	if m.Kind == wire.Hello {
		n.hello = m
	}
	return behaviour{hook: n.hook, deaf: n.deaf, views: slices.Clone(n.Views), cluster: n.Cluster,
		incarnation: n.Incarnation, failingChecks: n.FailingChecks}
}

// decide returns what the node does with a frame, and its response if it has one. Even a deaf node calls its hook.
func (n *Node) decide(m *wire.Message, b *behaviour) (Action, *wire.Message) {
	action := Respond
	var response *wire.Message
	if isRequest(m) && b.hook != nil {
		action, response = b.hook(m)
	}
	if b.deaf {
		return Silent, nil
	}
	if action != Respond {
		return action, response
	}

	isCount := m.Kind == wire.Count || m.Kind == wire.CountBy
	if isCount && m.Survey != 0 && !shard.Vouches(settledRevision(b), m.Survey) {
		return Respond, &wire.Message{Kind: wire.Error, Code: wire.Outdated, Text: "this node has later views"}
	}
	if m.Kind == wire.Write && n.Store.isOverdue(m.Deadline) {
		return Respond, &wire.Message{Kind: wire.Error, Code: wire.Overdue, Text: "the deadline has passed"}
	}

	response = n.Store.Respond(n.Name, m)
	switch m.Kind {
	case wire.Hello:
		response = completeWelcome(response, m, b)
	case wire.Ping:
		response.Text = b.failingChecks
	case wire.Get:
		if m.Survey != 0 && m.Survey == settledRevision(b) {
			response.Touched = 1 // the backup has not confirmed it
		}
	}
	response.Survey = settledRevision(b) // only some kinds have this field
	return Respond, response
}

// settledRevision returns the revision of the views and the topology that a node announces, or 0 if it has none.
func settledRevision(b *behaviour) (revision uint64) {
	if b.cluster != nil {
		revision = b.cluster.Revision
	}
	for _, v := range b.views {
		revision += v.Epoch
	}
	return revision
}

// completeWelcome adds what differs between nodes to the store's response to a handshake. It returns an error response
// instead if the two sides name different clusters.
func completeWelcome(welcome, hello *wire.Message, b *behaviour) *wire.Message {
	var none [16]byte
	if theirs := hello.Greeting.Incarnation; theirs != b.incarnation && theirs != none && b.incarnation != none {
		return &wire.Message{Kind: wire.Error, Code: wire.WrongIncarnation, Text: "another incarnation"}
	}

	welcome.Greeting.Incarnation = b.incarnation
	if b.cluster != nil {
		welcome.Revision = b.cluster.Revision
		welcome.Slots = b.cluster.Slots
	}
	return welcome
}

// sendPartialPages splits a list response into frames of at most MaxPage records. It sends all but the last frame, and
// leaves the last frame's records in page for the caller to send.
func (n *Node) sendPartialPages(conn net.Conn, codec wire.Codec, page *wire.Message) error {
	n.Store.Mutex.Lock()
	maxRecords := n.Store.MaxPage
	pause := n.Store.Pause
	n.Store.Mutex.Unlock()

	for {
		time.Sleep(pause)
		if len(page.Records) <= maxRecords {
			return nil
		}

		part := *page
		part.More = true
		part.Records = page.Records[:maxRecords]
		page.Records = page.Records[maxRecords:]
		if _, err := conn.Write(codec.AppendFrame(nil, &part)); err != nil {
			return err
		}
	}
}
