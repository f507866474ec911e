package startup

import (
	"errors"
	"os"
	"path/filepath"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
)

// beginRevival moves the store that the command REVIVE has chosen into place, if there is one. Each step is repeated
// after a crash, until finishRevival removes the record. Any other record is that of an unfinished "node recover".
func beginRevival(dir string) (store.Revival, error) {
	swap, _ := store.PendingSwap(dir) // CheckRecovered rejects an unreadable record
	if swap.Revival.Member == 0 {
		return store.Revival{}, store.CheckRecovered(dir)
	}

	if err := store.InUse(dir); err != nil {
		return store.Revival{}, err
	}
	if err := store.FinishSwap(dir, swap); err != nil {
		return store.Revival{}, err
	}
	if err := os.Remove(filepath.Join(dir, store.UnusableName)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return store.Revival{}, err
	}

	return swap.Revival, nil
}

// numberRevived records the node's number in a store that may predate the first change of the nodes, and so would
// reject the current --nodes or --join.
func numberRevived(db store.DB, revival store.Revival) error {
	if !revival.Resized {
		return nil
	}

	identity, err := store.ReadIdentity(db)
	if err == nil {
		_, err = store.AssignSlot(db, identity, shard.NodeOf(revival.Member))
	}

	return err
}

// finishRevival makes the store forget its votes and its former place in the cluster (rule R100).
func finishRevival(wiring *bus.Wiring, revival store.Revival) error {
	if revival.Member == 0 {
		return nil
	}

	wiring.Log.Warn("the store that an operator has chosen joins the cluster again", "store", wiring.Identity.Store)
	if err := resetRaft(wiring, shard.GenerationOf(revival.Member)); err != nil {
		return err
	}

	return store.EndRecovery(wiring.Config.Data)
}
