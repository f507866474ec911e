package main

import (
	"time"

	"tandem/internal/capability"
	"tandem/node/bus"
	"tandem/node/links"
	"tandem/node/startup"
	"tandem/node/store"
	"tandem/shard"
)

// startLinks starts the connection and catch-up loops for each node of the cluster that has none yet. The loops belong
// to a node number and run until the process exits. They are idle while no node has that number.
func startLinks(wiring *bus.Wiring) {
	for peer, slot := range wiring.Roster.Load().Slots {
		isPeer := peer != wiring.Self && slot.Status != shard.SlotEmpty
		if !isPeer || wiring.Links[peer].Load() != nil {
			continue
		}

		wiring.Links[peer].Store(bus.NewLink())
		go links.RunCatchUp(&wiring.Node, &wiring.Replicas, links.WireCatchUp(wiring, peer), peer)
		links.Start(&wiring.Node, &wiring.Replicas, links.Wire(wiring, peer), peer)
	}
}

// runRoster connects to nodes as they are added to the cluster, and keeps the store's identity up to date. When the
// cluster's nodes first change, it saves this node's number, so that the order of --nodes no longer matters. When the
// cluster activates a protocol whose data needs a newer format, it saves that format's number, which keeps earlier
// releases from opening the store and its WAL.
func runRoster(wiring *bus.Wiring) {
	identity := wiring.Identity

	for {
		var err error
		if identity.Slot == nil && wiring.Roster.Load().Revision > 0 {
			identity, err = store.AssignSlot(wiring.DB, identity, wiring.Self)
		}
		if err == nil && wiring.State.Load().Version >= capability.Erasures {
			identity, err = store.Extend(wiring.DB, identity, store.NewestFormat)
		}
		if err == nil && identity.Slot != nil {
			err = startup.SaveOwnSince(wiring)
		}

		var retry <-chan time.Time
		if err != nil {
			wiring.Log.Error("cannot save this node's place in the cluster or its store's format version; retrying",
				"error", err)
			retry = time.After(time.Second)
		}

		select {
		case <-wiring.Membership.Changed:
			startLinks(wiring)
		case <-wiring.Cluster.VersionChanged:
		case <-retry:
		}
	}
}
