package disk

import (
	"maps"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
)

// RunCorruptionMarks owns the marks of corrupt replicas and saves every change, so that they survive a restart.
func RunCorruptionMarks(node *bus.Node, storage *bus.Storage) {
	marks := maps.Clone(storage.Marks)

	for report := range storage.Corruption {
		previous := marks[report.Shard]
		isNew := previous.Copy != report.Mark.Copy || previous.Reason == ""
		if report.Dropped {
			delete(marks, report.Shard)
		} else if isNew {
			marks[report.Shard] = report.Mark
		}

		if report.Dropped || isNew {
			err := store.SaveMarks(storage.DB, node.Config.Data, marks)
			for err != nil {
				node.Log.Error("saving the corruption marks failed; retrying", "shard", report.Shard, "error", err)
				time.Sleep(bus.DiskRetryInterval)
				err = store.SaveMarks(storage.DB, node.Config.Data, marks)
			}
		}

		if report.Done != nil {
			report.Done <- len(marks)
		}
	}
}

// dropReplica replaces a corrupt replica's column family with an empty one, and removes its corruption mark. It runs in
// the WAL loop, so the snapshot that rebuilds the replica cannot be written until both steps are done. When the last
// mark is removed, compactions are enabled again.
func dropReplica(node *bus.Node, storage *bus.Storage, db store.DB, s int) (store.DB, error) {
	node.Log.Warn("the data of a shard is damaged; dropping it and rebuilding it from the other replica", "shard", s)

	db, err := store.RecreateFamily(db, s)
	if err != nil {
		return db, err
	}

	marksLeft := make(chan int, 1)
	storage.Corruption <- bus.CorruptionReport{Shard: s, Dropped: true, Done: marksLeft}
	if <-marksLeft > 0 {
		return db, nil
	}

	if storage.Lenient {
		select {
		case node.Restart <- "the unreadable files are gone; reopening the store with all checks":
		default:
		}
	}

	return db, store.SetCompactions(db, true)
}
