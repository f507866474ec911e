package bus

import (
	"time"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/proc"
)

// Peers holds the channels of the loops that deal with other nodes. Slices are indexed by node number.
type Peers struct {
	Links      []*Link      // nil for this node
	Leases     []*LeaseLoop // nil where no shard is shared with the node
	Views      *ViewService
	Names      []proc.Names // where the node is dialled
	Rejected   chan Rejection
	Rejections chan chan<- Rejections // asks who is refused, and why
}

const (
	linkQueue        = 1 << 13
	urgentQueue      = 256
	CatchUpQueueSize = 4 * shard.MaxShards // what replicas may ask for and say of repairs, by two streams
)

// MaxRelayed limits the pending requests relayed to a peer. It is below MaxInFlight, so the peer always reads the
// replication frames behind them.
const MaxRelayed = MaxInFlight / 2

// Link holds the channels of the connections to one peer.
type Link struct {
	Out         chan []Outbound
	Urgent      chan *wire.Message // pings: what does not fit is dropped
	Break       chan uint64        // one slot: number of a stream that must end
	Opened      chan struct{}      // one slot: a connection for data has begun
	Connected   chan struct{}      // one slot, full while the connection for data is up
	CatchUps    chan CatchUp       // backups that are to be fed, and what becomes of that
	QueueDelay  chan int64         // one slot: the most ns that a ping was held up by data before it, lately
	Relays      chan Relay         // requests for shards that the peer leads
	RelayEvents chan RelayEvent    // what becomes of them
}

// NewLink makes what the loops of a link share.
func NewLink() *Link {
	return &Link{Out: make(chan []Outbound, linkQueue), Urgent: make(chan *wire.Message, urgentQueue),
		Break: make(chan uint64, 1), Opened: make(chan struct{}, 1), QueueDelay: make(chan int64, 1),
		CatchUps: make(chan CatchUp, CatchUpQueueSize), Relays: make(chan Relay, MaxRelayed),
		RelayEvents: make(chan RelayEvent, MaxRelayed), Connected: make(chan struct{}, 1)}
}

// BreakLink asks the link to end a stream.
func BreakLink(link *Link, stream uint64) {
	select {
	case link.Break <- stream:
	default:
	}
}

// Outbound is a message or encoded frames for one stream. It is dropped if that stream has ended.
type Outbound struct {
	Stream  uint64
	Message *wire.Message
	Frames  []byte
}

// CatchUp is a replica's request to start, continue or stop catching up its backup.
type CatchUp struct {
	Shard    int
	Effect   replica.Effect
	Version  uint64   // of the protocol on its stream
	Ages     []uint64 // of the request ids, as replica.AgesOf returns them
	MaxBytes int      // bytes that its next piece may have, beside one user more (shard.NextPiece)
}

// Relay is a request for a shard that the peer leads, to be passed on by a stream.
type Relay struct {
	Stream  uint64
	Request *replica.Event
}

// RelayEventKind is what a relay hears of.
type RelayEventKind uint8

const (
	StreamUp RelayEventKind = iota + 1 // Stream, with Offset
	StreamDown
	ClockSampled     // by Stream: Offset
	ResponseReceived // Answer, from the peer
	BecameLeader     // this node has become the leader of Shard
)

// RelayEvent is what becomes of requests that are passed on. Offset is how many ns the peer's clock is at least ahead
// of ours.
type RelayEvent struct {
	Kind     RelayEventKind
	Stream   uint64
	Offset   int64
	Response *wire.Message
	Shard    int
}

// Rejection is a rejected handshake. An empty Mismatch means that the peer is now accepted.
type Rejection struct {
	Peer        string // role and name of the other side
	Mismatch    shard.Misfit
	Text        string
	ByPeer      bool // the other side refuses this node
	At          time.Time
	LoggedAt    time.Time
	SinceLogged int // of the same kind since it was said
}

// Rejections lists the current rejections.
type Rejections struct {
	Reasons  map[string]string // by the other side, with the misfit
	Replaced string            // what another node says that has another store in this one's place; "" if none does
}

// RecordRejection reports a rejection without blocking. It may be dropped, since rejected peers retry.
func RecordRejection(peers *Peers, r Rejection) {
	select {
	case peers.Rejected <- r:
	default:
	}
}
