package bus

import (
	"time"
)

// Purges is where the loops that take part in a purge are reached.
type Purges struct {
	Requests chan PurgeRequest
	Status   chan PurgeStatus   // a cell, so that STATUS waits for no disk
	Retire   chan chan<- error  // to the pruning loop: reuse no segment until the WAL is sealed; one slot
	Seal     chan chan<- uint64 // to the disk loop: see SealWAL; one slot
}

// NewPurges makes the channels of a Purges.
func NewPurges() Purges {
	status := make(chan PurgeStatus, 1)
	status <- PurgeStatus{}

	return Purges{make(chan PurgeRequest), status, make(chan chan<- error), make(chan chan<- uint64)}
}

// PurgeRequest asks for a purge that starts after the first request with its id. The reply has one slot.
type PurgeRequest struct {
	ID    string
	Reply chan<- PurgeReport
}

// PurgeReport is the response to PURGE.
type PurgeReport struct {
	State      string   `json:"state"`
	Detail     string   `json:"detail,omitempty"`     // the current step, or why it failed
	NotCovered []string `json:"notCovered,omitempty"` // paths that may hold deleted users
}

// PurgeStatus is what STATUS shows of purges.
type PurgeStatus struct {
	PurgedUpTo time.Time `json:"purgedUpTo,omitzero"` // nothing that was deleted before is in a file
	Step       string    `json:"step,omitempty"`      // of the purge that is running
	Error      string    `json:"error,omitempty"`     // of the last one
}

// QueryPurgeStatus returns what STATUS shows of purges.
func QueryPurgeStatus(storage *Storage) PurgeStatus {
	status := <-storage.Purges.Status
	storage.Purges.Status <- status

	return status
}

// SealWAL ends the WAL's current segment and has all up to there flushed to table files. It returns the number of that
// segment. None up to it will be reused, nor kept for an absent backup. Error: the spare could not be removed.
func SealWAL(storage *Storage) (uint64, error) {
	retired := make(chan error, 1)
	storage.Purges.Retire <- retired
	err := <-retired

	sealed := make(chan uint64, 1)
	storage.Purges.Seal <- sealed

	return <-sealed, err
}
