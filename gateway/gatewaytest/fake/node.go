package fake

import (
	"bufio"
	"cmp"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/ports"
	"tandem/internal/proc"
	"tandem/shard"
	"tandem/wire"
)

// ClockOffset is how far the clock of the fake nodes is ahead of this machine's.
const ClockOffset = int64(1e15)

// MaxWait is how long a test waits for something that must happen, before it fails.
const MaxWait = 30 * time.Second

// Eventually polls a condition, and reports whether it came to hold within MaxWait.
func Eventually(holds func() bool) bool {
	for deadline := time.Now().Add(MaxWait); !holds(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// Action is what a hook has the node do with a request.
type Action int

const (
	Respond Action = iota // respond like a real node
	Silent                // do not respond
	HangUp                // close the connection
	Reject                // respond with the hook's message
)

// Hook intercepts the requests that a node receives. The message that it returns is used only with Reject.
type Hook func(m *wire.Message) (Action, *wire.Message)

// Node is a fake node that speaks the wire protocol.
type Node struct {
	Name     string
	Store    *Store
	Listener net.Listener // nil if the test passes pipes to Serve

	Mutex         sync.Mutex // guards the fields below
	Incarnation   [16]byte
	FailingChecks string        // the node's failing health checks, sent in each pong
	Views         []wire.View   // sent after each handshake, unless nil; at first, those of a new cluster
	Cluster       *wire.Message // if not nil, a topology frame to send before Views; handshakes carry its list of nodes
	Gone          bool          // the node has stopped or left, so the test must not pass more pipes to Serve
	MaxVersion    uint64        // if not 0, the highest protocol version that later handshakes offer
	Open          []net.Conn
	hook          Hook
	deaf          bool
	received      []*wire.Message
	hello         *wire.Message
}

// Listen accepts connections on address in the background.
func (n *Node) Listen(t testing.TB, address string) {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	n.Mutex.Lock()
	n.Listener, n.Gone = listener, false
	n.Mutex.Unlock()

	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			n.Mutex.Lock()
			n.Open = append(n.Open, conn)
			if n.Gone { // Stop came between Accept and the lock, and so has missed this connection
				conn.Close()
			}
			n.Mutex.Unlock()
			go n.Serve(conn)
		}
	}()
}

// Stop closes the listener and every connection.
func (n *Node) Stop() {
	if n.Listener != nil {
		n.Listener.Close()
	}

	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	n.Gone = true
	for _, conn := range n.Open {
		conn.Close()
	}
	n.Open = nil
}

// SetHook installs a hook and clears the recorded requests.
func (n *Node) SetHook(h Hook) {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	n.hook = h
	n.received = nil
}

// Requests returns the requests received since the last SetHook, in order.
func (n *Node) Requests() []*wire.Message {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	return slices.Clone(n.received)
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
		isRequest := m.Kind != wire.Hello && m.Kind != wire.Ping

		n.Mutex.Lock()
		hook := n.hook
		deaf := n.deaf
		views := n.Views
		cluster := n.Cluster
		incarnation := n.Incarnation
		maxVersion := n.MaxVersion
		failingChecks := n.FailingChecks
		if isRequest {
			n.received = append(n.received, m)
		}
		if m.Kind == wire.Hello {
			n.hello = m
		}
		n.Mutex.Unlock()

		action := Respond
		var response *wire.Message
		if isRequest && hook != nil {
			action, response = hook(m)
		}
		if deaf {
			action = Silent
		}
		switch action {
		case Silent:
			continue
		case HangUp:
			return
		case Respond:
			response = n.Store.Respond(n.Name, m)
		}

		switch m.Kind {
		case wire.Hello:
			response.Greeting.Incarnation = incarnation
			response.Greeting.Most = cmp.Or(maxVersion, wire.Most)
			if cluster != nil {
				response.Revision, response.Slots = cluster.Revision, cluster.Slots
			}
			theirs := m.Greeting.Incarnation
			if theirs != incarnation && theirs != [16]byte{} && incarnation != [16]byte{} {
				response = &wire.Message{Kind: wire.Error, Code: wire.WrongIncarnation, Text: "another incarnation"}
			}
		case wire.Ping:
			response.Text = failingChecks
		}
		response.ID = m.ID

		if (m.Kind == wire.List || m.Kind == wire.ListBy) && response.Kind == wire.Page {
			if err := n.sendPartialPages(conn, codec, response); err != nil {
				return
			}
		}
		if m.Kind == wire.Hello && response.Kind == wire.Welcome {
			codec = codec.As(min(m.Greeting.Most, response.Greeting.Most))
		}
		frames := codec.AppendFrame(nil, response)
		if m.Kind == wire.Hello && response.Kind == wire.Welcome && cluster != nil {
			frames = codec.AppendFrame(frames, cluster)
		}
		if m.Kind == wire.Hello && response.Kind == wire.Welcome && views != nil {
			frames = codec.AppendFrame(frames, &wire.Message{Kind: wire.Views, Views: views})
		}
		if _, err := conn.Write(frames); err != nil {
			return
		}
	}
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

// StartCluster starts three nodes with 24 shards on loopback.
func StartCluster(t testing.TB) (store *Store, nodes []*Node, members []proc.Member) {
	t.Helper()
	store = NewStore(shard.Layout{Nodes: 3, Shards: 24})

	for i := range store.Layout.Nodes {
		n := &Node{Name: "db-" + strconv.Itoa(i), Store: store, Incarnation: [16]byte{1}}
		for _, v := range store.Views {
			n.Views = append(n.Views, wire.View{Epoch: v.Epoch, Leader: uint64(v.Leader), Backup: uint64(v.Backup),
				InSync: v.InSync})
		}
		n.Listen(t, ports.Reserve(t))
		nodes = append(nodes, n)
		members = append(members, proc.Member{Name: n.Name, Address: n.Listener.Addr().String()})
	}

	return store, nodes, members
}

// Leave marks the node as Gone, so that the test gives it no new connections. Its open connections stay open.
func (n *Node) Leave() {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	n.Gone = true
}

// SetIncarnation moves a node to another cluster and closes its connections, as a restart would.
func (n *Node) SetIncarnation(incarnation [16]byte) {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	n.Incarnation = incarnation
	for _, conn := range n.Open {
		conn.Close()
	}
	n.Open = nil
}
