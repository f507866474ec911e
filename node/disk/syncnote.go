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

// noteEvery is how often it is noted how far the log is synced.
const noteEvery = time.Second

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

	boot := store.ThisBoot()
	known := shard.LogKnown{Synced: note.Head, SameBoot: note.Boot == boot && boot != 0, Broken: found.Damage != ""}
	return shard.JudgeLog(store.LogPieces(found.Pieces), shards, known), nil
}

// RunSyncNotes is the loop that notes once a second how far the log has been synced, so that a log that has lost its
// end is known for what it is. A note that cannot be written is no harm by itself, and comes again.
func RunSyncNotes(node *bus.Node, storage *bus.Storage) {
	ticks := time.NewTicker(noteEvery)
	turn := int64(0)
	for range ticks.C {
		select {
		case note := <-storage.Synced:
			if store.WriteSyncNote(node.Config.Data, note, turn) == nil {
				turn = 1 - turn
			}
		default: // nothing was written since
		}
	}
}
