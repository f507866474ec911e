package disk

import (
	"fmt"
	"maps"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire/proc"
)

// hasSpace reports whether the WAL loop may write without calling awaitSpace. If space is running out, it also asks for
// an early flush.
func hasSpace(node *bus.Node, storage *bus.Storage, w *walLoop, now int64) bool {
	if w.full || now-w.spaceCheckedAt <= spaceCheckInterval {
		return !w.full
	}
	if store.CheckSpace(node.Config.Data, store.Reserve) != nil {
		return false
	}
	w.spaceCheckedAt = now

	free, size := store.DiskSpace(storage.DB)
	w.flush.due = w.flush.due || shard.FlushEarly(w.flush.bytes, free, size)

	return true
}

// awaitSpace waits until the disk has enough free space, and returns true. Until then, the replicas reject writes. It
// returns false instead if the WAL loop must first run a flush, so that segments can be pruned.
func awaitSpace(node *bus.Node, replicas *bus.Replicas, storage *bus.Storage, w *walLoop) bool {
	for {
		err := store.CheckSpace(node.Config.Data, store.Reserve)
		if err == nil {
			break
		}

		if !w.full {
			w.full = true
			node.Log.Error("writes are waiting for free disk space", "error", err)
		}
		publishDiskError(replicas, storage, err.Error())

		free, _ := store.DiskSpace(storage.DB)
		if (w.flush.freeing || len(storage.FlushWanted) > 0) && flushFits(w.flush, free) {
			return false
		}
		time.Sleep(bus.DiskRetryInterval)
	}

	if w.full {
		w.full = false
		node.Log.Info("disk space is available again; resuming writes")
		publishDiskError(replicas, storage, "")
	}

	return true
}

// flushFits reports whether the disk has space for a flush and the segment that records it. They may use the reserve.
func flushFits(flush flushState, free uint64) bool {
	const manifest = 512 << 10

	return free >= uint64(flush.payload)+shard.MaxSegmentBytes+manifest
}

// restartAfterFailure runs in place of the WAL loop after a failed write. Nothing more may be appended to the WAL,
// because an unknown portion of the failed write may be on disk. Neither it nor any later write was acknowledged, and
// reads continue. Once the disk accepts writes again, the process re-executes itself, which waits for the threads that
// are still writing, and replays the WAL. synced identifies the last batch that was committed.
func restartAfterFailure(node *bus.Node, replicas *bus.Replicas, storage *bus.Storage, synced store.SyncNote,
	cause error) {
	node.Log.Error("a write failed; serving only reads until the disk accepts writes again, then restarting",
		"error", cause)

	for s, mark := range store.Suspects(storage.DB, node.Member, cause) {
		node.Log.Error("the data of a shard is damaged; it will be rebuilt from an intact replica after the restart",
			"shard", s)

		saved := make(chan bus.MarksSaved, 1)
		storage.Corruption <- bus.CorruptionReport{Shard: s, Mark: mark, Done: saved}
		<-saved
	}

	for err := cause; err != nil; {
		publishDiskError(replicas, storage, fmt.Sprintf("%v: %v", store.ErrFull, cause))
		time.Sleep(bus.DiskRetryInterval)

		err = store.CheckSpace(node.Config.Data, store.Reserve)
		if err == nil {
			err = store.ProbeDisk(node.Config.Data)
		}
	}

	// The failed write may have left garbage after the last synced batch. Recovery tolerates such garbage only after a
	// reboot, so clear the boot id to make the restart look like one.
	synced.Boot = 0
	for slot := range int64(2) {
		if err := store.WriteSyncNote(node.Config.Data, synced, slot); err != nil {
			node.Log.Warn("cannot record how far the WAL is synced", "error", err)
		}
	}

	node.Log.Info("the disk accepts writes again; restarting")
	proc.StopIf(node.Output, proc.StartAnew(node.Output))
}

// publishDiskError tells RunHealth and all replica loops why the disk rejects writes. An empty reason means that the
// disk accepts writes again. RunHealth suspends the node's leases for as long as writes are rejected.
func publishDiskError(replicas *bus.Replicas, storage *bus.Storage, reason string) {
	storage.DiskHealth <- bus.DiskReport{FullChanged: true, Full: reason}

	for _, loop := range replicas.Loops {
		bus.Replace(loop.DiskError, reason)
	}
}

// RunCorruptionMarks owns the corruption marks, which record the replicas that are known to be corrupt. It saves every
// change to a file, so that the marks survive a restart.
func RunCorruptionMarks(node *bus.Node, storage *bus.Storage) {
	marks := maps.Clone(storage.Marks)

	for report := range storage.Corruption {
		previous, wasMarked := marks[report.Shard]
		isNew := previous.Copy != report.Mark.Copy || previous.Reason == ""
		if report.Dropped {
			delete(marks, report.Shard)
		} else if isNew {
			marks[report.Shard] = report.Mark
		}

		if report.Dropped && wasMarked || !report.Dropped && isNew {
			err := store.SaveMarks(storage.DB, node.Config.Data, marks)
			for err != nil {
				node.Log.Error("cannot save the list of corrupt shards; retrying", "shard", report.Shard, "error", err)
				time.Sleep(bus.DiskRetryInterval)
				err = store.SaveMarks(storage.DB, node.Config.Data, marks)
			}
		}

		if report.Done != nil {
			report.Done <- bus.MarksSaved{WasMarked: wasMarked, Left: len(marks)}
		}
	}
}

// clearMark removes the corruption mark of a dropped replica, if it has one. Compactions are disabled while any replica
// is marked as corrupt, so removing the last mark enables them again.
func clearMark(node *bus.Node, storage *bus.Storage, s int) error {
	done := make(chan bus.MarksSaved, 1)
	storage.Corruption <- bus.CorruptionReport{Shard: s, Dropped: true, Done: done}

	saved := <-done
	if !saved.WasMarked {
		return nil
	}

	node.Log.Warn("the data of a shard is damaged; dropping it and rebuilding it from the other replica", "shard", s)
	if saved.Left > 0 {
		return nil
	}

	if storage.Lenient {
		bus.Offer(node.Restart, "the unreadable files are gone; reopening the store with RocksDB's integrity checks "+
			"enabled again")
	}

	return store.SetCompactions(storage.DB, true)
}
