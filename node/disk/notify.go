package disk

import (
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/wal"
)

// storedPositions returns the log position that each shard has reached with a committed group of writes.
//
// A chunk of a snapshot has no LSN, but still gets a position, because the leader sends the next chunk only after this
// one is reported as stored (see shard.RepairWindow).
func storedPositions(group []store.Part) []bus.StoredPosition {
	inRocksDB := needsRocksDB(group)

	positions := make([]bus.StoredPosition, 0, len(group))
	for i := range group {
		part := &group[i]
		if part.Raft {
			continue
		}

		position := bus.StoredPosition{Shard: part.Shard, LSN: part.Last, Wiped: part.Wiped, InRocksDB: inRocksDB,
			Staged: part.Staged, Unstaged: part.Dropped, Suffix: part.Suffix}
		positions = append(positions, position)
	}

	return positions
}

// notifyReplicas sends each replica loop the positions of its shards. The positions are appended to those still waiting
// in the replica loop's channel, so the WAL loop never blocks on a replica loop.
func notifyReplicas(replicas *bus.Replicas, positions []bus.StoredPosition) {
	for _, loop := range replicas.Loops {
		pending, _ := bus.Poll(loop.Stored)
		for i := range positions {
			if replicas.ByShard[positions[i].Shard] == loop {
				pending = slices.Grow(pending, len(positions)-i)
				pending = append(pending, positions[i])
			}
		}
		if len(pending) > 0 {
			loop.Stored <- pending
		}
	}
}

const syncNoteInterval = time.Second

// RunSyncNotes writes a sync note once a second: a small file that records how far the WAL is synced. With it,
// store.VerifyWAL can detect a WAL that has lost its end. A failed write is ignored, because the next note replaces it.
func RunSyncNotes(node *bus.Node, synced <-chan wal.SyncNote) {
	slot := int64(0) // the file has two slots, used alternately so that a torn write leaves the previous note intact

	for range time.Tick(syncNoteInterval) {
		if note, isNew := bus.Poll(synced); isNew && wal.WriteSyncNote(node.Config.Data, note, slot) == nil {
			slot = 1 - slot
		}
	}
}
