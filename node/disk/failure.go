package disk

import (
	"fmt"
	"time"

	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/wal"
)

// restartAfterFailure runs in place of the WAL loop after a failed write. Nothing more may be appended to the WAL,
// because an unknown portion of the failed write may be on disk. Neither it nor any later write was acknowledged, and
// reads continue. Once the disk accepts writes again, the process re-executes itself, which waits for the threads that
// are still writing, and replays the WAL. synced identifies the last batch that was committed.
func restartAfterFailure(node *bus.Node, replicas *bus.Replicas, wiring *WALWiring, synced wal.SyncNote,
	cause error) {
	node.Log.Error("a write failed; serving only reads until the disk accepts writes again, then restarting",
		"error", cause)

	for s, mark := range store.Suspects(wiring.DB, node.Member, cause) {
		node.Log.Error("the data of a shard is damaged; it will be rebuilt from an intact replica after the restart",
			"shard", s)

		saved := make(chan bus.MarksSaved, 1)
		wiring.Corruption <- bus.CorruptionReport{Shard: s, Mark: mark, Done: saved}
		<-saved
	}

	// Reject writes until the disk has room and passes a probe.
	for {
		publishDiskError(replicas, wiring, fmt.Sprintf("%v: %v", store.ErrFull, cause))
		time.Sleep(bus.DiskRetryInterval)

		hasRoom := store.CheckSpace(node.Config.Data, store.Reserve) == nil
		if hasRoom && store.ProbeDisk(node.Config.Data) == nil {
			break
		}
	}

	// The failed write may have left garbage after the last synced batch. Recovery tolerates such garbage only after a
	// reboot, so clear the boot id to make the restart look like one.
	synced.Boot = 0
	const slots = 2 // of the file; neither may keep the old boot id
	for slot := range int64(slots) {
		if err := wal.WriteSyncNote(node.Config.Data, synced, slot); err != nil {
			node.Log.Warn("cannot record how far the WAL is synced", "error", err)
		}
	}

	node.Log.Info("the disk accepts writes again; restarting")
	proc.StopIf(node.Output, proc.StartAnew(node.Output))
}

// publishDiskError tells RunHealth and all replica loops why the disk rejects writes. An empty reason means that the
// disk accepts writes again. RunHealth suspends the node's leases for as long as writes are rejected.
func publishDiskError(replicas *bus.Replicas, wiring *WALWiring, reason string) {
	wiring.DiskHealth <- bus.DiskReport{FullChanged: true, Full: reason}

	for _, loop := range replicas.Loops {
		bus.Replace(loop.DiskError, reason)
	}
}
