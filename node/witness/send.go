package witness

import (
	"errors"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/replica"
	"tandem/wire"
)

// Limits of one suffix frame. A takeover waits for the whole suffix, so frames are large and not paced.
const (
	maxFetchEntries = 4096
	maxFetchBytes   = wire.MaxFrame / 2
)

// SendSuffix carries out a SendSuffix effect of shard s. It runs as a goroutine. If it sends nothing, the backup asks
// again.
func SendSuffix(node *bus.Node, loops *bus.Replicas, storage *bus.Storage, s int, fx replica.Effect) {
	sealed := fx.Suffix
	m := &wire.Message{Kind: wire.Suffix, Shard: uint64(s), Epoch: fx.Epoch, Named: sealed.Named, Marker: sealed.Marker,
		Base: sealed.Base, LSN: sealed.End, Expiry: fx.Ages}
	for _, h := range sealed.History {
		m.History = append(m.History, wire.LogPosition(h))
	}

	if sealed.Base <= fx.LSN && fx.LSN < sealed.End {
		if bus.AwaitRocksDB(storage, bus.RocksDBWork{}) != nil { // the process is about to restart
			return
		}

		scan := store.OpenScan(storage.DB, s)
		stored, entries, err := store.ReadSuffixEntries(scan, fx.LSN, maxFetchEntries, maxFetchBytes)
		store.CloseScan(scan)
		if err != nil {
			bus.ReportReadError(node, loops, s, err, store.IsCorruption(err) || errors.Is(err, store.ErrValue))
			return
		}

		// A leader of a later epoch may have changed the suffix meanwhile.
		if stored.Named != sealed.Named || stored.Marker != sealed.Marker || stored.End != sealed.End {
			return
		}
		for i := range entries {
			m.Entries = append(m.Entries, wire.Entry(entries[i]))
		}
	}

	bus.Deliver(fx.Caller.(*bus.Conn), bus.Responses{Message: m})
}
