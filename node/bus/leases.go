package bus

import (
	"time"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/views"
)

const leaseQueue = 256

// LeaseLoop holds the channels of the lease session with one neighbour.
type LeaseLoop struct {
	// pings and answers of the neighbour, which are dropped when they do not fit, and broken links
	In          chan LeaseEvent
	Notices     chan []lease.Event   // of replicas
	Disk        chan shard.DiskState // one slot, the newest wins
	Reads       chan shard.DiskState // of reads of files; likewise
	Commands    chan lease.EventKind // LeaveAsked, GoodbyeAsked
	PeerLeaving chan chan<- bool     // whether the peer is leaving, too
	Contact     chan PeerContact     // a cell, for the sessions with other neighbours and for the connections
	States      <-chan views.State   // from the view service
	Elected     <-chan struct{}      // from the view service
	Probed      chan struct{}        // one slot, from the disk
}

// NewLeaseLoop creates the channels of the lease session with a peer.
func NewLeaseLoop(service *ViewService, peer int) *LeaseLoop {
	return &LeaseLoop{Probed: make(chan struct{}, 1),
		In: make(chan LeaseEvent, leaseQueue), Notices: make(chan []lease.Event, leaseQueue),
		Contact: make(chan PeerContact, 1), Disk: make(chan shard.DiskState, 1), Reads: make(chan shard.DiskState, 1),
		Commands: make(chan lease.EventKind, 4), PeerLeaving: make(chan chan<- bool),
		States: service.States[peer], Elected: service.Elected[peer]}
}

// PeerContact is how well a neighbour has been answering pings.
type PeerContact struct {
	RespondedAt int64 // lease.AnsweredAt
	Slack       time.Duration
}

// TimeoutSlack returns by how much a node's timeouts are extended; handle is nil for a node that is no neighbour.
func TimeoutSlack(handle *LeaseLoop) time.Duration {
	if handle == nil {
		return 0
	}

	heard := <-handle.Contact
	handle.Contact <- heard

	return heard.Slack
}

// LeaseEvent is an event for a lease session; Conn is the connection by which a ping came.
type LeaseEvent struct {
	Event lease.Event
	Conn  *Conn
}
