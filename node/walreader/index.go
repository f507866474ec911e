package walreader

import (
	"sort"

	"tandem/node/bus"
)

// A point of the index is kept if it lies so far from the one before it, by either measure. The second is for shards
// that are seldom written to: most of the log between two of their entries is of others.
const (
	IndexStep    = 32 // LSNs of the shard
	indexBatches = 64 // batches of the log
)

// indexMost is how many points of a shard are kept.
const indexMost = 1 << 14

// IndexPoint is a point of the sparse index: all entries of the shard with a greater LSN come after the sequence.
type IndexPoint struct{ lsn, sequence uint64 }

// RunIndex is the loop that knows where in the WAL the entries of each shard stand, roughly: searching the log from its
// beginning for every repair would cost more than the repair. points are by shard, in order, as they were found at the
// start.
func RunIndex(storage *bus.Storage, points [][]IndexPoint) {
	for {
		select {
		case note := <-storage.IndexUpdates:
			points = AddPoints(points, note)
		case ask := <-storage.IndexLookups:
			ask.Reply <- sequenceBefore(points[ask.Shard], ask.LSN)
		}
	}
}

// sequenceBefore returns a sequence after which an LSN comes, by the points of its shard; 0 if none is known.
func sequenceBefore(list []IndexPoint, lsn uint64) uint64 {
	if at := sort.Search(len(list), func(i int) bool { return list[i].lsn >= lsn }); at > 0 {
		return list[at-1].sequence
	}
	return 0
}

// AddPoints notes where some shards are. It must be told of every batch with their entries: the last point of a shard
// is always its newest entry, and moves up to the batch of the next one. A shard that begins anew at a lower LSN
// forgets its points.
func AddPoints(points [][]IndexPoint, note bus.IndexUpdate) [][]IndexPoint {
	for _, m := range note.Positions {
		list := points[m.Shard]
		if len(list) == 0 || m.Wiped || m.LSN < list[len(list)-1].lsn {
			list = []IndexPoint{{}}
		}
		last := len(list) - 1
		list[last].sequence = note.Sequence - 1
		switch {
		case last > 0 && list[last].lsn < list[last-1].lsn+IndexStep &&
			list[last].sequence < list[last-1].sequence+indexBatches:
			list = list[:last]
		case last >= indexMost: // the WAL does not reach back for ever
			list = append([]IndexPoint(nil), list[last/2:]...)
		}
		points[m.Shard] = append(list, IndexPoint{m.LSN, note.Sequence})
	}
	return points
}
