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
	pruneEvery = time.Second
	spareFor   = 10 * time.Second // a pruned segment waits so long after the last one was begun, to be written over
)

// RunPruning is the loop that removes segments of the WAL that nobody can need (shard.PruneLog), the oldest
// first. One of them is left to be written over while segments are begun often. segments are those that were there at
// the start.
//
// A reused file keeps old batches until they are overwritten. So a purge first retires all segments and the spare, and
// then each segment that is closed, up to the one that it seals. All later ones have only ever held later batches.
func RunPruning(node *bus.Node, storage *bus.Storage, segments []bus.Segment, states <-chan views.State) {
	held, inSync := bus.ShardsOf(node.Layout, node.Self), false
	flushed, begun, ticks := uint64(0), int64(0), time.NewTicker(pruneEvery)
	retiring := false
	holds := make([]shard.LogHold, node.Layout.Nodes)

	for {
		var purge chan<- error // waits until the spare is replaced
		var dropErr error

		select {
		case purge = <-storage.Purges.Retire:
			retiring = true
			for i := range segments {
				segments[i].Retired = true
			}

			dropErr = store.DropSpare(node.Config.Data)
			begun = proc.Clock()

		case state := <-states:
			inSync = true
			for _, s := range held {
				inSync = inSync && state.Views[s].InSync
			}
			continue

		case h := <-storage.WALHolds:
			free, size := store.DiskRoom(storage.DB)
			holds[h.Peer] = shard.GrantHold(h.Hold, free, size)
			continue

		case note := <-storage.ClosedSegments:
			flushed, begun = note.Flushed, note.ClosedAt
			note.Retired = retiring
			retiring = retiring && !note.Sealed
			if note.Bytes > 0 { // else this process had begun none before: those that were there are known
				segments = append(segments, note)
			}
			segments = Prune(node, segments, flushed, inSync, true, holds...)

		case <-ticks.C:
			segments = Prune(node, segments, flushed, inSync, proc.Clock()-begun < int64(spareFor), holds...)
			continue
		}

		if path, lacks := store.LacksSpare(node.Config.Data); lacks {
			err := store.KeepSpare(node.Config.Data, store.FillFile(path, store.SegmentBytes))
			if err != nil { // the disk loop then creates it, or reports why it cannot
				node.Log.Warn("no segment of the WAL can be made beforehand", "error", err)
			}
		}

		if purge != nil {
			purge <- dropErr
		}
	}
}

// Prune removes segments, and returns those that are left. Repairs may hold segments, but not against a purge.
func Prune(node *bus.Node, segments []bus.Segment, flushed uint64, inSync, spare bool,
	holds ...shard.LogHold) []bus.Segment {
	list := make([]shard.LogSegment, len(segments))
	retired := 0 // they are the oldest ones
	for i, s := range segments {
		list[i] = shard.LogSegment{Last: s.Last, Bytes: s.Bytes, Closed: s.ClosedAt}
		if s.Retired {
			retired++
		}
	}

	var err error
	if !spare {
		err = store.DropSpare(node.Config.Data)
	}
	n := shard.PruneLog(list, flushed, proc.Clock(), inSync, int64(node.Config.WalKeepMB)<<20)
	n = min(n, shard.Unheld(list, holds, proc.Clock()))
	n = max(n, shard.PruneLog(list[:retired], flushed, proc.Clock(), inSync, 0))

	for ; n > 0 && err == nil; n-- { // what cannot be removed is tried again
		reuse := spare && n == 1 && !segments[0].Retired
		if err = store.PruneSegment(store.SegmentPath(node.Config.Data, segments[0].Number), reuse); err == nil {
			segments = segments[1:]
		}
	}
	if err != nil {
		node.Log.Warn("old segments of the WAL cannot be removed", "error", err)
	}
	return segments
}
