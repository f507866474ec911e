package disk

import (
	"maps"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
)

// RunCorruptionMarks is the loop that owns the marks and their file, so that a restart knows what is damaged.
func RunCorruptionMarks(node *bus.Node, storage *bus.Storage) {
	marks := maps.Clone(storage.Marks)
	for note := range storage.Corruption {
		known := marks[note.Shard].Copy == note.Mark.Copy && marks[note.Shard].Reason != ""
		switch {
		case note.Dropped:
			delete(marks, note.Shard)
		case !known:
			marks[note.Shard] = note.Mark
		}
		err := error(nil)
		if note.Dropped || !known {
			err = store.SaveMarks(storage.DB, node.Config.Data, marks)
		}
		for ; err != nil; err = store.SaveMarks(storage.DB, node.Config.Data, marks) {
			node.Log.Error("the damage of a shard cannot be noted; trying again", "shard", note.Shard, "error", err)
			time.Sleep(bus.DiskRetryInterval)
		}
		if note.Done != nil {
			note.Done <- len(marks)
		}
	}
}

// renew drops a shard's copy with its files and makes an empty one in its place, in order with what the disk's loop
// writes; the mark of the former copy goes with it. Nothing is filled in before this is done, so that no mark outlives
// its reason. With the last mark compactions begin again. Error: ErrStore.
func renew(node *bus.Node, storage *bus.Storage, db store.DB, s int) (store.DB, error) {
	node.Log.Warn("the data of a shard is damaged; it is dropped, and filled again from the other node", "shard", s)
	db, err := store.RenewFamily(db, s)
	if err != nil {
		return db, err
	}
	left := make(chan int, 1)
	storage.Corruption <- bus.CorruptionReport{Shard: s, Dropped: true, Done: left}
	if <-left > 0 {
		return db, nil
	}
	if storage.Lenient {
		select {
		case node.Restart <- "what could not be read is gone; the store is opened anew with all checks":
		default:
		}
	}
	return db, store.SetCompactions(db, true)
}
