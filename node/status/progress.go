package status

import (
	"cmp"
	"log/slog"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/wire/textapi"
)

const (
	progressInterval = time.Second // time between polls of the repairs
	pollsPerLogLine  = 5           // polls between log lines about the same repair
)

// backupRepair sums the repairs of all shards that have the same backup node.
type backupRepair struct {
	Polls        int     // number of polls that have seen these repairs in progress
	Since        int64   // time of the first poll, in ns on the node's clock
	Shards       int     // shards still under repair
	Remaining    uint64  // writes still to be sent
	MaxRemaining uint64  // highest Remaining of any poll
	Rate         float64 // writes per second
	SecondsLeft  float64 // time until the repairs end, estimated from Rate
	Waits        string  // why the backup has postponed a snapshot; "" if it has not
}

// RunRepairProgress logs the progress and the end of the repairs of the shards that this node leads.
func RunRepairProgress(node *bus.Node, handles *bus.Replicas, events chan<- []bus.WatchEvent) {
	previous := map[string]backupRepair{} // by backup
	ticks := time.NewTicker(progressInterval)

	for range ticks.C {
		replicas := Replicas(node, handles)
		list := Repairs(node, replicas)
		for _, r := range list {
			line := repairEvent{WatchHeader: bus.WatchHeader{At: time.Now(), Event: "repair"}, Repair: r}
			bus.Publish(events, bus.WatchEvent{Shard: r.Shard, Line: line})
		}

		current := sumByBackup(previous, list, host.Clock())
		for backup, r := range current {
			if r.Polls%pollsPerLogLine == 1 { // from the first poll on
				logProgress(node.Log, backup, r)
			}
		}

		for backup, r := range previous {
			if _, continues := current[backup]; !continues {
				node.Log.Info("stopped repairing a backup: it is now in sync, or has disconnected", "backup", backup,
					"writes", r.MaxRemaining, slog.Duration("took", time.Duration(host.Clock()-r.Since)))
			}
		}

		previous = current
	}
}

// logProgress logs how far the repairs of one backup node are, and when they will end or why they wait.
func logProgress(log *slog.Logger, backup string, r backupRepair) {
	left := slog.Int("seconds left", int(r.SecondsLeft+1))
	if r.Rate == 0 { // every repair is waiting for its turn
		left = slog.String("seconds left", "unknown")
	}
	if r.Rate == 0 && r.Waits != "" {
		left = slog.String("waits", r.Waits)
	}
	log.Info("repairing a backup", "backup", backup, "shards", r.Shards, "remaining", r.Remaining,
		"per second", int(r.Rate), left)
}

// sumByBackup groups repairs by backup node. It carries over Since and MaxRemaining from the previous poll.
func sumByBackup(before map[string]backupRepair, list []textapi.Repair, now int64) map[string]backupRepair {
	sums := map[string]backupRepair{}
	for _, repair := range list {
		r, seen := sums[repair.Backup]
		if !seen {
			last := before[repair.Backup]
			r = backupRepair{Polls: last.Polls + 1, Since: last.Since, MaxRemaining: last.MaxRemaining}
			if r.Polls == 1 {
				r.Since = now
			}
		}

		r.Shards++
		r.Waits = cmp.Or(repair.Waits, r.Waits)
		r.Remaining += repair.Remaining
		r.Rate += repair.Rate
		r.MaxRemaining = max(r.MaxRemaining, r.Remaining)
		r.SecondsLeft = 0
		if r.Rate > 0 {
			r.SecondsLeft = float64(r.Remaining) / r.Rate
		}
		sums[repair.Backup] = r
	}

	return sums
}

// repairEvent reports the progress of a repair to WATCH.
type repairEvent struct {
	bus.WatchHeader
	textapi.Repair
}
