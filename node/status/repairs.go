package status

import (
	"strings"
	"time"

	"tandem/node/bus"
	"tandem/shard/space"
	"tandem/wire/textapi"
)

// Repairs lists the repairs in progress for the shards that this node leads.
func Repairs(node *bus.Node, replicas []Replica) []textapi.Repair {
	list := []textapi.Repair{}
	for _, entry := range replicas {
		r := &entry.State
		needsRepair := r.View.Leader == node.Self && !r.View.InSync
		if !needsRepair || !r.Repair.Compared || r.Repair.Blocked {
			continue
		}

		repair := textapi.Repair{Shard: entry.Shard, Backup: r.Peer, Snapshot: r.Repair.Snapshot, Waits: r.Repair.Postponed}
		repair.NoRoom = strings.HasPrefix(repair.Waits, space.NoRoomToStage) // the backup's frame has no code for it

		// The repair began at the time since with the LSN first, and has reached the LSN stored. A snapshot covers the
		// whole log, and the share of its records that were sent counts as that share of the writes.
		first, since := r.Repair.First, r.Repair.Since
		stored := r.Stream.PeerStored
		if r.Repair.SnapshotAt > 0 {
			first, since = 1, r.Repair.SnapshotAt
		}
		if r.Repair.Snapshot || r.Repair.Owed {
			share := float64(r.Repair.Users) / float64(entry.Users+entry.Reservations+1) // never divides by 0
			stored = uint64(float64(r.Leading.Sequenced) * min(1, share))
		}

		done := float64(stored+1) - float64(first)
		took := float64(entry.now-since) / float64(time.Second)
		repair.Remaining = r.Leading.Sequenced - min(r.Leading.Sequenced, stored)
		repair.Done = uint64(max(0, done))
		if done > 0 && took > 0 {
			repair.Rate = done / took
			repair.SecondsLeft = float64(repair.Remaining) / repair.Rate
		}
		list = append(list, repair)
	}

	return list
}
