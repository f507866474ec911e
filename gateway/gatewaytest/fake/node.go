package fake

import (
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"

	"tandem/gateway/gatewaytest/ports"
	"tandem/internal/proc"
	"tandem/shard"
	"tandem/wire"
)

// How far the clocks of the fake nodes are ahead of this machine's.
const (
	ClockOffset  = shard.ClockOrigin // the cluster's clock, before any Leap
	uptimeOffset = int64(1e15)
)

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
	Store    *Store       // shared with the other nodes of its cluster
	Listener net.Listener // nil if the test passes pipes to Serve

	Mutex         sync.Mutex      // guards the fields below
	Incarnation   [16]byte        // of its cluster; zero if it has not joined one
	FailingChecks string          // the node's failing health checks, sent in each pong
	Views         []wire.View     // sent after each handshake, unless nil; at first, those of a new cluster
	Cluster       *wire.Message   // if not nil, a topology frame to send before Views; handshakes carry its list of nodes
	Gone          bool            // the node has stopped or left, so the test must not pass more pipes to Serve
	Open          []net.Conn      // the connections that Send uses and Stop closes
	hook          Hook            // nil if there is none
	deaf          bool            // it ignores every frame
	received      []*wire.Message // the requests since the last SetHook
	hello         *wire.Message   // the last handshake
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

// StartCluster starts three nodes with 24 shards on loopback.
func StartCluster(t testing.TB) (store *Store, nodes []*Node, members []proc.Member) {
	t.Helper()
	store = NewStore(shard.Layout{Nodes: 3, Shards: 24})

	for i := range store.Layout.Nodes {
		n := &Node{Name: "db-" + strconv.Itoa(i), Store: store, Incarnation: [16]byte{1}, Views: WireViews(store.Views)}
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

// SetDeaf sets whether a node ignores every frame, as if it were partitioned or paused.
func (n *Node) SetDeaf(deaf bool) {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	n.deaf = deaf
}

// Send sends a frame on all open connections of a node.
func (n *Node) Send(m *wire.Message) {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	for _, conn := range n.Open {
		_, _ = conn.Write(wire.NewCodec().AppendFrame(nil, m)) // some of the connections may be closed
	}
}

// LastHello returns the last handshake request (wire.Hello) that a node has received, or nil.
func (n *Node) LastHello() *wire.Message {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	return n.hello
}
