package admin

import (
	"tandem/node/bus"
	"tandem/node/store"
)

// hasLeft reports whether the cluster has removed this node's store, which is final. A node that was dead at the time
// learns it only from the handshakes that its peers reject.
func hasLeft(wiring *bus.Wiring) bool {
	return bus.Drained(&wiring.Node) || wiring.Handshake.LeftOut || bus.Query(wiring.Rejections).Replaced != ""
}

// handleRejoin has the process replace its store and restart. A node never decides that by itself: its name may belong
// to another process by now, with which a new store would compete.
func handleRejoin(wiring *bus.Wiring, _ []string) any {
	if !hasLeft(wiring) {
		return ErrorResponse{wiring.Config.Name + " has not left the cluster", "a node that was drained or replaced"}
	}

	if names, _ := store.ListDir(wiring.Config.Data); !store.CanSetAside(names) { // the restart would fail
		return ErrorResponse{"too many stores were set aside in " + wiring.Config.Data, "that they are moved out of it"}
	}

	// The reason decides the store's fate: an emptied store is deleted, and any other is only set aside.
	reason := store.ErrEmptiedStore
	for _, info := range bus.InspectReplicas(&wiring.Replicas) {
		r := &info.State
		hasSuffix := r.Keeping != nil && r.Keeping.Suffix.Bytes > 0
		needsSuffix := hasSuffix && (r.Keeping.EndedAt == 0 || r.Keeping.Aside)
		hasWrites := r.Log.Submitted > 0 || info.Users > 0
		if needsSuffix || hasWrites || r.Damage.Reason != "" { // a corrupt replica may have more than it shows
			reason = store.ErrRemovedStore
		}
	}
	bus.Offer(wiring.Fatal, bus.Fatal{Unusable: reason})

	return map[string]bool{"restarting": true}
}
