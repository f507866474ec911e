package startup

import (
	"encoding/json"
	"slices"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
)

// ownAddresses is bus.Membership.OwnSince, with the settings for which it holds. It lets all nodes restart together
// with settings in which every address is outdated (rule R103).
type ownAddresses struct {
	Settings []shard.Slot `json:"settings"`
	Since    uint64       `json:"since"`
}

// recallOwnSince returns what SaveOwnSince has saved for this process's settings. An unreadable record counts as none.
func recallOwnSince(wiring *bus.Wiring) uint64 {
	var saved ownAddresses
	value, _ := store.GetLocal(wiring.DB, store.AddressesKey)
	if json.Unmarshal(value, &saved) != nil || !slices.Equal(saved.Settings, wiring.Configured) {
		return bus.NoRevision
	}

	return saved.Since
}

// SaveOwnSince saves bus.Membership.OwnSince, unless the store has it already.
func SaveOwnSince(wiring *bus.Wiring) error {
	since := bus.OwnSince(&wiring.Membership)
	if since >= recallOwnSince(wiring) {
		return nil
	}

	value, _ := json.Marshal(ownAddresses{Settings: wiring.Configured, Since: since}) // cannot fail
	return store.PutLocal(wiring.DB, store.AddressesKey, value)
}
