package bus

import (
	"sync/atomic"

	"tandem/wire/textapi"
)

// Purges holds the channels of the loops that take part in a purge, which erases deleted users from the node's files.
// Each reply channel that is sent on them must have a buffer of one.
type Purges struct {
	Requests chan PurgeRequest
	Status   *atomic.Pointer[textapi.PurgeStatus] // published by the purge loop, so STATUS never waits for the disk
	// Retire tells the pruning loop not to reuse the file of any existing WAL segment; see SealWAL.
	Retire chan chan<- error
	Seal   chan chan<- uint64 // tells the WAL loop to close its current segment; see SealWAL
	// Copies has the paths of the dropped copies whose time a requested purge has ended, for the pruning loop.
	Copies *atomic.Pointer[[]string]
}

// NewPurges creates the channels for purges.
func NewPurges() Purges {
	return Purges{
		Requests: make(chan PurgeRequest),
		Status:   published(&textapi.PurgeStatus{}),
		Retire:   make(chan chan<- error),
		Seal:     make(chan chan<- uint64),
		Copies:   published(new([]string)),
	}
}

// PurgeRequest asks for a purge. Requests with the same ID share one purge, which starts after the first of them
// arrives. Reply must have a buffer of one.
type PurgeRequest struct {
	ID    string
	Reply chan<- PurgeReport
}

// PurgeReport is the response to PURGE.
type PurgeReport struct {
	State      string   `json:"state"`
	Detail     string   `json:"detail,omitempty"`     // the current step, or why it failed or has kept copies
	NotCovered []string `json:"notCovered,omitempty"` // data that purges skip, and that may contain deleted users
}

// SweepRequest asks for the stale reservations of a shard to be deleted now. Done needs a buffer of one.
type SweepRequest struct {
	Shard int
	Done  chan<- error
}

// QueryPurgeStatus returns the current purge status.
func QueryPurgeStatus(storage *Storage) textapi.PurgeStatus {
	return *storage.Purges.Status.Load()
}

// SealWAL closes the current WAL segment, waits until RocksDB has flushed all of it, and returns the segment's number.
// That segment and all earlier ones will then be deleted: their files are not reused, and they are not kept to catch up
// a backup that is down. An error means that the spare segment (an old file kept for reuse) could not be removed.
func SealWAL(retire chan<- chan<- error, seal chan<- chan<- uint64) (uint64, error) {
	err := Query(retire)

	return Query(seal), err
}
