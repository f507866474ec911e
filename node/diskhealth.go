package main

import (
	"fmt"
	"time"

	"tandem/shard"
	"tandem/wire/proc"
)

// diskLoop is a loop that requests wait for while it touches files. The loops for pruning, sync notes and marks are not
// among them: a request waits for those only by way of the WAL's loop.
type diskLoop int

const (
	walLoop    diskLoop = iota // writes wait for it, in storage.Disk
	tablesLoop                 // scans wait for it, in storage.Hurry
	diskLoops
)

// diskReport says that a loop begins a turn, that it waits for work (the zero Turn), or why the disk refuses writes.
type diskReport struct {
	Loop    diskLoop
	Turn    shard.DiskTurn
	Took    int64 // ns, of the write that the previous turn has done; 0 if it did none
	Entries int   // writes of users in it
	Bytes   int64 // of the WAL
	Told    bool  // Full counts, and nothing else
	Full    string
}

// beginTurn has a loop watched from now until its next report, whatever it does, and returns the time. awaited tells
// whether a request already waits for this turn.
func beginTurn(storage *storage, loop diskLoop, awaited bool) int64 {
	turn := shard.DiskTurn{Began: proc.Clock()}
	if awaited {
		turn.Blocking = turn.Began
	}
	storage.Health <- diskReport{Loop: loop, Turn: turn}
	return turn.Began
}

// diskFigures are what is known of the disk's writes since the start.
type diskFigures struct {
	Seconds, Entries histogram // of a synced write of the log, with the tables' memory
	Bytes            int64
	State            shard.DiskState
	Full             string
	Blocked          time.Duration // for how long requests have waited for the write in flight
}

// count adds what a report says of a write that is done.
func count(f *diskFigures, r diskReport) {
	if r.Took > 0 {
		observe(&f.Seconds, float64(r.Took)/1e9)
		observe(&f.Entries, float64(r.Entries))
		f.Bytes += r.Bytes
	}
}

// runDiskHealth is the loop that watches how long requests wait for the disk loops. A node whose disk is full, or
// slower than a neighbour's, asks for no lease, promises none and takes no part in Raft, and says so in its pings
// (rules R12, R29).
func runDiskHealth(node *node, storage *storage, peers *peers) {
	look := time.NewTimer(time.Hour)
	health := shard.DiskHealth{SlowAfter: int64(node.Config.SlowDisk), LookedAt: proc.Clock()}
	outrunAt := int64(0)
	turns := [diskLoops]shard.DiskTurn{}
	full, told := "", shard.DiskHealthy
	looks, figures := false, diskFigures{} // looks: the timer runs
	for {
		select {
		case ask := <-storage.Figures:
			figures.State, figures.Full = reportedState(health, told), full
			figures.Blocked = time.Duration(health.Waited)
			ask <- figures
			continue
		case b := <-storage.Health:
			count(&figures, b)
			if b.Told {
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
		case <-storage.Outrun:
			outrunAt = proc.Clock()
		case <-look.C:
			looks = false
		}

		now := proc.Clock()
		turns[walLoop] = shard.WatchTurn(turns[walLoop], len(storage.Disk) > 0, now)
		turns[tablesLoop] = shard.WatchTurn(turns[tablesLoop], len(storage.Hurry) > 0, now)
		health = shard.JudgeWrites(health, shard.BlockingSince(turns[:]), outrunAt, now)

		state, reason := health.State, full
		if idle := turns == [diskLoops]shard.DiskTurn{} && state == shard.DiskHealthy; !looks && !idle {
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

// hungDisk says why a node is not ready whose disk hangs although it has not suspended itself; "" if it does not hang.
func hungDisk(storage *storage) string {
	figures := make(chan diskFigures, 1)
	storage.Figures <- figures

	if (<-figures).Blocked > shard.StuckFor {
		return fmt.Sprintf("a write has taken more than %v, and no neighbour's disk is faster", time.Duration(shard.StuckFor))
	}
	return ""
}

// logDisk logs a change of the disk's state. Short stalls are too common on a busy disk to log.
func logDisk(node *node, from, to shard.DiskState, reason string) {
	switch {
	case to == shard.DiskSlow:
		node.Log.Warn("disk slow or full; suspending leases", "reason", reason)
	case from == shard.DiskSlow:
		node.Log.Info("resuming leases")
	}
}

// tellDisk tells the lease sessions how the disk is, and the view service why it is slow, if it is or was; the newest
// word counts.
func tellDisk(peers *peers, state shard.DiskState, reason string, wasSlow bool) {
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
