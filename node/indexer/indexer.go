package indexer

import (
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/index"
	"tandem/shard/replica"
)

const (
	idleInterval = 200 * time.Millisecond // time between two checks for work
	busyInterval = 10 * time.Millisecond  // time between two rounds over the replicas while some have work
	retryAfter   = time.Second            // pause after a failed read

	taskUsers = 1000 // a task reads whole buckets until it has this many users

	// pauseRatio is the length of a pause relative to the read before it. Storing and compacting the records takes about
	// five times the CPU of that read.
	pauseRatio = 19
)

// Run gives each replica one task in turn, until its indexes are the enabled ones.
func Run(node *bus.Node, handles *bus.Replicas, storage *bus.Storage) {
	for {
		interval := idleInterval

		for _, info := range bus.InspectReplicas(handles) {
			s := info.State.Shard
			hasWork := index.NextTask(info.Indexes, node.State.Load().Indexes).Action != index.Idle
			if !hasWork || !replica.CanIndex(&info.State) || info.State.Log.DiskError != "" {
				continue
			}
			interval = busyInterval

			began := time.Now()
			scanned := bus.OpenScan(handles, s, bus.ScanBackfill)
			task := index.NextTask(scanned.Indexes, node.State.Load().Indexes)
			task.Seen = scanned.Written

			stored, err := store.GetFrom(scanned.Scan, []byte(store.MetaIndexes))
			canStart := err == nil && scanned.CanIndex && store.DecodeProgress(stored) == scanned.Indexes.Progress
			if canStart && task.Action == index.Fill {
				var cursor store.Cursor
				cursor, err = store.NewCursor(scanned.Scan)
				if err == nil {
					task.End = endOf(&task, &cursor.Counts)
					task.Rows, err = store.ReadRows(scanned.Scan, &cursor.Counts, int(task.First), int(task.End))
				}
			}
			store.CloseScan(scanned.Scan)

			switch {
			case err != nil:
				bus.ReportReadError(node, handles, s, err, store.IsCorruption(err))
				time.Sleep(retryAfter)
			case canStart:
				handles.ByShard[s].IndexTasks <- bus.IndexTask{Shard: s, Task: task}
				time.Sleep(min(pauseRatio*time.Since(began), time.Second))
			}
			bus.PrioritizeShard(storage, s) // the next task waits until RocksDB has this one
		}

		time.Sleep(interval)
	}
}

// endOf returns the bucket before which a Fill task should stop.
func endOf(task *index.Task, counts *store.Buckets) int16 {
	end := task.First
	for users := uint64(0); users < taskUsers && end < task.End; end++ {
		users += counts[end]
	}

	return end
}
