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
		return ErrorResponse{"too many stores were set aside in " + wiring.Config.Data, "their removal"}
	}

	reason := store.ErrEmptiedStore
	for _, info := range bus.InspectReplicas(&wiring.Replicas) {
		k := info.State.Keeping
		witnessed := k != nil && k.Suffix.Bytes > 0 && (k.EndedAt == 0 || k.Aside)
		if witnessed || info.State.Log.Submitted > 0 || info.Users > 0 || info.State.Damage.Reason != "" {
			reason = store.ErrRemovedStore
		}
	}
	bus.Offer(wiring.Fatal, bus.Fatal{Unusable: reason})

	return map[string]bool{"restarting": true}
}
