package disk

import (
	"cmp"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/wal"
	"tandem/shard/space"
)

// headerOnly is the number of blocks that a new segment needs if no batch is waiting for it.
const headerOnly = 1

// nextSegmentBytes returns the size of the segment that follows a full one. It depends on how fast that was filled.
func nextSegmentBytes(w *walLoop, filled, now int64) int64 {
	byRate := space.NextSegmentBytes(filled, filled, now-w.rotatedAt)

	return max(byRate, space.LeastSegmentBytes(now-w.userWroteAt))
}

// closedSegment describes the segment before the current one. closed is its last state.
func closedSegment(w *walLoop, closed wal.State, closedAt int64) bus.Segment {
	return bus.Segment{
		Number:   closed.Segment,
		Last:     closed.Sequence,
		Bytes:    closed.Bytes,
		ClosedAt: closedAt,
		Flushed:  wal.StateOf(w.log).Flushed,
	}
}

// reportFullSegment tells RunPruning about a segment that had no room for the next batch, and which size of spare file
// to prepare.
func reportFullSegment(w *walLoop, closed wal.State, spare, began int64) {
	segment := closedSegment(w, closed, host.Clock())
	segment.Spare = spare
	w.wiring.ClosedSegments <- segment
	w.rotatedAt = began
}

// mustEndEarly reports whether the current segment must end before it is full. advanceFlush must have seen the work.
func mustEndEarly(w *walLoop, work *walWork) bool {
	switch {
	case work.flushed:
		// If space is short, a new segment's header must record the flush, so that earlier segments can be pruned.
		return w.flush.freeing && !w.flush.due

	case work.tick:
		current := wal.StateOf(w.log)
		oversized := space.LogIsOversized(work.began-w.userWroteAt, current.Bytes+w.wiring.SurplusWAL.Load())
		return isSealed(w.sealing) || (oversized && space.EndsSegmentEarly(work.began-w.rotatedAt, current.Outdated))

	default:
		// A purge needs the current segment closed even if it has no batch yet: its file may be a reused one that still
		// contains old batches.
		return work.seal != nil
	}
}

// reportEarlyEnd tells RunPruning about a segment that has ended early, and advances what was waiting for that.
func reportEarlyEnd(w *walLoop, work *walWork, closed wal.State) {
	segment := closedSegment(w, closed, cmp.Or(w.flush.lastWrite, work.began))
	segment.Sealed = work.seal != nil
	w.wiring.ClosedSegments <- segment
	w.rotatedAt = work.began

	switch {
	case work.flushed:
		w.flush.freeing = false
	case work.seal != nil:
		w.sealing = seal{reply: work.seal, segment: closed.Segment, sequence: closed.Sequence}
		w.flush.due = true
	case work.tick && isSealed(w.sealing):
		w.sealing.reply <- w.sealing.segment
		w.sealing = seal{}
	}
}
