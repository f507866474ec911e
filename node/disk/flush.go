package disk

import (
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard/space"
)

// flushState tracks how far RocksDB's table files are behind the WAL.
type flushState struct {
	bytes    int64 // bytes appended to the WAL since the last flush was requested
	payload  int64 // those bytes without their padding, which bounds the size of the flush
	inFlight bool
	due      bool // the next check starts a flush, however little was appended
	freeing  bool // the pruning loop waits for a flush, and for a new segment whose header records it

	firstWrite int64 // time of the first append that bytes counts, in ns on the node's clock
	lastWrite  int64 // time of the last append

	last  bus.Flush  // the last flush that RocksDB has finished
	saved chan error // receives the result of saveFlush
}

// saveFlush stores the end of a flush in the database. It has its own goroutine, so that no write waits for its syncs.
func saveFlush(log wal.Log, flush flushState) {
	flush.saved <- wal.SaveFlush(log, flush.last.Sequence)
}

// advanceFlush records a flush that has finished, or starts one that is due.
func advanceFlush(w *walLoop, work *walWork) {
	switch {
	case work.flushed:
		w.log = wal.AdoptSavedFlush(w.log, w.flush.last.Sequence)
		w.flush.inFlight = false
		w.sealing.flushed = w.flush.last.Sequence >= w.sealing.sequence

	case work.flushWanted:
		if free, _ := store.DiskSpace(w.wiring.DB); !w.flush.freeing && flushFits(w.flush, free) {
			w.flush.freeing = true
			w.flush.due = true
			w.flush = flushIfDue(w.wiring, w.flush, w.synced.Sequence, work.began)
		}

	case work.tick:
		w.flush = flushIfDue(w.wiring, w.flush, w.synced.Sequence, work.began)
	}
}

// flushIfDue asks the RocksDB loop to flush all batches up to sequence, if a flush is due and none is in flight.
func flushIfDue(wiring *WALWiring, flush flushState, sequence uint64, now int64) flushState {
	stored := flush.last.StoredBytes
	due := flush.due || space.NeedsFlush(flush.bytes, stored, now-flush.lastWrite) ||
		space.FlushFreesLog(flush.bytes, stored, now-flush.firstWrite)
	if due && !flush.inFlight {
		flush.inFlight = true
		flush.due = false
		flush.bytes = 0
		flush.payload = 0
		wiring.RocksDB <- bus.RocksDBWork{Sequence: sequence, Flush: true}
	}

	return flush
}

// seal is the WAL loop's state while it makes all existing segments prunable for a purge. A segment can be pruned once
// it is closed and a later segment's header records that RocksDB has flushed all of it. The loop therefore takes three
// steps: it closes the current segment, has RocksDB flush, and starts yet another segment to record that flush.
type seal struct {
	reply    chan<- uint64 // receives the value of segment when the seal is complete; nil if no purge is waiting
	segment  uint64        // number of the last segment that the purge removes
	sequence uint64        // sequence number of that segment's last batch
	flushed  bool          // RocksDB has flushed all batches of that segment
}

// isSealed reports whether a purge waits only for the last step of its seal.
func isSealed(s seal) bool { return s.reply != nil && s.flushed }
