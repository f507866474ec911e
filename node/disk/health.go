package disk

import (
	"fmt"
	"time"

	"tandem/node/bus"
	"tandem/node/histogram"
	"tandem/shard"
	"tandem/wire/proc"
)

// beginTurn has a loop watched from now until its next report, whatever it does, and returns the time. awaited tells
// whether a request already waits for this turn.
func beginTurn(storage *bus.Storage, loop bus.DiskLoop, awaited bool) int64 {
	turn := shard.DiskTurn{Began: proc.Clock()}
	if awaited {
		turn.Blocking = turn.Began
	}
	storage.DiskHealth <- bus.DiskReport{Loop: loop, Turn: turn}
	return turn.Began
}

// count adds what a report says of a write that is done.
func count(f *bus.DiskStats, r bus.DiskReport) {
	if r.Took > 0 {
		histogram.Observe(&f.Seconds, float64(r.Took)/1e9)
		histogram.Observe(&f.Entries, float64(r.Entries))
		f.Bytes += r.Bytes
	}
}

// RunHealth is the loop that watches how long requests wait for the disk loops. A node whose disk is full, or
// slower than a neighbour's, asks for no lease, promises none and takes no part in Raft, and says so in its pings
// (rules R12, R29).
func RunHealth(node *bus.Node, storage *bus.Storage, peers *bus.Peers) {
	look := time.NewTimer(time.Hour)
	health := shard.DiskHealth{SlowAfter: int64(node.Config.SlowDisk), LookedAt: proc.Clock()}
	outrunAt := int64(0)
	turns := [bus.NumDiskLoops]shard.DiskTurn{}
	full, told := "", shard.DiskHealthy
	looks, figures := false, bus.DiskStats{} // looks: the timer runs
	for {
		select {
		case ask := <-storage.DiskStats:
			figures.State, figures.Full = reportedState(health, told), full
			figures.Blocked = time.Duration(health.Waited)
			ask <- figures
			continue
		case b := <-storage.DiskHealth:
			count(&figures, b)
			if b.FullChanged {
				full = b.Full
			} else {
				turns[b.Loop] = b.Turn
			}
			if !looks { // an idle disk is not looked at
				looks = true
				look.Reset(shard.DiskLookEvery)
			}
			if told != shard.DiskSlow && told != shard.DiskStalled { // else the write that it waits for may be done
				continue
			}
		case <-storage.PeerFaster:
			outrunAt = proc.Clock()
		case <-look.C:
			looks = false
		}

		now := proc.Clock()
		turns[bus.WALLoop] = shard.WatchTurn(turns[bus.WALLoop], len(storage.Disk) > 0, now)
		turns[bus.RocksDBLoop] = shard.WatchTurn(turns[bus.RocksDBLoop], len(storage.Priority) > 0, now)
		health = shard.JudgeWrites(health, shard.BlockingSince(turns[:]), outrunAt, now)

		state, reason := health.State, full
		if idle := turns == [bus.NumDiskLoops]shard.DiskTurn{} && state == shard.DiskHealthy; !looks && !idle {
			looks = true
			look.Reset(shard.DiskLookEvery)
		}
		switch {
		case full != "":
			state = shard.DiskSlow
		case state == shard.DiskSlow:
			reason = fmt.Sprintf("a write takes more than %v, and a neighbour's disk is faster", node.Config.SlowDisk)
		}
		if state == told {
			continue
		}
		logDisk(node, told, state, reason)
		tellDisk(peers, state, reason, told == shard.DiskSlow)
		told = state
	}
}

// reportedState returns the state for STATUS and the metrics. To an operator a write beyond --slow-disk is slow,
// whether or not a neighbour's disk is faster.
func reportedState(health shard.DiskHealth, state shard.DiskState) shard.DiskState {
	if state == shard.DiskSlow || health.Waited > health.SlowAfter {
		return shard.DiskSlow
	}
	return shard.DiskHealthy
}

// logDisk logs a change of the disk's state. Short stalls are too common on a busy disk to log.
func logDisk(node *bus.Node, from, to shard.DiskState, reason string) {
	switch {
	case to == shard.DiskSlow:
		node.Log.Warn("disk slow or full; suspending leases", "reason", reason)
	case from == shard.DiskSlow:
		node.Log.Info("resuming leases")
	}
}

// tellDisk tells the lease sessions how the disk is, and the view service why it is slow, if it is or was; the newest
// word counts.
func tellDisk(peers *bus.Peers, state shard.DiskState, reason string, wasSlow bool) {
	for _, handle := range peers.Leases {
		if handle == nil {
			continue
		}
		select {
		case <-handle.Disk:
		default:
		}
		handle.Disk <- state
	}
	if state != shard.DiskSlow && !wasSlow {
		return
	}
	select {
	case <-peers.Views.Unhealthy:
	default:
	}
	peers.Views.Unhealthy <- reason
}
