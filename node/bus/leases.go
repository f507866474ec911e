package bus

import (
	"sync/atomic"
	"time"

	"tandem/shard"
	"tandem/shard/diskhealth"
	"tandem/shard/lag"
	"tandem/shard/lease"
)

const leaseQueue = 512

// LeaseLoop holds the channels of the loop that runs all lease sessions. A session exchanges leases with one neighbour.
type LeaseLoop struct {
	In       chan LeaseEvent                   // pings and pongs (dropped when full), and reports of broken connections
	Notices  chan []lease.Event                // reports from replicas, for example that a backup has caught up
	Disk     chan diskhealth.State             // one slot, newest wins: state of disk writes
	Reads    chan diskhealth.State             // one slot, newest wins: state of file reads
	Commands chan lease.EventKind              // lease.OneDiskAllowed, or the steps of a shutdown
	Inspect  chan chan<- map[int]lease.Session // queries the sessions, by peer, without their slices
	// Probed gets one value for each completed disk probe (see Storage.Probes), in the order of the requests.
	Probed chan struct{}

	Lag   *atomic.Pointer[lag.Lag]  // the result of lease.LagOf, which the loop publishes for all other waits (rule R30)
	Syncs *atomic.Pointer[lag.Peak] // the longest recent sync of this node's disk, which disk.RunHealth publishes
}

// NewLeaseLoop creates the channels of the lease loop.
func NewLeaseLoop() *LeaseLoop {
	return &LeaseLoop{
		In:       make(chan LeaseEvent, leaseQueue),
		Notices:  make(chan []lease.Event, leaseQueue),
		Disk:     make(chan diskhealth.State, 1),
		Reads:    make(chan diskhealth.State, 1),
		Commands: make(chan lease.EventKind, 4),
		Inspect:  make(chan chan<- map[int]lease.Session),
		Probed:   make(chan struct{}, shard.MaxNodes),
		Lag:      published(&lag.Lag{}),
		Syncs:    published(&lag.Peak{}),
	}
}

// LeaseEvent is an event for the lease session with Peer. For a ping, Conn is the connection to respond on.
type LeaseEvent struct {
	Peer  int
	Event lease.Event
	Conn  *Conn
}

// Allow returns how much longer than on a quiet machine a wait may last, if it spans the given numbers of messages and
// disk syncs.
func Allow(present Latest[lag.Lag], messages, syncs int64) time.Duration {
	return time.Duration(lag.Allow(*present.Load(), messages, syncs))
}
