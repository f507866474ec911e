package fake

import (
	"bufio"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"tandem/shard"
	"tandem/wire"
	"tandem/wire/proc"
)

// ClockOffset is how far the clock of the fake nodes is ahead of this machine's.
const ClockOffset = int64(1e15)

// Patience is how long a test polls for what must come about.
const Patience = 30 * time.Second

// Verdict is what a hook wants done with a request.
type Verdict int

const (
	Respond Verdict = iota // as a node would
	Silent                 // never
	HangUp                 // close the connection instead
	Reject                 // with the hook's own message
)

// Hook decides over the requests that a fake node gets; the message is what it answers with under refuse.
type Hook func(m *wire.Message) (Verdict, *wire.Message)

// Node speaks the wire protocol over loopback.
type Node struct {
	Name          string
	Store         *Store
	Listener      net.Listener // nil if it is reached by pipes
	Mutex         sync.Mutex
	hook          Hook
	Incarnation   [16]byte        // the incarnation of its cluster
	FailingChecks string          // what it says that it lacks
	Gone          bool            // takes no more connections by pipes
	deaf          bool            // as if it were cut off or paused: nothing that arrives has an effect
	Views         []wire.View     // after each welcome; nothing if nil
	seen          []*wire.Message // requests, in order of arrival
	Open          []net.Conn
}

func (n *Node) Listen(t testing.TB, address string) {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	n.Listener = listener
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			n.Mutex.Lock()
			n.Open = append(n.Open, conn)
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

// SetHook puts a hook in force and forgets what was seen.
func (n *Node) SetHook(h Hook) {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	n.hook, n.seen = h, nil
}

// Requests returns the requests since set.
func (n *Node) Requests() []*wire.Message {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	return slices.Clone(n.seen)
}

func (n *Node) Serve(conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	for {
		body, err := wire.ReadFrame(in, nil)
		if err != nil {
			return
		}
		m := &wire.Message{}
		err = wire.NewCodec().Decode(m, body)
		if err != nil {
			return
		}
		what, reply := Respond, (*wire.Message)(nil)
		n.Mutex.Lock()
		h, tells, deaf, is, lacks := n.hook, n.Views, n.deaf, n.Incarnation, n.FailingChecks
		isRequest := m.Kind != wire.Hello && m.Kind != wire.Ping
		if isRequest {
			n.seen = append(n.seen, m)
		}
		n.Mutex.Unlock()
		if isRequest && h != nil {
			what, reply = h(m)
		}
		if deaf {
			what = Silent
		}
		switch what {
		case Silent:
			continue
		case HangUp:
			return
		case Respond:
			reply = n.Store.Respond(n.Name, m)
		}
		if m.Kind == wire.Hello {
			reply.Greeting.Incarnation = is
			if theirs := m.Greeting.Incarnation; theirs != is && theirs != [16]byte{} && is != [16]byte{} {
				reply = &wire.Message{Kind: wire.Error, Code: wire.WrongIncarnation, Text: "another incarnation"}
			}
		}
		if m.Kind == wire.Ping {
			reply.Text = lacks
		}
		reply.ID = m.ID
		if m.Kind == wire.List && reply.Kind == wire.Page && !n.page(conn, reply) {
			return
		}
		frames := wire.NewCodec().AppendFrame(nil, reply)
		if m.Kind == wire.Hello && reply.Kind == wire.Welcome && tells != nil {
			frames = wire.NewCodec().AppendFrame(frames, &wire.Message{Kind: wire.Views, Views: tells})
		}
		if _, err = conn.Write(frames); err != nil {
			return
		}
	}
}

// page sends all pages of a list but the last, which it leaves in all.
func (n *Node) page(conn net.Conn, all *wire.Message) bool {
	n.Store.Mutex.Lock()
	most, pause := n.Store.MaxPage, n.Store.Pause
	n.Store.Mutex.Unlock()
	for time.Sleep(pause); len(all.Records) > most; time.Sleep(pause) {
		part := *all
		part.More, part.Records, all.Records = true, all.Records[:most], all.Records[most:]
		if _, err := conn.Write(wire.NewCodec().AppendFrame(nil, &part)); err != nil {
			return false
		}
	}
	return true
}

// StartCluster starts three nodes with 24 shards on loopback.
func StartCluster(t testing.TB) (store *Store, nodes []*Node, members []proc.Member) {
	t.Helper()
	store = NewStore(shard.Layout{Nodes: 3, Shards: 24})

	for i := range store.Layout.Nodes {
		n := &Node{Name: "db-" + strconv.Itoa(i), Store: store, Incarnation: [16]byte{1}}
		n.Listen(t, "127.0.0.1:0")
		nodes = append(nodes, n)
		members = append(members, proc.Member{Name: n.Name, Address: n.Listener.Addr().String()})
	}

	return store, nodes, members
}

// Leave has a node take no more connections.
func (n *Node) Leave() {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	n.Gone = true
}

// SetIncarnation makes a node one of the cluster with the incarnation is, and ends its connections, as a new process would.
func (n *Node) SetIncarnation(is [16]byte) {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	n.Incarnation = is
	for _, conn := range n.Open {
		conn.Close()
	}
	n.Open = nil
}
