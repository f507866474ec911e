package replicas

import (
	"fmt"
	"slices"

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
		Base: sealed.Base, LSN: sealed.End, Expiry: fx.Ages, History: bus.WireHistory(sealed.History),
		Clock: bus.ClusterClock(node)}

	// The backup has the log up to fx.LSN. Unless the suffix continues from there, the frame only describes it.
	if sealed.Base <= fx.LSN && fx.LSN < sealed.End {
		if bus.AwaitRocksDB(wiring.RocksDB, bus.RocksDBWork{}) != nil { // the process is about to restart
			return
		}

		var entries []shard.Entry
		scan := store.OpenScan(wiring.DB, s)
		stored, err := store.ReadSuffix(scan)
		same := isSameSuffix(&stored, sealed)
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

		m.Entries = slices.Clone(entries)
	}

	bus.Deliver(fx.Caller.(*bus.Conn), bus.Responses{Message: m})
}

// isSameSuffix reports whether two suffixes describe the same writes.
func isSameSuffix(a, b *shard.Suffix) bool {
	sameViews := a.Named == b.Named && a.Marker == b.Marker
	sameRange := a.Base == b.Base && a.End == b.End

	return sameViews && sameRange && slices.Equal(a.History, b.History)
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
		Base: stored.Base, LSN: stored.End, History: bus.WireHistory(stored.History), Clock: bus.ClusterClock(node)}
	m.Entries = slices.Clone(entries)
	bus.Deliver(fx.Caller.(*bus.Conn), bus.Responses{Message: m})
}

// inEpoch reports whether the local replica of shard s is still in the given epoch.
func inEpoch(loops *bus.Replicas, s int, epoch uint64) bool {
	return slices.ContainsFunc(bus.InspectReplicas(loops), func(info bus.ReplicaInfo) bool {
		return info.State.Shard == s && info.State.View.Epoch == epoch
	})
}
