package disk

import (
	"errors"
	"io/fs"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
)

const syncNoteInterval = time.Second

// RunSyncNotes writes a sync note once a second: a small file that records how far the WAL is synced. With it,
// VerifyWAL can detect a WAL that has lost its end. A failed write is ignored, because the next note replaces it.
func RunSyncNotes(node *bus.Node, storage *bus.Storage) {
	ticker := time.NewTicker(syncNoteInterval)
	slot := int64(0) // alternates, so that a torn write leaves the previous note intact

	for range ticker.C {
		select {
		case note := <-storage.Synced:
			if err := store.WriteSyncNote(node.Config.Data, note, slot); err == nil {
				slot = 1 - slot
			}
		default: // no new batch
		}
	}
}

// VerifyWAL compares the WAL that was recovered from a data directory with the sync note. It reports how the WAL ends,
// and which of the given shards have lost writes.
func VerifyWAL(dir string, found wal.Recovery, shards []int) (shard.LogVerdict, error) {
	note, err := store.ReadSyncNote(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return shard.LogVerdict{}, err
	}
	if note.Sequence <= found.Note.Flushed { // the WAL may have been pruned up to there
		note.Head = shard.BatchHead{}
	}

	boot := store.BootID()
	known := shard.LogKnown{Synced: note.Head, SameBoot: note.Boot == boot && boot != 0, Broken: found.Damage != ""}

	return shard.JudgeLog(store.LogPieces(found.Pieces), shards, known), nil
}
