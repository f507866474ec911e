package replicas

import (
	"fmt"
	"slices"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
)

// Limits of one suffix frame. A takeover waits for the whole suffix, so frames are large and not paced.
const (
	maxFetchEntries = 4096
	maxFetchBytes   = wire.MaxFrame / 2
)

// SendSuffix sends a frame of the writes that this node stores as the witness of shard s, to the backup that requested
// them in order to take over. It runs as a goroutine. If it sends nothing, the backup asks again.
func SendSuffix(node *bus.Node, loops *bus.Replicas, wiring *Wiring, s int, fx replica.Effect) {
	sealed := fx.Suffix
	m := &wire.Message{Kind: wire.Suffix, Shard: uint64(s), Epoch: fx.Epoch, Named: sealed.Named, Marker: sealed.Marker,
		Base: sealed.Base, LSN: sealed.End, Expiry: fx.Ages, History: bus.WireHistory(sealed.History)}

	if sealed.Base <= fx.LSN && fx.LSN < sealed.End {
		if bus.AwaitRocksDB(wiring.RocksDB, bus.RocksDBWork{}) != nil { // the process is about to restart
			return
		}

		var entries []shard.Entry
		scan := store.OpenScan(wiring.DB, s)
		stored, err := store.ReadSuffix(scan)
		same := stored.Named == sealed.Named && stored.Marker == sealed.Marker && stored.Base == sealed.Base &&
			stored.End == sealed.End && slices.Equal(stored.History, sealed.History)
		if err == nil && same {
			entries, err = store.ReadSuffixEntries(scan, sealed, fx.LSN, maxFetchEntries, maxFetchBytes)
		}
		store.CloseScan(scan)

		if err == nil && !same {
			// The disk has a different suffix than expected. That is harmless if a later view has changed or ended the
			// suffix meanwhile. Within one epoch, however, this suffix cannot change, so a difference means corruption.
			if !inEpoch(loops, s, fx.Epoch) {
				return
			}
			err = fmt.Errorf("%w: the writes that this node stored as a witness (LSNs %d to %d) are not on its disk",
				store.ErrSuffix, sealed.Base, sealed.End)
		}
		if err != nil {
			bus.ReportReadError(node, loops, s, scan, err, store.IsCorruption(err))
			return
		}

		for i := range entries {
			m.Entries = append(m.Entries, wire.Entry(entries[i]))
		}
	}

	bus.Deliver(fx.Caller.(*bus.Conn), bus.Responses{Message: m})
}

// ShareSuffix sends the leader of shard s a chunk of the writes that this node stores as its witness, for the repair of
// the backup. The suffix keeps growing meanwhile, and the chunk is small, because the witness's acks queue behind it.
// It runs as a goroutine. If it sends nothing, the leader asks again.
func ShareSuffix(node *bus.Node, loops *bus.Replicas, wiring *Wiring, s int, fx replica.Effect) {
	if bus.AwaitRocksDB(wiring.RocksDB, bus.RocksDBWork{}) != nil { // the process is about to restart
		return
	}

	var entries []shard.Entry
	scan := store.OpenScan(wiring.DB, s)
	stored, err := store.ReadSuffix(scan)
	if err == nil && stored.Named == fx.Suffix.Named {
		entries, err = store.ReadSuffixEntries(scan, &stored, fx.LSN, maxFetchEntries, shard.RepairWindow)
	}
	store.CloseScan(scan)
	if err != nil {
		bus.ReportReadError(node, loops, s, scan, err, store.IsCorruption(err))
		return
	}

	m := &wire.Message{Kind: wire.Suffix, Shard: uint64(s), Epoch: fx.Epoch, Named: stored.Named, Marker: stored.Marker,
		Base: stored.Base, LSN: stored.End, History: bus.WireHistory(stored.History)}
	for i := range entries {
		m.Entries = append(m.Entries, wire.Entry(entries[i]))
	}
	bus.Deliver(fx.Caller.(*bus.Conn), bus.Responses{Message: m})
}

// inEpoch reports whether the local replica of shard s is still in the given epoch.
func inEpoch(loops *bus.Replicas, s int, epoch uint64) bool {
	return slices.ContainsFunc(bus.InspectReplicas(loops), func(info bus.ReplicaInfo) bool {
		return info.State.Shard == s && info.State.View.Epoch == epoch
	})
}

// limitInterval is the time between two checks of the limits.
const limitInterval = 250 * time.Millisecond

// RunSuffixLimits makes the witness give up suffixes (the writes that it stores for a shard), the largest first, when
// together they exceed --witness-mb or the room on the disk. It also gives up any suffix whose age reaches half of
// --purge-within, because a suffix holds the names and emails of users who may have been deleted since. Halfway to
// either limit, it asks for healing through LimitsWiring.Pressed.
func RunSuffixLimits(node *bus.Node, loops *bus.Replicas, wiring *LimitsWiring) {
	for range time.Tick(limitInterval) {
		views := node.State.Load().Views
		pressed := slices.DeleteFunc(slices.Clone(*wiring.Pressed.Load()), func(s int) bool { return views[s].InSync })
		isWitness := func(v shard.View) bool { return shard.IsWitness(v, node.Self) }
		if !slices.ContainsFunc(views, isWitness) {
			wiring.Pressed.Store(&pressed)
			continue
		}

		var suffixes []shard.Suffix
		var ages []int64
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
				ages = append(ages, shard.AgeOf(*wiring.Ages.Load(), shard.SuffixName(r.Shard, r.Keeping.Suffix)))
				events = append(events, &replica.Event{Kind: replica.SuffixFull, Shard: r.Shard, Epoch: r.View.Epoch})
			}
		}

		maxBytes := min(int64(node.Config.WitnessMB<<20), max(0, stored+bus.Room(wiring.DB, wiring.Reclaimable)))
		for _, i := range shard.SuffixesOverLimit(suffixes, ages, maxBytes/2, int64(node.Config.PurgeWithin)/2) {
			pressed = append(pressed, events[i].Shard)
		}
		slices.Sort(pressed)
		wiring.Pressed.Store(new(slices.Compact(pressed)))

		for _, i := range shard.SuffixesOverLimit(suffixes, ages, maxBytes, int64(node.Config.PurgeWithin)) {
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
