package main

import (
	"time"

	"tandem/node/bus"
	"tandem/node/catchup"
	"tandem/node/links"
	"tandem/node/store"
	"tandem/shard"
)

// startLinks starts the loops for each node in the roster that has none yet. The loops of a node number run until the
// process exits, and are idle while its slot is empty.
func startLinks(wiring *bus.Wiring) {
	for peer, slot := range wiring.Roster.Load().Slots {
		if peer == wiring.Self || slot.Status == shard.SlotEmpty || wiring.Links[peer].Load() != nil {
			continue
		}

		wiring.Links[peer].Store(bus.NewLink())
		go catchup.Run(&wiring.Node, &wiring.Replicas, &wiring.Storage, &wiring.Peers, peer)
		links.Start(&wiring.Node, &wiring.Replicas, &wiring.Peers, peer)
	}
}

// runRoster connects to the nodes that are added. After the first change of the nodes it also records this node's
// number in the store, so that the order of --nodes no longer matters.
func runRoster(wiring *bus.Wiring) {
	_, saved := store.SlotOf(wiring.Identity)
	var retry <-chan time.Time

	for {
		select {
		case <-wiring.RosterChanged:
			startLinks(wiring)
		case <-retry:
		}
		if saved {
			continue
		}

		_, err := store.AssignSlot(wiring.DB, wiring.Identity, wiring.Self)
		saved = err == nil
		if !saved {
			wiring.Log.Error("saving the node's number failed; retrying", "error", err)
			retry = time.After(time.Second)
		}
	}
}
