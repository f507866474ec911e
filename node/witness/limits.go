package witness

import (
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
)

// limitInterval is the time between two checks of the limits.
const limitInterval = 250 * time.Millisecond

// RunLimits makes the witness give up suffixes (the writes that it stores for a shard), the largest first, when
// together they exceed --witness-mb or the room on the disk. It also gives up any suffix whose age reaches half of
// --purge-within, because a suffix holds the names and emails of users who may have been deleted since.
func RunLimits(node *bus.Node, loops *bus.Replicas, storage *bus.Storage) {
	for now := range time.Tick(limitInterval) {
		named := false
		for _, v := range node.State.Load().Views {
			named = named || shard.IsWitness(v, node.Self)
		}
		if !named {
			continue
		}

		var suffixes []shard.Suffix
		var events []*replica.Event
		var stored int64 // includes the suffixes that were given up, because their space is about to be freed
		for _, info := range bus.InspectReplicas(loops) {
			r := &info.State
			if r.Keeping == nil {
				continue
			}

			stored += r.Keeping.Suffix.Bytes
			if !r.Keeping.Full && !replica.HasUnusedSuffix(r) {
				suffixes = append(suffixes, r.Keeping.Suffix)
				events = append(events, &replica.Event{Kind: replica.SuffixFull, Shard: r.Shard, Epoch: r.View.Epoch})
			}
		}

		var oldest int64
		if within := node.Config.PurgeWithin; within > 0 {
			oldest = now.Add(-within / 2).UnixMilli()
		}

		maxBytes := min(int64(node.Config.WitnessMB<<20), max(0, stored+bus.Room(storage)))
		for _, i := range shard.SuffixesToEnd(suffixes, maxBytes, oldest) {
			node.Log.Warn("no longer the witness of a shard: its stored writes "+shard.SuffixOverLimit+
				"; the shard continues on one disk",
				"shard", events[i].Shard, "bytes", suffixes[i].Bytes, "maxBytes", maxBytes)
			bus.SendEvents(loops, events[i:i+1])
		}
	}
}
