package bus

import (
	"sync/atomic"
	"time"

	"tandem/shard"
	"tandem/shard/lease"
)

const leaseQueue = 512

// LeaseLoop holds the channels of the loop that runs all lease sessions. A session exchanges leases with one neighbour.
type LeaseLoop struct {
	In           chan LeaseEvent      // pings and pongs (dropped when full), and reports of broken connections
	Notices      chan []lease.Event   // reports from replicas, for example that a backup has caught up
	Disk         chan shard.DiskState // one slot, newest wins: state of disk writes
	Reads        chan shard.DiskState // one slot, newest wins: state of file reads
	Commands     chan lease.EventKind // shutdown steps: lease.LeaveAsked, then lease.GoodbyeAsked
	PeersLeaving chan chan<- []bool   // queries which neighbours are shutting down; the reply is indexed by node
	// Probed gets one value for each completed disk probe (see Storage.Probes), in the order of the requests.
	Probed chan struct{}

	// Slack is the extra time, by node, that is added to timeouts under load. The loop publishes it for the links.
	Slack *atomic.Pointer[[shard.MaxNodes]time.Duration]
}

// NewLeaseLoop creates the channels of the lease loop.
func NewLeaseLoop() *LeaseLoop {
	return &LeaseLoop{
		In:           make(chan LeaseEvent, leaseQueue),
		Notices:      make(chan []lease.Event, leaseQueue),
		Disk:         make(chan shard.DiskState, 1),
		Reads:        make(chan shard.DiskState, 1),
		Commands:     make(chan lease.EventKind, 4),
		PeersLeaving: make(chan chan<- []bool),
		Probed:       make(chan struct{}, shard.MaxNodes),
		Slack:        published(&[shard.MaxNodes]time.Duration{}),
	}
}

// TimeoutSlack returns how much to extend the timeouts for a peer.
func TimeoutSlack(peers *Peers, peer int) time.Duration { return peers.Leases.Slack.Load()[peer] }

// LeaseEvent is an event for the lease session with Peer. For a ping, Conn is the connection to respond on.
type LeaseEvent struct {
	Peer  int
	Event lease.Event
	Conn  *Conn
}
