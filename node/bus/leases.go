package bus

import (
	"sync/atomic"
	"time"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/views"
	"tandem/wire/proc"
)

const leaseQueue = 256

// LeaseLoop holds the channels of the lease session with one neighbour.
type LeaseLoop struct {
	In          chan LeaseEvent      // pings and pongs (dropped when full), and reports of broken connections
	Notices     chan []lease.Event   // the replicas' reports about their shards
	Disk        chan shard.DiskState // one slot, newest wins: state of disk writes
	Reads       chan shard.DiskState // one slot, newest wins: state of file reads
	Commands    chan lease.EventKind // shutdown steps: lease.LeaveAsked, then lease.GoodbyeAsked
	PeerLeaving chan chan<- bool     // queries whether the peer is shutting down
	States      <-chan views.State   // new cluster states, from the view service
	Elected     <-chan struct{}      // the view service signals that there is a new Raft leader
	Probed      chan struct{}        // one slot: a disk probe has completed

	// Contact says how promptly the neighbour responds. This loop publishes it for the other lease loops and the links.
	Contact *atomic.Pointer[PeerContact]
}

// NewLeaseLoop creates the channels of the lease session with a peer.
func NewLeaseLoop(service *ViewService, peer int) *LeaseLoop {
	return &LeaseLoop{
		In:          make(chan LeaseEvent, leaseQueue),
		Notices:     make(chan []lease.Event, leaseQueue),
		Disk:        make(chan shard.DiskState, 1),
		Reads:       make(chan shard.DiskState, 1),
		Commands:    make(chan lease.EventKind, 4),
		PeerLeaving: make(chan chan<- bool),
		Contact:     published(&PeerContact{RespondedAt: proc.Clock()}),
		States:      service.States[peer],
		Elected:     service.Elected[peer],
		Probed:      make(chan struct{}, 1),
	}
}

// PeerContact describes how promptly a neighbour has been responding to pings.
type PeerContact struct {
	RespondedAt int64         // when the neighbour last responded, in ns on the node's clock; see lease.AnsweredAt
	Slack       time.Duration // extra time that is added to timeouts under load
}

// TimeoutSlack returns how much to extend the timeouts for a peer. loop is that peer's lease loop, or nil if the peer
// is not a neighbour.
func TimeoutSlack(loop *LeaseLoop) time.Duration {
	if loop == nil {
		return 0
	}

	return loop.Contact.Load().Slack
}

// LeaseEvent is an event for a lease session. For a ping, Conn is the connection to respond on.
type LeaseEvent struct {
	Event lease.Event
	Conn  *Conn
}
