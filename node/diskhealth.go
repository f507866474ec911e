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
}

// count adds what a report says of a write that is done.
func count(f *diskFigures, r diskReport) {
	if r.Took > 0 {
		observe(&f.Seconds, float64(r.Took)/1e9)
		observe(&f.Entries, float64(r.Entries))
		f.Bytes += r.Bytes
	}
}

// runDiskHealth is the loop that watches how long requests wait for the disk loops. A node whose disk is slow or full
// asks for no lease, promises none and takes no part in Raft, and says so in its pings. Once its write is done it takes
// part in Raft again, and with each neighbour as its lease session decides (rule R12).
func runDiskHealth(node *node, storage *storage, peers *peers) {
	look := time.NewTimer(time.Hour)
	health := shard.DiskHealth{SlowAfter: int64(node.Config.SlowDisk), LookedAt: proc.Clock()}
	turns := [diskLoops]shard.DiskTurn{}
	full, told := "", shard.DiskHealthy
	looks, figures := false, diskFigures{} // looks: the timer runs
	for {
		select {
		case ask := <-storage.Figures:
			figures.State, figures.Full = told, full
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
			if told != shard.DiskSlow { // else the write that it waits for may be done
				continue
			}
		case <-look.C:
			looks = false
		}

		now := proc.Clock()
		turns[walLoop] = shard.WatchTurn(turns[walLoop], len(storage.Disk) > 0, now)
		turns[tablesLoop] = shard.WatchTurn(turns[tablesLoop], len(storage.Hurry) > 0, now)
		health = shard.JudgeDisk(health, shard.BlockingSince(turns[:]), now)

		state, reason := health.State, full
		if idle := turns == [diskLoops]shard.DiskTurn{} && state == shard.DiskHealthy; !looks && !idle {
			looks = true
			look.Reset(shard.DiskLookEvery)
		}
		switch {
		case full != "":
			state = shard.DiskSlow
		case state == shard.DiskSlow:
			reason = fmt.Sprintf("a write takes the disk more than %v", node.Config.SlowDisk)
		}
		if state == told {
			continue
		}
		switch state {
		case shard.DiskSlow:
			node.Log.Warn("the disk is slow or full: this node promises and asks nothing", "reason", reason)
		case shard.DiskDistrusted:
			node.Log.Info("the disk has done its write: until it has been quick for a while this node takes part only where " +
				"no neighbour can take over")
		case shard.DiskHealthy:
			node.Log.Info("the disk is healthy again: this node takes part again")
		}
		tellDisk(peers, state, reason, told == shard.DiskSlow)
		told = state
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
