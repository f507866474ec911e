package disk

import (
	"tandem/node/bus"
	"tandem/node/store"
)

// seal is the WAL loop's state while it makes all existing segments prunable for a purge. A segment can be pruned once
// it is closed and a later segment's header records that RocksDB has flushed all of it. The loop therefore takes three
// steps: it closes the current segment, has RocksDB flush, and starts yet another segment to record that flush.
type seal struct {
	reply    chan<- uint64 // receives the value of segment when the seal is complete; nil if no purge is waiting
	segment  uint64        // number of the last segment that the purge removes
	sequence uint64        // sequence number of that segment's last batch
	flushed  bool          // RocksDB has flushed all batches of that segment
}

// beginSeal is the first step of a seal: it tells RunPruning that a purge has closed a WAL segment. It returns the
// state that the WAL loop keeps until the seal is complete.
func beginSeal(storage *bus.Storage, closed, next store.LogState, reply chan<- uint64, now int64) seal {
	storage.ClosedSegments <- bus.Segment{
		Number:   closed.Segment,
		Last:     closed.Sequence,
		Bytes:    closed.Bytes,
		ClosedAt: now,
		Flushed:  next.Flushed,
		Sealed:   true,
	}

	return seal{reply: reply, segment: closed.Segment, sequence: closed.Sequence}
}
