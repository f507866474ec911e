package replicas

import (
	"slices"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

// limitInterval is the time between two checks of the limits.
const limitInterval = 250 * time.Millisecond

// RunSuffixLimits makes the witness give up suffixes (the writes that it stores for a shard), the largest first, when
// together they exceed --witness-mb. It also gives up any suffix whose age reaches half of --purge-within, because a
// suffix holds the names and emails of users who may have been deleted since. Halfway to either limit, or to the end of
// the room on the disk, it asks for healing through LimitsWiring.Pressed. A disk that is nearly full costs no suffix:
// the witness has its leaders refuse new writes instead (rule R50).
func RunSuffixLimits(node *bus.Node, loops *bus.Replicas, wiring *LimitsWiring) {
	for range time.Tick(limitInterval) {
		noRoom := ""
		if store.CheckSpace(node.Config.Data, store.Witnessing) != nil {
			noRoom = shard.WitnessHasNoRoom
		}

		// A shard stays pressed until it is in sync again.
		views := node.State.Load().Views
		pressed := slices.DeleteFunc(slices.Clone(*wiring.Pressed.Load()), func(s int) bool { return views[s].InSync })
		isWitness := func(v shard.View) bool { return shard.IsWitness(v, node.Self) }
		if !slices.ContainsFunc(views, isWitness) && noRoom == "" { // no view shows that this node is a successor
			wiring.Pressed.Store(&pressed)
			continue
		}

		// List the suffixes that can still be given up, each with its age and with the event that gives it up.
		var suffixes []shard.Suffix
		var ages []int64
		var events []*replica.Event
		var stored int64 // includes the suffixes that were given up, because their space is about to be freed
		for _, info := range bus.InspectReplicas(loops) {
			r := &info.State
			if r.Keeping == nil {
				continue
			}

			if r.Keeping.NoRoom != noRoom {
				bus.SendEvents(loops, []*replica.Event{{Kind: replica.RoomChanged, Shard: r.Shard, Epoch: r.View.Epoch,
					Reason: noRoom}})
			}

			stored += r.Keeping.Suffix.Bytes
			if !r.Keeping.Full && !replica.HasUnusedSuffix(r) {
				suffixes = append(suffixes, r.Keeping.Suffix)
				ages = append(ages, shard.AgeOf(*wiring.Ages.Load(), shard.SuffixName(r.Shard, r.Keeping.Suffix)))
				events = append(events, &replica.Event{Kind: replica.SuffixFull, Shard: r.Shard, Epoch: r.View.Epoch})
			}
		}

		room := bus.Room(wiring.DB, wiring.Reclaimable) // besides what is stored; negative if the disk is short
		maxBytes := int64(node.Config.WitnessMB << 20)
		purgeWithin := int64(node.Config.PurgeWithin)

		for _, i := range shard.SuffixesOverLimit(suffixes, ages, min(maxBytes, max(0, stored+room))/2, purgeWithin/2) {
			pressed = append(pressed, events[i].Shard)
		}
		slices.Sort(pressed)
		wiring.Pressed.Store(new(slices.Compact(pressed)))

		for _, i := range shard.SuffixesOverLimit(suffixes, ages, maxBytes, purgeWithin) {
			node.Log.Warn("no longer the witness of a shard: its stored writes "+shard.SuffixOverLimit+
				"; the shard continues on one disk",
				"shard", events[i].Shard, "bytes", suffixes[i].Bytes, "maxBytes", maxBytes)
			bus.SendEvents(loops, events[i:i+1])
		}
	}
}

// dropInterval is the time between two deletions of unused suffixes. Each deletion stalls RocksDB for tens of
// milliseconds.
const dropInterval = 250 * time.Millisecond

// RunSuffixCleanup deletes the stored suffixes of the shards of which this node is no longer the witness, one at a
// time.
func RunSuffixCleanup(node *bus.Node, loops *bus.Replicas) {
	var known []shard.View
	// watchUntil is the time until which the replicas are inspected for unused suffixes. Only a new view can make a
	// suffix unused, so the inspections stop some time after the last view change.
	var watchUntil int64

	for range time.Tick(dropInterval) {
		now := host.Clock()
		if views := node.State.Load().Views; !slices.Equal(views, known) {
			known = views
			watchUntil = now + shard.UnusedSuffixFor
		}
		if now > watchUntil {
			continue
		}

		// On a slow disk, deletions would queue up, and a shard that needs this witness again would wait for them all.
		infos := bus.InspectShards(loops)
		if slices.ContainsFunc(infos, func(info bus.ReplicaInfo) bool { return info.State.Log.Wiping > 0 }) {
			watchUntil = now + shard.UnusedSuffixFor
			continue
		}

		for _, info := range infos {
			if !replica.HasUnusedSuffix(&info.State) {
				continue
			}

			watchUntil = now + shard.UnusedSuffixFor
			if now-info.State.Keeping.EndedAt >= shard.UnusedSuffixFor {
				bus.SendEvents(loops, []*replica.Event{{Kind: replica.SuffixDropDue, Shard: info.State.Shard}})
				break
			}
		}
	}
}
