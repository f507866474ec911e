package disk

import (
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/space"
)

// spaceCheckInterval is for how long the WAL loop trusts a check that has found enough space.
const spaceCheckInterval = int64(5 * time.Millisecond)

// hasSpace reports whether the WAL loop may write without calling awaitSpace. If space is running out, it also asks for
// an early flush.
func hasSpace(w *walLoop, now int64) bool {
	if w.full {
		return false
	}
	if now-w.spaceCheckedAt <= spaceCheckInterval {
		return true
	}
	if store.CheckSpace(w.node.Config.Data, store.Reserve) != nil {
		return false
	}
	w.spaceCheckedAt = now

	free, size := store.DiskSpace(w.wiring.DB)
	w.flush.due = w.flush.due || space.FlushEarly(w.flush.bytes, free, size)

	return true
}

// awaitSpace waits until the disk has enough free space, and returns true. Until then, the replicas reject writes. It
// returns false instead if the WAL loop must first run a flush, so that segments can be pruned.
func awaitSpace(w *walLoop) bool {
	for {
		err := store.CheckSpace(w.node.Config.Data, store.Reserve)
		if err == nil {
			break
		}

		if !w.full {
			w.full = true
			w.node.Log.Error("writes are waiting for free disk space", "error", err)
		}
		publishDiskError(w.replicas, w.wiring, err.Error())

		free, _ := store.DiskSpace(w.wiring.DB)
		flushWanted := w.flush.freeing || len(w.wiring.FlushWanted) > 0
		if flushWanted && flushFits(w.flush, free) {
			return false
		}
		time.Sleep(bus.DiskRetryInterval)
	}

	if w.full {
		w.full = false
		w.node.Log.Info("disk space is available again; resuming writes")
		publishDiskError(w.replicas, w.wiring, "")
	}

	return true
}

// flushFits reports whether the disk has space for a flush and the segment that records it. They may use the reserve.
func flushFits(flush flushState, free uint64) bool {
	const manifest = 512 << 10

	return free >= uint64(flush.payload)+space.MaxSegmentBytes+manifest
}
