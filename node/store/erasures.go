package store

import (
	"bytes"
	"maps"
	"math"
	"slices"

	"tandem/shard"
)

// ErasedAfter returns this cluster's erasures that follow an event, up to the LSN last.
func ErasedAfter(scan Scan, event *shard.Entry, last uint64) (shard.Erased, error) {
	erased := shard.Erased{}

	from := shard.AppendKey(nil, 0, shard.ErasureID(shard.Position{Epoch: event.Epoch, LSN: event.LSN}))
	w := WalkKind(scan, from)
	for Advance(&w) {
		if len(w.Key) != len(from) { // a reservation whose hash begins like an erasure's id
			continue
		}
		erasure, err := DecodeValue(w.Value)
		if err != nil {
			return nil, err
		}
		if erasure.Email == "" && erasure.LSN <= last {
			erased[erasure.Name] = erasure.LSN
		}
	}

	return erased, w.Err
}

// EraseEvents rewrites the records of a shard's event log that have the values of erased users (rule R129). An erasure
// that is not committed counts too: if it is lost, this replica is rebuilt. The change bypasses the WAL, so it may have
// to be repeated after a crash.
func EraseEvents(db DB, s int, scan Scan) error {
	erased, err := ErasedAfter(scan, &shard.Entry{}, math.MaxUint64)
	if err != nil || len(erased) == 0 {
		return err
	}
	latest := slices.Max(slices.Collect(maps.Values(erased)))
	target := Copy{Shard: s, Family: FamilyID(db, s), Values: &Encoder{}}

	w := WalkKind(scan, []byte{eventPrefix})
	for Advance(&w) {
		events, err := decodeEvents(w.Key, w.Value)
		if err != nil || events[0].LSN > latest {
			return err
		}

		// The log must have no gaps, so a record that was trimmed since the scan began must not come back.
		if shard.Withhold(events, erased) && hasKey(db, s, w.Key) {
			part := WithEvents(Part{}, target, events)
			if err := WriteBatch(db, JoinParts(nil, []Part{part})); err != nil {
				return err
			}
		}
	}

	return w.Err
}

// hasKey reports whether shard s has a key now. If that cannot be read, it may.
func hasKey(db DB, s int, key []byte) bool {
	it, release := plainIterator(db, s)
	if it == nil {
		return false
	}
	defer release()

	it.Seek(key)

	return it.Err() != nil || (it.Valid() && bytes.Equal(it.Key().Data(), key))
}
