package disk

import (
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
)

// seal is the disk loop's part of a purge. A segment can be pruned once it is closed and the header of a later one
// says that the table files have all of it. So the loop closes the current segment, has the tables flushed, and then
// begins another segment.
type seal struct {
	reply    chan<- uint64 // told the segment at the end; nil while no purge waits
	segment  uint64        // the last one that the purge removes
	sequence uint64        // of its last batch
	flushed  bool          // the table files have that batch
}

// beginSeal closes the current segment, even an unused one: it may be a reused file with old batches behind its end.
// Error: of the file system.
func beginSeal(storage *bus.Storage, l store.Log, state flush, reply chan<- uint64, now int64) (store.Log, flush, error) {
	before := store.StateOf(l)

	l, err := store.NextSegment(l, 1)
	if err != nil {
		return l, state, err
	}

	storage.ClosedSegments <- bus.Segment{Number: before.Segment, Last: before.Sequence, Bytes: before.Bytes, ClosedAt: now,
		Flushed: store.StateOf(l).Flushed, Sealed: true}

	state.Seal = seal{reply: reply, segment: before.Segment, sequence: before.Sequence}
	state.Bytes = max(state.Bytes, shard.FlushBytes) // makes a flush due

	return l, state, nil
}

// finishSeal begins the segment whose header frees the sealed ones, once these are flushed. Error: of the file system.
func finishSeal(storage *bus.Storage, l store.Log, s seal, now int64) (store.Log, seal, error) {
	if s.reply == nil || !s.flushed {
		return l, s, nil
	}

	before := store.StateOf(l)

	l, err := store.NextSegment(l, 1)
	if err != nil {
		return l, s, err
	}

	bus.NotifySegmentClosed(storage, before, store.StateOf(l), now)
	s.reply <- s.segment

	return l, seal{}, nil
}
