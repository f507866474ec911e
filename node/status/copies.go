package status

import (
	"cmp"
	"maps"
	"os"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

// measureAgainAfter is the least time between two attempts to measure a copy.
const measureAgainAfter = 10 * time.Second

// Copies returns what this node has of each shard, indexed by shard. It never waits for the disk: a corrupt or
// discarded copy is shard.CopyUnmeasured until RunMeasuring has read it.
func Copies(handles *bus.Replicas, storage *bus.Storage) []shard.KnownCopy {
	copies := make([]shard.KnownCopy, len(handles.ByShard))
	for s := range copies {
		copies[s] = shard.KnownCopy{Shard: s, Absent: true, Health: shard.CopyIntact}
	}

	for _, info := range bus.InspectReplicas(handles) {
		s := info.State.Shard
		c := replica.Describe(&info.State, info.Users)
		c.Shard = s
		if info.State.Damage.Reason != "" {
			bus.Offer(storage.Measure, s)
			readable, measured := (*storage.Measured.Load())[store.FamilyID(storage.DB, s)]
			c.At, c.Users = readable.At, readable.Users
			c.Health = cmp.Or(readable.Health, c.Health)
			if !measured {
				c.Health = shard.CopyUnmeasured
			}
		}
		copies[s] = c
	}

	return copies
}

// needsMeasuring reports whether to measure a copy or a store: either it has no result yet, or its last attempt failed
// long enough ago. failedAt is zero if that attempt succeeded.
func needsMeasuring(hasResult bool, failedAt time.Time) bool {
	return !hasResult || (!failedAt.IsZero() && time.Since(failedAt) >= measureAgainAfter)
}

// RunMeasuring finds out what "node accept-loss" would keep of the corrupt copies that Copies asks about. Such a copy
// takes no writes, so once is enough. After a failure, it is unknown until a later attempt succeeds.
func RunMeasuring(node *bus.Node, handles *bus.Replicas, wiring *MeasuringWiring) {
	failedAt := map[uint32]time.Time{} // by column family, since a shard's next copy is a new one

	for s := range wiring.Measure {
		id := store.FamilyID(wiring.DB, s)
		_, measured := (*wiring.Measured.Load())[id]
		if !needsMeasuring(measured, failedAt[id]) {
			continue
		}

		// Get the copy's writes into table files. If RocksDB rejects them, the files still have all but the latest.
		bus.PrioritizeShard(wiring.Priority, s)
		for began := time.Now(); time.Since(began) < measureAgainAfter; time.Sleep(bus.DiskRetryInterval) {
			if info, _ := bus.InspectReplica(handles, s); info.Unwritten == 0 {
				break
			}
		}
		_ = store.FlushShard(wiring.DB, s)

		// Count what is readable in an extract of those files.
		var extract store.DB
		var left store.Leftover
		dir, err := store.Extract(wiring.DB, s, nil)
		if err == nil {
			extract, err = store.SalvageExtract(wiring.DB, dir)
		}
		if err == nil {
			left, _, _ = store.ReadLeftover(extract, s, false) // the result is usable without the metadata
			store.Close(extract)
		}
		_ = os.RemoveAll(dir) // after a failure, the next start removes it

		// An interrupted "node accept-loss" has saved what it keeps, and may have emptied the replica since.
		if mark := wiring.Marks[s]; mark.Accepting && mark.Copy == id {
			left, err = store.LoadLeftover(store.LeftoverPath(node.Config.Data, s))
		}

		result := shard.KnownCopy{At: shard.Position{Epoch: left.Epoch, LSN: left.Last}, Users: left.Found}
		delete(failedAt, id)
		if err != nil {
			result = shard.KnownCopy{Health: shard.CopyUnknown}
			failedAt[id] = time.Now()
			node.Log.Error("cannot find out how much of a corrupt replica is readable", "shard", s, "error", err)
		}

		results := maps.Clone(*wiring.Measured.Load())
		results[id] = result
		wiring.Measured.Store(&results)
	}
}
