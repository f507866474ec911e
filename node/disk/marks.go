package disk

import (
	"maps"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
)

// RunCorruptionMarks owns the corruption marks, which record the replicas that are known to be corrupt. It saves every
// change to a file, so that the marks survive a restart.
func RunCorruptionMarks(node *bus.Node, db store.DB, atStart map[int]shard.Mark, reports <-chan bus.CorruptionReport) {
	marks := maps.Clone(atStart)

	for report := range reports {
		previous, wasMarked := marks[report.Shard]
		isNew := previous.Copy != report.Mark.Copy || previous.Reason == ""

		changed := false
		if report.Dropped {
			delete(marks, report.Shard)
			changed = wasMarked
		} else if isNew {
			marks[report.Shard] = report.Mark
			changed = true
		}

		if changed {
			err := store.SaveMarks(db, node.Config.Data, marks)
			for err != nil {
				node.Log.Error("cannot save the list of corrupt shards; retrying", "shard", report.Shard, "error", err)
				time.Sleep(bus.DiskRetryInterval)
				err = store.SaveMarks(db, node.Config.Data, marks)
			}
		}

		if report.Done != nil {
			report.Done <- bus.MarksSaved{WasMarked: wasMarked, Left: len(marks)}
		}
	}
}

// clearMark removes the corruption mark of a dropped replica, if it has one. Compactions are disabled while any replica
// is marked as corrupt, so removing the last mark enables them again.
func clearMark(node *bus.Node, wiring *WALWiring, s int) error {
	done := make(chan bus.MarksSaved, 1)
	wiring.Corruption <- bus.CorruptionReport{Shard: s, Dropped: true, Done: done}

	saved := <-done
	if !saved.WasMarked {
		return nil
	}

	node.Log.Warn("the data of a shard is damaged; dropping it and rebuilding it from the other replica", "shard", s)
	if saved.Left > 0 {
		return nil
	}

	if wiring.Lenient {
		bus.Offer(wiring.Restart, "the unreadable files are gone; reopening the store with RocksDB's integrity checks "+
			"enabled again")
	}

	return store.SetCompactions(wiring.DB, true)
}
