package disk

import (
	"sort"

	"tandem/node/bus"
)

// Minimum distances between two index points of a shard. A point is kept if it is at least IndexStep LSNs or
// indexStepBatches batches after the previous point. The distance in batches matters for rarely written shards, where
// most of the WAL between two entries belongs to other shards.
const (
	IndexStep        = 32 // LSNs of the shard
	indexStepBatches = 64 // WAL batches
)

// maxIndexPoints limits the number of index points per shard. At the limit, the older half is dropped.
const maxIndexPoints = 1 << 14

// IndexPoint records that all of a shard's entries with an LSN above lsn are in WAL batches with a sequence number
// above sequence.
type IndexPoint struct{ lsn, sequence uint64 }

// RunWALIndex owns the sparse index, which gives the approximate place of each shard's entries in the WAL. Without it,
// searching the WAL would cost more than the catch-up itself. points is the index built at start-up: for each shard,
// its points in LSN order.
func RunWALIndex(updates <-chan bus.IndexUpdate, lookups <-chan bus.IndexLookup, points [][]IndexPoint) {
	for {
		select {
		case update := <-updates:
			points = AddIndexPoints(points, update)
		case lookup := <-lookups:
			lookup.Reply <- sequenceBefore(points[lookup.Shard], lookup.LSN)
		}
	}
}

// sequenceBefore returns the sequence number of a batch that precedes the batch containing the given LSN, or 0 if none
// is known.
func sequenceBefore(points []IndexPoint, lsn uint64) uint64 {
	i := sort.Search(len(points), func(i int) bool { return points[i].lsn >= lsn })
	if i == 0 {
		return 0
	}

	return points[i-1].sequence
}

// AddIndexPoints adds a batch to the index. A shard that is wiped, or whose LSN decreases, loses its points.
//
// It must be called for every batch with entries, so that a shard's last point always has the LSN of the shard's newest
// entry. The batches from there to the shard's next entry then have nothing of that shard. So when the next entry
// arrives, AddIndexPoints moves the last point to just before the new batch, and a search skips those batches.
func AddIndexPoints(points [][]IndexPoint, update bus.IndexUpdate) [][]IndexPoint {
	for _, position := range update.Positions {
		if position.Suffix.Number > 0 || position.Staged || position.Unstaged { // not in the replica's own log
			continue
		}

		list := points[position.Shard]
		if len(list) == 0 || position.Wiped || position.LSN < list[len(list)-1].lsn {
			list = []IndexPoint{{}}
		}

		// The last point only stays if it is far enough from the one before it.
		last := len(list) - 1
		list[last].sequence = update.Sequence - 1

		tooClose := last > 0 && list[last].lsn < list[last-1].lsn+IndexStep &&
			list[last].sequence < list[last-1].sequence+indexStepBatches
		switch {
		case tooClose:
			list = list[:last]
		case last >= maxIndexPoints:
			list = append([]IndexPoint(nil), list[last/2:]...)
		}

		points[position.Shard] = append(list, IndexPoint{lsn: position.LSN, sequence: update.Sequence})
	}

	return points
}
