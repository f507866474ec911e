package startup

import (
	"cmp"
	"encoding/binary"
	"sync"
	"time"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/space"
)

// resolveRetention fills in the retention flags that were omitted, and saves the result in the store. A start with
// retention off deletes the stored events, so an omitted flag must not mean "off". joins says that the store is empty
// and joins an existing cluster.
func resolveRetention(wiring *bus.Wiring, joins bool) error {
	saved, remembered, err := loadRetention(wiring.DB)
	if err != nil {
		return err
	}

	fallback := saved
	switch {
	case remembered || wiring.Config.EventRetention != "": // there is nothing to guess

	case joins:
		others := queryRetentions(wiring)
		for logged := time.Now(); len(others) == 0; others = queryRetentions(wiring) { // until a node is serving
			if time.Since(logged) >= waitLogInterval {
				logged = time.Now()
				wiring.Log.Info("waiting for another node to report its event retention; or give --event-retention")
			}
			time.Sleep(pollInterval)
		}
		fallback = space.LongestRetention(others)
		wiring.Log.Info("inheriting the cluster's event retention", "retention", config.FormatRetention(fallback.For))

	case hasEvents(wiring): // they were stored by a release that did not save its flags
		fallback = space.LongestRetention(queryRetentions(wiring))
		fallback.For = cmp.Or(fallback.For, space.Forever)
		wiring.Log.Warn("keeping the stored events, although --event-retention was omitted; give 0 to delete them",
			"retention", config.FormatRetention(fallback.For))
	}

	wiring.Config = config.WithRetention(wiring.Config, fallback)
	wiring.Retention = config.Retention(wiring.Config)

	// Saving takes a flush, so skip it if the next start would arrive at the same value. A joining store must remember
	// even "off", because its next start does not ask the other nodes.
	if wiring.Retention == saved && (remembered || !joins) {
		return nil
	}
	return saveRetention(wiring.DB, wiring.Retention)
}

// saveRetention stores a retention as two big-endian numbers of 8 bytes: its time in ns, and its size limit in bytes.
func saveRetention(db store.DB, r space.Retention) error {
	value := binary.BigEndian.AppendUint64(nil, uint64(r.For))
	value = binary.BigEndian.AppendUint64(value, r.MaxBytes)

	return store.PutLocal(db, store.RetentionKey, value)
}

// loadRetention returns the retention that the store remembers, and whether there is one.
func loadRetention(db store.DB) (space.Retention, bool, error) {
	value, err := store.GetLocal(db, store.RetentionKey)
	if len(value) != 16 {
		return space.Retention{}, false, err
	}

	duration := int64(binary.BigEndian.Uint64(value))
	return space.Retention{For: duration, MaxBytes: binary.BigEndian.Uint64(value[8:])}, true, nil
}

// checkSizeLimit rejects --event-retention-mb if neither --event-retention nor the store says that events are kept.
func checkSizeLimit(wiring *bus.Wiring) error {
	if wiring.Retention.MaxBytes == 0 || wiring.Retention.For > 0 {
		return nil
	}

	saved, _, err := loadRetention(wiring.DB)
	if err == nil && saved.For == 0 {
		return config.ErrLimitWithoutRetention
	}
	return err
}

// queryRetentions returns the retention of each other node that is serving.
func queryRetentions(wiring *bus.Wiring) []space.Retention {
	results := make(chan space.Retention, shard.MaxNodes)

	var queries sync.WaitGroup
	for _, slot := range wiring.Roster.Load().Slots {
		if slot.Status != shard.SlotEmpty && slot.Name != wiring.Config.Name {
			queries.Go(func() { queryRetention(wiring, slot, results) })
		}
	}
	queries.Wait()
	close(results)

	var others []space.Retention
	for r := range results {
		others = append(others, r)
	}
	return others
}

// queryRetention sends a node's retention to results, if the node is serving.
func queryRetention(wiring *bus.Wiring, slot shard.Slot, results chan<- space.Retention) {
	status, err := bus.QueryPeer(wiring, slot)
	if err != nil {
		return
	}

	if duration, err := config.ParseRetention(status.Events.Retention); err == nil && status.Started {
		results <- space.Retention{For: duration, MaxBytes: status.Events.MaxBytes}
	}
}
