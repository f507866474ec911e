package links

import (
	"sync/atomic"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/lag"
	"tandem/wire/peer"
)

// Wiring connects the data and the control connection to one peer to the other loops.
type Wiring struct {
	*DialWiring
	Link     *bus.Link
	Stopping <-chan struct{}

	Connections chan<- bus.PeerConnection // to the view service
	Leases      chan<- bus.LeaseEvent

	Lag      bus.Latest[lag.Lag]
	Private  *atomic.Pointer[shard.Private]
	Ahead    *atomic.Int64
	CalledAt *atomic.Int64
}

// Wire selects a Wiring from the node's wiring.
func Wire(w *bus.Wiring, other int) *Wiring {
	return &Wiring{
		DialWiring:  WireDial(w),
		Link:        w.Links[other].Load(),
		Stopping:    w.Stopping,
		Connections: w.Views.Connections,
		Leases:      w.Leases.In,
		Lag:         bus.ReadOnly(w.Leases.Lag),
		Private:     w.Cluster.Private,
		Ahead:       w.Cluster.Ahead,
		CalledAt:    &w.CalledAt[other],
	}
}

// DialWiring is what the outcome of a dial can change.
type DialWiring struct {
	Book       peer.Book
	Membership *bus.Membership
	Rejected   chan<- bus.Rejection
}

// WireDial selects a DialWiring from the node's wiring.
func WireDial(w *bus.Wiring) *DialWiring {
	return &DialWiring{
		Book:       w.Book,
		Membership: &w.Membership,
		Rejected:   w.Rejected,
	}
}

// CatchUpWiring connects RunCatchUp for one peer to the other loops.
type CatchUpWiring struct {
	DB           store.DB
	Link         *bus.Link
	IndexLookups chan<- bus.IndexLookup
	WALHolds     chan<- bus.WALHold
	Pace         bus.Pace
}

// WireCatchUp selects a CatchUpWiring from the node's wiring.
func WireCatchUp(w *bus.Wiring, other int) *CatchUpWiring {
	return &CatchUpWiring{
		DB:           w.DB,
		Link:         w.Links[other].Load(),
		IndexLookups: w.IndexLookups,
		WALHolds:     w.WALHolds,
		Pace:         bus.ReadOnly(w.CPU),
	}
}
