package startup

import (
	"encoding/binary"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/lease"
)

// recordStart waits for the previous process's leases to expire. It then increments and saves the store's start number,
// which identifies this run of the process.
func recordStart(wiring *bus.Wiring) error {
	err := awaitPreviousGrace(&wiring.Node, wiring.DB)
	if err != nil {
		return err
	}

	wiring.Start, wiring.FormerStarts, err = store.RecordStart(wiring.DB, wiring.Handshake.Nonce)
	return err
}

// awaitPreviousGrace waits for the leases that the previous process granted to expire, if it ran with a longer --grace.
// It then saves the current --grace.
func awaitPreviousGrace(node *bus.Node, db store.DB) error {
	value, err := store.GetLocal(db, store.GraceKey)
	if err != nil {
		return err
	}

	var previous int64
	if len(value) == 8 {
		previous = int64(binary.BigEndian.Uint64(value))
	}

	grace := int64(node.Config.Grace)
	if wait := time.Duration(lease.WaitOut(previous, grace)); wait > 0 {
		node.Log.Warn("waiting for leases granted under a longer --grace to expire", "wait", wait,
			"grace", node.Config.Grace)
		time.Sleep(wait)
	}

	if previous == grace {
		return nil
	}
	return store.PutLocal(db, store.GraceKey, binary.BigEndian.AppendUint64(nil, uint64(grace)))
}
