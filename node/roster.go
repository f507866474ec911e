package main

import (
	"time"

	"tandem/internal/capability"
	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/links"
	"tandem/node/startup"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/views"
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
// cluster begins to use something that earlier releases cannot read, it saves a newer format number, so that they
// refuse to open the store and its WAL.
func runRoster(wiring *bus.Wiring) {
	identity := wiring.Identity

	for {
		format := formatFor(wiring.State.Load())

		var err error
		if identity.Slot == nil && wiring.Roster.Load().Revision > 0 {
			identity, err = store.AssignSlot(wiring.DB, identity, wiring.Self)
		}
		if err == nil && identity.Format < format {
			identity, err = store.Extend(wiring.DB, identity, format)
		}
		allowFeatures(&wiring.Storage, identity)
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
		case <-wiring.Cluster.FeaturesChanged:
		case <-retry:
		}
	}
}

// formatFor returns the store format that a cluster state needs. Each format includes the earlier ones, so the newest
// comes first.
func formatFor(state *views.State) int {
	switch {
	case state.Version >= capability.Erasures:
		return store.ErasureFormat
	case state.Version >= capability.SparseIndexes:
		return store.SparseIndexFormat
	case state.Version >= capability.FieldIndexes:
		return store.FieldIndexFormat
	case state.Version >= capability.OverlappingWrites:
		return store.OverlapFormat
	case state.Version >= capability.StagedSnapshots:
		return store.StagingFormat
	case state.IndexRevision > 0:
		return store.ExtendedFormat
	}

	return store.Format
}

// allowFeatures lets the loops write what the store's saved format covers, and nothing sooner. Otherwise an earlier
// release could open a store that it cannot read.
func allowFeatures(storage *bus.Storage, saved store.Identity) {
	if saved.Format >= store.StagingFormat && !host.IsClosed(storage.MayStage) {
		close(storage.MayStage)
	}
	if saved.Format >= store.OverlapFormat && !host.IsClosed(storage.MayOverlap) {
		close(storage.MayOverlap)
	}
	if saved.Format >= store.SparseIndexFormat && !host.IsClosed(storage.MayBeSparse) {
		close(storage.MayBeSparse)
	}
}
