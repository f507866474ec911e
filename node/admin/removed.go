package admin

import (
	"fmt"
	"slices"
	"strconv"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire/textapi"
)

// describeRemoved lists the removed stores for NODES.
func describeRemoved(state *views.State) (removed []textapi.RemovedStore) {
	for _, w := range views.RemovedStores(state) {
		removed = append(removed, textapi.RemovedStore(w))
	}

	return removed
}

// noteOldAddress proposes to record where a node's store is, before the node gets another address. If a new store
// then starts there, the old one has stayed behind (rule R117).
func noteOldAddress(wiring *bus.Wiring, state *views.State, name, address string) {
	node := shard.SlotOf(state.Topology.Slots, name)
	old := state.Topology.Slots[node].Address

	if old != address && state.Members[node] != 0 {
		w := views.Whereabouts{Store: shard.StoreOf(state.Members[node]), Name: name, Address: old}
		bus.Offer(wiring.Views.Entries, views.WhereaboutsEntry(w))
	}
}

// checkStore checks the argument of FORGET.
func checkStore(word string) error {
	if _, err := strconv.ParseUint(word, 10, 64); err != nil {
		return fmt.Errorf("expected the number of a removed store, as NODES lists it, found %.80q", word)
	}

	return nil
}

// stepForget is the changeStep that forgets a removed store.
func stepForget(first, now *views.State, word string, _ bool) (_ []byte, result *textapi.IndexResult) {
	store, _ := strconv.ParseUint(word, 10, 64) // checkStore has accepted it
	isIt := func(w views.Whereabouts) bool { return w.Store == store }

	if !slices.ContainsFunc(views.RemovedStores(now), isIt) {
		result = &textapi.IndexResult{Changed: slices.ContainsFunc(views.RemovedStores(first), isIt)}
	}

	return views.WhereaboutsEntry(views.Whereabouts{Store: store}), result
}
