package disk

import (
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire/proc"
)

const (
	pruneInterval = time.Second
	// keepSpareFor is how long the file of a pruned segment is kept for reuse, in ns, counted from the start of the
	// newest segment.
	keepSpareFor = int64(10 * time.Second)
)

// RunPruning removes the WAL segments that are no longer needed (shard.PruneLog), oldest first. While new segments are
// started often, it keeps the file of one pruned segment, called the spare, for reuse as the next segment. The
// parameter segments lists the segments found at start-up.
//
// A reused file keeps its old batches until they are overwritten, but a purge must erase deleted users from disk. A
// purge therefore deletes the spare, and marks every segment up to the last one that it removes (see the type seal) as
// retired. The file of a retired segment is never reused, so no later segment's file contains a batch from before the
// purge.
func RunPruning(node *bus.Node, storage *bus.Storage, segments []bus.Segment, states <-chan views.State) {
	var (
		inSync       bool   // all of this node's shards are in sync
		flushed      uint64 // sequence number up to which RocksDB has flushed all batches
		lastRotation int64  // when the last segment was started, in ns on the node's clock
		retiring     bool   // a purge has begun, and the last segment that it removes is not closed yet
	)
	holds := make([]shard.LogHold, shard.MaxNodes)
	ticker := time.NewTicker(pruneInterval)

	for {
		var purge chan<- error // set if a purge is waiting for the spare file to be replaced with a zeroed one
		var dropErr error

		select {
		case purge = <-storage.Purges.Retire:
			retiring = true
			for i := range segments {
				segments[i].Retired = true
			}

			dropErr = store.DropSpare(node.Config.Data)
			lastRotation = proc.Clock()

		case state := <-states:
			inSync = true
			for _, v := range state.Views {
				inSync = inSync && (v.InSync || !shard.HasRole(v, node.Self))
			}
			continue

		case request := <-storage.WALHolds:
			free, size := store.DiskSpace(storage.DB)
			holds[request.Peer] = shard.GrantHold(request.Hold, free, size)
			continue

		case closed := <-storage.ClosedSegments:
			flushed = closed.Flushed
			lastRotation = closed.ClosedAt
			closed.Retired = retiring
			retiring = retiring && !closed.Sealed

			// A size of 0 means that an earlier process wrote the segment, so it is already in the list.
			if closed.Bytes > 0 {
				segments = append(segments, closed)
			}
			segments = Prune(node, segments, flushed, inSync, true, holds...)

		case <-ticker.C:
			keepSpare := proc.Clock()-lastRotation < keepSpareFor
			segments = Prune(node, segments, flushed, inSync, keepSpare, holds...)
			continue
		}

		if path, missing := store.NeedsSpare(node.Config.Data); missing {
			err := store.KeepSpare(node.Config.Data, store.CreateZeroFile(path, store.SegmentBytes))
			if err != nil { // the WAL loop then creates the file itself, or reports why it cannot
				node.Log.Warn("preparing a spare WAL segment failed", "error", err)
			}
		}

		if purge != nil {
			purge <- dropErr
		}
	}
}

// Prune removes the segments that are no longer needed and returns the others, including any that it failed to remove.
// Each element of holds protects the segments that one peer needs in order to catch up. Segments that a purge must
// delete (Retired) are not protected.
func Prune(node *bus.Node, segments []bus.Segment, flushed uint64, inSync, keepSpare bool,
	holds ...shard.LogHold) []bus.Segment {
	list := make([]shard.LogSegment, len(segments))
	retired := 0 // number of segments that a purge must delete; they are always the oldest
	for i, s := range segments {
		list[i] = shard.LogSegment{Last: s.Last, Bytes: s.Bytes, Closed: s.ClosedAt}
		if s.Retired {
			retired++
		}
	}

	var err error
	if !keepSpare {
		err = store.DropSpare(node.Config.Data)
	}

	n := shard.PruneLog(list, flushed, proc.Clock(), inSync, int64(node.Config.WalKeepMB)<<20)
	n = min(n, shard.Unheld(list, holds, proc.Clock()))
	n = max(n, shard.PruneLog(list[:retired], flushed, proc.Clock(), inSync, 0))

	for ; n > 0 && err == nil; n-- {
		reuse := keepSpare && n == 1 && !segments[0].Retired
		err = store.PruneSegment(store.SegmentPath(node.Config.Data, segments[0].Number), reuse)
		if err == nil {
			segments = segments[1:]
		}
	}
	if err != nil {
		node.Log.Warn("removing old WAL segments failed", "error", err)
	}

	return segments
}
