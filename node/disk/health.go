package disk

import (
	"fmt"
	"time"

	"tandem/internal/delays"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire/host"
)

// RunHealth measures how long requests wait for the WAL and RocksDB loops. It suspends the node while the disk is full,
// or while the disk is slow and a neighbour's is faster. A suspended node neither requests nor grants leases, and stays
// out of Raft, so that its neighbours take over. The node's pings report the disk's state (rules R12, R29).
func RunHealth(node *bus.Node, storage *bus.Storage, peers *bus.Peers) {
	var (
		turns        [bus.NumDiskLoops]shard.DiskTurn
		stats        bus.DiskStats
		full         string // why the disk rejects writes; "" if it accepts them
		peerFasterAt int64  // when a neighbour's disk was last found to be faster, in ns on the node's clock
		timerSet     bool   // the timer is running; it stays off while the disk is idle and healthy
	)
	health := shard.DiskHealth{SlowAfter: int64(node.Config.SlowDisk), LookedAt: host.Clock()}
	published := shard.DiskHealthy
	timer := time.NewTimer(time.Hour)

	for {
		select {
		case reply := <-storage.DiskStats:
			stats.State = reportedState(health, published)
			stats.Full = full
			stats.Blocked = time.Duration(health.Waited)
			reply <- stats
			continue

		case report := <-storage.DiskHealth:
			recordWrite(&stats, report)
			if report.FullChanged {
				full = report.Full
			} else {
				turns[report.Loop] = report.Turn
			}

			if !timerSet {
				timerSet = true
				timer.Reset(shard.DiskLookEvery)
			}

			// If the disk is slow or stalled, check it again now, because this report may mean that the slow write has
			// finished.
			if published != shard.DiskSlow && published != shard.DiskStalled {
				continue
			}

		case <-storage.PeerFaster:
			peerFasterAt = host.Clock()

		case <-timer.C:
			timerSet = false
		}

		now := host.Clock()
		turns[bus.WALLoop] = shard.WatchTurn(turns[bus.WALLoop], len(storage.Disk) > 0, now)
		turns[bus.RocksDBLoop] = shard.WatchTurn(turns[bus.RocksDBLoop], len(storage.Priority) > 0, now)
		health = shard.JudgeWrites(health, shard.BlockingSince(turns[:]), peerFasterAt, now)

		idle := turns == [bus.NumDiskLoops]shard.DiskTurn{} && health.State == shard.DiskHealthy
		if !timerSet && !idle {
			timerSet = true
			timer.Reset(shard.DiskLookEvery)
		}

		state := health.State
		reason := full
		switch {
		case full != "":
			state = shard.DiskSlow
		case state == shard.DiskSlow:
			reason = fmt.Sprintf("a write takes more than %v, and a neighbour's disk is faster", node.Config.SlowDisk)
		}

		if state != published {
			logStateChange(node, published, state, reason)
			publishState(peers, published, state, reason)
			published = state
		}
	}
}

// beginTurn tells RunHealth that a loop starts a turn (one iteration of work), which lasts until the loop's next
// report. blocking tells whether a request is already waiting for this work.
func beginTurn(storage *bus.Storage, loop bus.DiskLoop, blocking bool) {
	now := host.Clock()
	storage.DiskHealth <- bus.DiskReport{Loop: loop, Turn: shard.WatchTurn(shard.DiskTurn{Began: now}, blocking, now)}
}

// slowSync is half of a request's 250 ms, because a write waits for the sync in flight and then for its own.
const slowSync = 125 * time.Millisecond

// recordWrite adds the completed write in a report, if there is one, to the statistics.
func recordWrite(stats *bus.DiskStats, report bus.DiskReport) {
	if report.Took > 0 {
		bus.Observe(&stats.Seconds, float64(report.Took)/1e9)
		bus.Observe(&stats.Entries, float64(report.Entries))
		stats.Bytes += report.Bytes
	}
	if time.Duration(report.Took) > slowSync {
		stats.SlowSyncs = delays.Note(stats.SlowSyncs, time.Now())
	}
}

// reportedState returns the state for STATUS and the metrics. It reports the disk as slow if a write takes longer than
// --slow-disk, whether or not a neighbour's disk is faster.
func reportedState(health shard.DiskHealth, state shard.DiskState) shard.DiskState {
	if state == shard.DiskSlow || health.Waited > health.SlowAfter {
		return shard.DiskSlow
	}

	return shard.DiskHealthy
}

// logStateChange logs when the disk becomes slow or recovers. Short stalls are too common on a busy disk to log.
func logStateChange(node *bus.Node, from, to shard.DiskState, reason string) {
	switch {
	case to == shard.DiskSlow:
		node.Log.Warn("disk slow or full; suspending leases", "reason", reason)
	case from == shard.DiskSlow:
		node.Log.Info("the disk is no longer slow or full; resuming leases")
	}
}

// publishState sends the disk's new state to the lease loop. If the disk is or was slow, it also sends the reason to
// the view service. Each send replaces any value that is still waiting in the channel.
func publishState(peers *bus.Peers, from, to shard.DiskState, reason string) {
	bus.Replace(peers.Leases.Disk, to)

	if from == shard.DiskSlow || to == shard.DiskSlow {
		bus.Replace(peers.Views.Unhealthy, reason)
	}
}
