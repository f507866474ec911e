package bus

import (
	"net"
	"time"

	"tandem/wire"
)

// Clients holds the limits shared by all accepted connections, and the channels of the loops that track them.
type Clients struct {
	ViewSubscriptions chan ViewSubscription
	ConnEvents        chan ConnEvent
	ConnStats         chan chan<- ConnStats
	Scans             chan struct{} // has an element for each page that is being read from RocksDB
	Pages             chan struct{} // has an element for each list that has a slot for a page
	// has an element for each BufferUnit bytes of answers that wait for clients to read, beyond unreadOwn of each
	Buffered      chan struct{}
	LongResponses chan struct{} // has an element for each line of text under way whose answer may be long
}

const (
	scansAtOnce = 8    // pages that are read from RocksDB at the same time
	textsAtOnce = 4    // lines of text with long answers
	MaxInFlight = 1024 // requests of a connection that wait for an answer
	// bytes of a page's frame: it is cut at wire.PageBytes, behind the user that goes beyond
	MaxPageBytes      = wire.PageBytes + 64<<10
	BufferUnit        = 64 << 10        // beyond that it takes its share of what all may, in steps of so many bytes
	IdleTimeout       = 5 * time.Minute // a connection without a byte is closed
	WriteStallTimeout = 2 * time.Second // without a byte that a client takes, its connection is closed
)

// Conn is an accepted wire-protocol connection. Out has room for a response to every request that Slots admits, so
// responders never block on a slow client.
type Conn struct {
	Raw   net.Conn
	Codec wire.Codec // of the version that was agreed on
	Peer  int        // the node that dialled, -1 for a gateway
	Store uint64     // member id of that node's store
	// one slot: its process, until it has shown on this connection that it takes part
	Unconfirmed chan PeerProcess
	Out         chan Responses
	Slots       chan struct{}
	Pages       chan struct{} // as that of the node, for this connection alone
	Done        chan struct{} // closed when nothing is written any more
}

// Responses is a message, or encoded frames that complete Count requests.
type Responses struct {
	Message *wire.Message
	Frames  []byte
	Count   int
	Sent    chan<- struct{} // of a page, for which there is a slot: closed when it has left; nil for everything else
}

// Deliver queues responses without blocking. If the queue is full, it closes the connection.
func Deliver(conn *Conn, a Responses) {
	select {
	case conn.Out <- a:
	default:
		conn.Raw.Close()
	}
}

// Caller identifies the client of a get or write.
type Caller struct {
	Conn       *Conn
	ID         uint64
	ReceivedAt int64 // ns on the node's clock
}

// ViewSubscription subscribes a gateway's connection to view changes, or cancels that.
type ViewSubscription struct {
	Conn   *Conn
	Cancel bool
}

// ConnInfo is one line of CONNS.
type ConnInfo struct {
	Remote   string `json:"remote"`
	Protocol string `json:"speaks"`
	Caller   string `json:"caller,omitempty"`
}

// ConnEvent is a connection that was opened, became known, or was closed.
type ConnEvent struct {
	Raw        net.Conn
	Info       ConnInfo
	Closed     bool
	SlowReason string // why it is closed whose answers are not read; "" if that is not so
}

// ConnStats is what the connection registry knows: the connections that are open, and how many were closed because
// their answers were not read.
type ConnStats struct {
	Open       []ConnInfo
	ClosedSlow int
}
