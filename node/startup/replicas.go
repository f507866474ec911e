package startup

import (
	"errors"
	"fmt"
	"slices"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
)

// Replica is the stored state of a replica.
type Replica struct {
	store.Meta
	Window      []shard.Entry // the recent writes, by whose request ids retries are recognized; oldest first
	Suffix      shard.Suffix  // what the node has stored as the shard's witness
	Indexes     index.Built
	Corruption  string // why the replica's data cannot be trusted; "" if it is intact
	StaleEvents bool   // the replica has an event log that must be discarded
	// Wiped means that the replica has no log, but its files may still take space: they have an interrupted snapshot,
	// or the suffix of a witness.
	Wiped bool
}

// LoadReplicas reads the metadata of the given shards, and returns it indexed by shard. It wipes a replica that has
// data but no log position, which is what an interrupted snapshot leaves. It also discards an event log if retention is
// off now, or was off for the latest writes, because that log would get a hole.
func LoadReplicas(wiring *bus.Wiring, shards []int, log wal.Log) ([]Replica, wal.Log, error) {
	replicas := make([]Replica, wiring.Layout.Shards)
	now := host.Clock()

	for _, s := range shards {
		r, hasData, err := readReplica(wiring, s, now)
		if err != nil {
			return nil, log, err
		}

		if r.Suffix.Named > 0 && r.Last == 0 { // the node is only the shard's witness
			replicas[s] = Replica{Suffix: r.Suffix, Indexes: r.Indexes, Wiped: true}
			if hasData {
				replicas[s].Indexes = index.Built{}
				log, err = wipeAroundSuffix(wiring.DB, log, s)
				if err != nil {
					return nil, log, err
				}
			}
			continue
		}
		if hasData && r.Last == 0 {
			wipe := store.WipePart(s, store.FamilyID(wiring.DB, s))
			log, err = store.Commit(wiring.DB, log, wipe)
			if err != nil {
				return nil, log, err
			}
			replicas[s].Wiped = true
			continue
		}
		if r.StaleEvents {
			wiring.Log.Warn("deleting the event log of a shard, because event retention is off or was off for some writes",
				"shard", s)
			log, err = store.Commit(wiring.DB, log, store.DiscardEventsPart(s, store.FamilyID(wiring.DB, s)))
			if err != nil {
				return nil, log, err
			}
		}
		replicas[s] = r
	}
	return replicas, log, nil
}

func wipeAroundSuffix(db store.DB, log wal.Log, s int) (_ wal.Log, err error) {
	for _, part := range store.WipeAroundSuffix(s, store.FamilyID(db, s)) {
		if part.Change == store.FlushCopy && err == nil {
			err = store.FlushShard(db, s)
		}
		if err == nil {
			log, err = store.Commit(db, log, part)
		}
	}

	return log, err
}

// readReplica reads the metadata of shard s. For a corrupt replica it returns no error, and hasData is false so that
// the caller does not wipe it. That replica may be the only copy, so it is dropped only later, once the shard's view
// shows that the other replica can rebuild it.
func readReplica(wiring *bus.Wiring, s int, now int64) (r Replica, hasData bool, err error) {
	if mark, marked := wiring.Marks[s]; marked { // scanning a corrupt shard is unsafe; see store.UnreadableShards
		wiring.Log.Error("the data of a shard is damaged", "shard", s, "error", mark.Reason)
		return Replica{Corruption: mark.Reason}, false, nil
	}

	var malformed []error
	scan := store.OpenScan(wiring.DB, s)
	err = store.WalkScan(scan, []byte{0}, func(key, value []byte) bool {
		name := string(key[:min(len(key), 2)])
		hasData = hasData || (name != store.MetaApplied && name != store.MetaIndexes && name != store.SuffixKey)

		switch known, ok := store.AddMeta(&r.Meta, key, value); {
		case key[0] != store.MetaPrefix:
			return false

		case !ok:
			malformed = append(malformed,
				fmt.Errorf("%w: the stored user count of bucket %d in shard %d is malformed (%d bytes)",
					store.ErrStore, key[2], s, len(value)))

		case name == store.MetaWindow:
			// Recent writes and their request ids, received with a snapshot; they may have expired.
			entries, stamp, err := store.ReadWindow(value)
			if err != nil {
				malformed = append(malformed, err)
			} else if bus.InRequestWindow(stamp, now) {
				r.Window = append(r.Window, entries...)
			}

		case name == store.MetaIndexes:
			r.Indexes = store.DecodeProgress(value)
		case !known && name != store.MetaApplied:
			malformed = append(malformed,
				fmt.Errorf("%w: unknown or malformed metadata key %q in shard %d (value of %d bytes)", store.ErrStore, key, s, len(value)))
		}
		return true
	})
	if err == nil {
		r.Suffix, err = store.LoadSuffix(scan)
	}
	if err == nil && r.Suffix.Named > 0 && !hasData {
		above := store.NewWalk(scan, []byte{store.SuffixKey[0] + 1})
		hasData = store.Advance(&above)
		err = above.Err
	}
	if err == nil {
		var exists, current bool
		exists, current, err = store.CheckEventLog(scan, r.Last)
		r.StaleEvents = exists && (!current || wiring.Retention.For == 0)
	}
	store.CloseScan(scan)

	if store.IsCorruption(err) {
		wiring.Log.Error("the data of a shard is damaged", "shard", s, "error", err)
		return Replica{Corruption: err.Error()}, false, nil
	}
	return r, hasData, errors.Join(err, errors.Join(malformed...))
}

// hasEvents reports whether any replica has an event log. LoadReplicas reports the replicas that cannot be read.
func hasEvents(wiring *bus.Wiring) bool {
	return slices.ContainsFunc(store.Shards(wiring.DB), func(s int) bool {
		if _, marked := wiring.Marks[s]; marked { // scanning a corrupt shard is unsafe
			return false
		}

		scan := store.OpenScan(wiring.DB, s)
		defer store.CloseScan(scan)

		exists, _, _ := store.CheckEventLog(scan, 0)
		return exists
	})
}

// restoreWindows adds the WAL's recent entries to each replica's Window, so that a gateway's retry of such a write is
// recognized and not applied twice (rule R18). It skips entries that a replica's data does not contain.
func restoreWindows(replicas []Replica, recent [][]shard.Entry) {
	for s := range replicas {
		r := &replicas[s]
		for _, entry := range recent[s] {
			if entry.LSN <= r.Last && replica.Follows(r.History, entry.LSN, &entry) {
				r.Window = append(r.Window, entry)
			}
		}
	}
}
