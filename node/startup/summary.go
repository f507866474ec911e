package startup

import (
	"math"

	"tandem/node/bus"
	"tandem/node/disk"
	"tandem/node/store"
	"tandem/shard"
)

// walSummary is what the loops need to know about the WAL's entries.
type walSummary struct {
	wiring      *bus.Wiring
	recent      [][]shard.Entry     // by shard: entries in the request-id window, oldest first
	firstRecent uint64              // sequence number of the first batch with such an entry, or math.MaxUint64
	points      [][]disk.IndexPoint // by shard: where its entries are in the WAL
	unreadable  []error             // one for each batch that could not be decoded
}

func newWALSummary(wiring *bus.Wiring) walSummary {
	shards := wiring.Layout.Shards

	return walSummary{wiring: wiring, recent: make([][]shard.Entry, shards), firstRecent: math.MaxUint64,
		points: make([][]disk.IndexPoint, shards)}
}

// summarizeBatch adds one batch to the summary.
func summarizeBatch(summary walSummary, batch []byte) walSummary {
	parts, err := store.ReadBatch(batch, nil)
	if err != nil { // not fatal: corruption is detected elsewhere, and a repair can use a snapshot instead
		summary.unreadable = append(summary.unreadable, err)
	}

	for _, p := range parts {
		if p.Shard >= len(summary.recent) || len(p.Entries) == 0 {
			continue
		}

		if mayBeRetried(summary.wiring, p.Stamp) {
			summary.recent[p.Shard] = append(summary.recent[p.Shard], p.Entries...)
			summary.firstRecent = min(summary.firstRecent, p.Sequence)
		}

		last := []bus.StoredPosition{{Shard: p.Shard, LSN: p.Entries[len(p.Entries)-1].LSN}}
		summary.points = disk.AddIndexPoints(summary.points, bus.IndexUpdate{Sequence: p.Sequence, Positions: last})
	}
	return summary
}
