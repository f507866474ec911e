package main

import (
	"io/fs"
	"log/slog"
	"sync/atomic"
	"time"

	"tandem/internal/host"
	"tandem/node/internal/cgroup"
	"tandem/node/store"
	"tandem/shard/admit"
	"tandem/wire/textapi"
)

// minThrottled is the least throttling in a second that is reported: three nodes' worth can use up a request's time.
const minThrottled = 80 * time.Millisecond

// runBulkPace sets the pace of all bulk work on this node, from its CPU quota and from the requests that have waited.
// It reads the quota below root every second, because a container can be resized while it runs.
func runBulkPace(log *slog.Logger, db store.DB, waited, flushing <-chan struct{},
	published *atomic.Pointer[textapi.CPU], root fs.FS) {
	var duty admit.Duty
	var flushes int       // flushes of all shards since RocksDB last had nothing to compact
	var throttled []int64 // for each time that the quota ran out in the last minute: how many seconds ago
	cpu := cgroup.Read(root)
	seconds := time.Tick(time.Second)

	for {
		limit := admit.JobLimit(cpu.Quota)
		share := admit.ShareAt(duty, limit, host.Clock())
		if flushes > 0 && !store.IsCompacting(db) {
			flushes = 0
		}
		compactions := admit.CompactionShare(share, limit, flushes)

		// These are the pauses after each ms of work. Flushes yield only to the quota, and not to requests, because
		// memory and the WAL would grow meanwhile.
		flushPause := admit.Pause(limit, int64(time.Millisecond))
		compactionPause := admit.Pause(compactions, int64(time.Millisecond))
		rested := store.SetPauses(db, flushPause, compactionPause)
		published.Store(&textapi.CPU{Quota: cpu.Quota, ThrottledSecondsAgo: throttled, BulkShare: share,
			RestedMs: time.Duration(rested).Milliseconds()})

		select {
		case <-waited:
			duty = admit.Cut(duty, limit, host.Clock())
		case <-flushing:
			flushes++
		case <-seconds:
			before := cpu
			cpu = cgroup.Read(root)
			throttled = ageByASecond(throttled)
			if cpu.Throttled-before.Throttled < minThrottled {
				continue
			}

			if len(throttled) == 0 { // log it too, because a badly throttled node cannot respond to STATUS
				log.Warn("this node is throttled by its CPU quota, so requests may be late", "cpus", cpu.Quota)
			}
			throttled = append(throttled, 0)
		}
	}
}

// ageByASecond returns a new list of the ages, in seconds, that are still under a minute.
func ageByASecond(ages []int64) (older []int64) {
	for _, age := range ages {
		if age+1 < 60 {
			older = append(older, age+1)
		}
	}

	return older
}
