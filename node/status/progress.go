package status

import (
	"log/slog"
	"time"

	"tandem/node/bus"
	"tandem/node/watch"
	"tandem/wire/proc"
)

const (
	progressEvery = time.Second // between two looks at the repairs
	progressSaid  = 5           // looks between two lines about one that goes on
)

// repairing is the repairs of one backup's shards together.
type repairing struct {
	Looks  int     // at which it went on
	Since  int64   // ns on the node's clock of the first look
	Shards int     // that are left
	ToGo   uint64  // writes that are left
	Most   uint64  // the most that were left at a look
	Rate   float64 // writes a second
	Left   float64 // seconds
}

// RunRepairProgress logs the progress and the end of the repairs that this node leads.
func RunRepairProgress(node *bus.Node, handles *bus.Replicas) {
	under := map[string]repairing{} // by backup
	ticks := time.NewTicker(progressEvery)
	for range ticks.C {
		held := Replicas(node, handles)
		list := Repairs(node, held)
		for _, r := range list {
			line := repairEvent{watch.Header{At: time.Now(), Event: "repair"}, r}
			watch.Publish(&node.Events, watch.Event{Shard: r.Shard, Line: line})
		}
		now := sumUp(under, list, proc.Clock())
		for backup, r := range now {
			if r.Looks%progressSaid == 1 {
				left := slog.Int("seconds left", int(r.Left+1))
				if r.Rate == 0 { // so it is while whole shards are sent
					left = slog.String("seconds left", "unknown")
				}
				node.Log.Info("repairing a backup", "backup", backup, "shards", r.Shards, "to go", r.ToGo, "per second",
					int(r.Rate), left)
			}
		}
		for backup, r := range under {
			if _, goesOn := now[backup]; !goesOn {
				node.Log.Info("backup repair ended: in sync or disconnected", "backup", backup, "writes", r.Most,
					slog.Duration("took", time.Duration(proc.Clock()-r.Since)))
			}
		}
		under = now
	}
}

// sumUp adds up the repairs of each backup's shards, with what is known from the look before.
func sumUp(before map[string]repairing, list []Repair, now int64) map[string]repairing {
	sums := map[string]repairing{}
	for _, one := range list {
		r, seen := sums[one.Backup]
		if !seen {
			r = repairing{Looks: before[one.Backup].Looks + 1, Since: before[one.Backup].Since, Most: before[one.Backup].Most}
			if r.Looks == 1 {
				r.Since = now
			}
		}

		r.Shards++
		r.ToGo += one.Remaining
		r.Rate += one.Rate
		r.Most = max(r.Most, r.ToGo)
		r.Left = 0
		if r.Rate > 0 {
			r.Left = float64(r.ToGo) / r.Rate
		}
		sums[one.Backup] = r
	}
	return sums
}

// repairEvent is how the repair of a backup stands.
type repairEvent struct {
	watch.Header
	Repair
}
