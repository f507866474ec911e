package disk

import (
	"time"

	"tandem/node/bus"
	"tandem/node/store"
)

const syncNoteInterval = time.Second

// RunSyncNotes writes a sync note once a second: a small file that records how far the WAL is synced. With it,
// store.VerifyWAL can detect a WAL that has lost its end. A failed write is ignored, because the next note replaces it.
func RunSyncNotes(node *bus.Node, storage *bus.Storage) {
	ticker := time.NewTicker(syncNoteInterval)
	slot := int64(0) // the file has two slots, used alternately so that a torn write leaves the previous note intact

	for range ticker.C {
		select {
		case note := <-storage.Synced:
			if err := store.WriteSyncNote(node.Config.Data, note, slot); err == nil {
				slot = 1 - slot
			}
		default: // no batch was synced since the last note
		}
	}
}
