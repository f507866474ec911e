package disk

import (
	"tandem/node/bus"
	"tandem/node/store"
)

// seal is the WAL loop's part of a purge. A segment can be pruned once it is closed and the header of a later one
// records that RocksDB has flushed all of it. So the loop closes the current segment, requests a flush, and then starts
// another segment.
type seal struct {
	reply    chan<- uint64 // receives segment after those steps; nil if no purge is waiting
	segment  uint64        // the last segment that the purge removes
	sequence uint64        // sequence number of that segment's last batch
	flushed  bool          // RocksDB has flushed that batch
}

// beginSeal tells RunPruning that a segment was closed for a purge, and returns the pending seal.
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
