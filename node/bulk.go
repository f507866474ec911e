package main

import (
	"io/fs"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/internal/cgroup"
	"tandem/node/store"
	"tandem/shard/admit"
	"tandem/wire/host"
)

// runBulkPace sets the pace of all bulk work on this node, from its CPU quota and from the requests that have waited.
// It reads the quota below root every second, because a container can be resized while it runs.
func runBulkPace(node *bus.Node, storage *bus.Storage, root fs.FS) {
	var duty admit.Duty
	var flushes int                // see admit.CompactionShare
	throttled := make([]int64, 60) // ms in each of the last seconds
	cpu := cgroup.Read(root)
	seconds := time.Tick(time.Second)

	for {
		limit := admit.JobLimit(cpu.Quota)
		share := admit.ShareAt(duty, limit, host.Clock())
		if flushes > 0 && !store.IsCompacting(storage.DB) {
			flushes = 0
		}
		compactions := admit.CompactionShare(share, limit, flushes)
		// Flushes do not yield to requests, because memory and the WAL would grow meanwhile.
		rested := store.SetPauses(storage.DB, admit.Pause(limit, 1e6), admit.Pause(compactions, 1e6))
		node.CPU.Store(&bus.CPU{Quota: cpu.Quota, Throttled: slices.Max(throttled), BulkShare: share,
			Rested: rested / 1e6})

		select {
		case <-storage.Waited:
			duty = admit.Cut(duty, limit, host.Clock())
		case <-storage.Flushing:
			flushes++
		case <-seconds:
			before := cpu
			cpu = cgroup.Read(root)
			throttled = append(throttled[1:], (cpu.Throttled - before.Throttled).Milliseconds())
		}
	}
}
