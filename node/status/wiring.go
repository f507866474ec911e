package status

import (
	"sync/atomic"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
)

// ReadinessWiring connects RunReadiness to the other loops.
type ReadinessWiring struct {
	// The loops that it queries.
	Views      chan<- chan<- bus.ViewsReport
	Rejections chan<- chan<- bus.Rejections
	DiskStats  chan<- chan<- bus.DiskStats

	Events        chan<- []bus.WatchEvent
	FailingChecks *atomic.Pointer[string]
}

// WireReadiness selects a ReadinessWiring from the node's wiring.
func WireReadiness(w *bus.Wiring) *ReadinessWiring {
	return &ReadinessWiring{
		Views:         w.Views.Inspect,
		Rejections:    w.Rejections,
		DiskStats:     w.DiskStats,
		Events:        w.Events.Published,
		FailingChecks: w.FailingChecks,
	}
}

// MeasuringWiring connects RunMeasuring to the other loops.
type MeasuringWiring struct {
	DB       store.DB
	Marks    map[int]shard.Mark // the replicas that were known to be corrupt at start-up
	Measure  <-chan int
	Priority chan<- int
	Measured *atomic.Pointer[map[uint32]shard.KnownCopy]
}

// WireMeasuring selects a MeasuringWiring from the node's wiring.
func WireMeasuring(w *bus.Wiring) *MeasuringWiring {
	return &MeasuringWiring{
		DB:       w.DB,
		Marks:    w.Marks,
		Measure:  w.Measure,
		Priority: w.Priority,
		Measured: w.Measured,
	}
}
