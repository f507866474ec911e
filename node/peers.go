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

// runRoster connects to the nodes that are added, and keeps the store's identity up to date. After the first change of
// the nodes it records this node's number, so that the order of --nodes no longer matters. After the first index it
// records the format that keeps earlier releases away from the WAL.
func runRoster(wiring *bus.Wiring) {
	identity := wiring.Identity

	for {
		var err error
		switch {
		case identity.Slot == nil && wiring.Roster.Load().Revision > 0:
			identity, err = store.AssignSlot(wiring.DB, identity, wiring.Self)
		case identity.Format != store.ExtendedFormat && wiring.State.Load().IndexRevision > 0:
			identity, err = store.Extend(wiring.DB, identity)
		}

		var retry <-chan time.Time
		if err != nil {
			wiring.Log.Error("saving the node's number and format failed; retrying", "error", err)
			retry = time.After(time.Second)
		}

		select {
		case <-wiring.RosterChanged:
			startLinks(wiring)
		case <-wiring.IndexesChanged:
		case <-retry:
		}
	}
}
