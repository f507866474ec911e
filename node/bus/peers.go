package bus

import (
	"time"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/proc"
)

// Peers is where the loops are reached that have to do with other nodes, all by the node's number.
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

// MaxRelayed bounds the requests passed on to a peer that wait for its answer: fewer than it takes from one connection,
// so that the frames of the replicas behind them are always read.
const MaxRelayed = MaxInFlight / 2

// Link is where the connection that this node keeps to another is reached.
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

// Outbound is what goes out by one stream, a message or frames; it is dropped when another stream stands.
type Outbound struct {
	Stream  uint64
	Message *wire.Message
	Frames  []byte
}

// CatchUp is what a replica asks for: that its backup be fed what it lacks, or that this is over.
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

// Rejection is a greeting that did not fit, or with an empty Misfit one that did after all.
type Rejection struct {
	Peer        string // role and name of the other side
	Mismatch    shard.Misfit
	Text        string
	ByPeer      bool // the other side refuses this node
	At          time.Time
	LoggedAt    time.Time
	SinceLogged int // of the same kind since it was said
}

// Rejections are those that hold now.
type Rejections struct {
	Reasons  map[string]string // by the other side, with the misfit
	Replaced string            // what another node says that has another store in this one's place; "" if none does
}

// RecordRejection hands a refusal to the loop that knows them; what does not fit its queue comes again.
func RecordRejection(peers *Peers, r Rejection) {
	select {
	case peers.Rejected <- r:
	default:
	}
}
