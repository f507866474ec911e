package startup

import (
	"encoding/json"
	"fmt"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/index"
	"tandem/shard/views"
	"tandem/wire"
)

// founding is what a new cluster starts with. Establishing it takes several Raft entries, and any node may restart
// before the last, so each founder keeps it in its store.
type founding struct {
	Version uint64 `json:"version"` // the highest protocol version of the founding binary
	Indexes string `json:"indexes"` // its --indexes
	Zone    string `json:"zone,omitempty"`
}

// saveFounding must precede the first Raft state, after which a start no longer counts as a founding. It saves nothing
// if some founder runs a release without indexes, which shows in Bootstrap.Tagged.
func saveFounding(wiring *bus.Wiring, decision views.Bootstrap) error {
	if !decision.Tagged {
		return nil
	}

	value, _ := json.Marshal(founding{wire.Most, wiring.Config.Indexes, wiring.Config.Zone}) // cannot fail
	return store.PutLocal(wiring.DB, store.FoundingKey, value)
}

// resumeFounding passes on what saveFounding has saved, if anything. That has no effect once it is established.
func resumeFounding(wiring *bus.Wiring, service *views.Service) error {
	value, err := store.GetLocal(wiring.DB, store.FoundingKey)
	if value == nil {
		return err
	}

	var first founding
	if err = json.Unmarshal(value, &first); err != nil {
		return fmt.Errorf("%w: decoding the settings with which it founded the cluster: %w", store.ErrDataDir, err)
	}

	service.FirstVersion = first.Version
	list, _ := index.ParseList(first.Indexes) // config.Check has accepted it
	service.FirstIndexes = index.Names(list)
	wiring.FirstUnique = list.Unique
	wiring.FirstVersion, wiring.FirstIndexes = service.FirstVersion, list.BuiltIn
	service.FirstUnique = len(wiring.FirstUnique) > 0
	if first.Zone != "" && first.Zone == wiring.Config.Zone {
		service.FirstSlots = wiring.Founders
	}

	return nil
}
