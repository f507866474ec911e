package purge

import (
	"sync/atomic"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/wire/textapi"
)

// Wiring connects Run, and the purges that it starts, to the other loops.
type Wiring struct {
	DB store.DB

	Requests <-chan bus.PurgeRequest

	Sweeps chan<- bus.SweepRequest
	Retire chan<- chan<- error
	Seal   chan<- chan<- uint64

	Status *atomic.Pointer[textapi.PurgeStatus]
	Copies *atomic.Pointer[[]string]
}

// Wire selects a Wiring from the node's wiring.
func Wire(w *bus.Wiring) *Wiring {
	return &Wiring{
		DB:       w.DB,
		Requests: w.Purges.Requests,
		Sweeps:   w.Sweeps,
		Retire:   w.Purges.Retire,
		Seal:     w.Purges.Seal,
		Status:   w.Purges.Status,
		Copies:   w.Purges.Copies,
	}
}
