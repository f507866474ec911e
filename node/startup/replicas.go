package startup

import (
	"errors"
	"fmt"
	"slices"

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
	db := wiring.DB
	replicas := make([]Replica, wiring.Layout.Shards)

	for _, s := range shards {
		r, hasData, err := readReplica(wiring, s)
		if err != nil {
			return nil, log, err
		}

		// A witness's cases come first, because a plain wipe would erase its suffix, which may be the only second copy of
		// acknowledged writes.
		onlyWitness := r.Suffix.Named > 0 && r.Last == 0
		halfReceived := hasData && r.Last == 0
		switch {
		case onlyWitness && halfReceived:
			r = Replica{Suffix: r.Suffix, Wiped: true}
			log, err = wipeAroundSuffix(db, log, s)

		case onlyWitness:
			r = Replica{Suffix: r.Suffix, Indexes: r.Indexes, Wiped: true}

		case halfReceived:
			r = Replica{Wiped: true}
			log, err = store.Commit(db, log, store.WipePart(s, store.FamilyID(db, s)))

		case r.StaleEvents:
			wiring.Log.Warn("deleting the event log of a shard, because event retention is off or was off for some writes",
				"shard", s)
			log, err = store.Commit(db, log, store.DiscardEventsPart(s, store.FamilyID(db, s)))
		}
		if err != nil {
			return nil, log, err
		}
		replicas[s] = r
	}

	return replicas, log, nil
}

// wipeAroundSuffix deletes all keys of shard s but those of its suffix. The WAL loop is not running yet, so it also
// does the flushes that the parts ask for.
func wipeAroundSuffix(db store.DB, log wal.Log, s int) (_ wal.Log, err error) {
	for _, part := range store.WipeAroundSuffix(s, store.FamilyID(db, s)) {
		if part.Change == store.FlushCopy {
			if err = store.FlushShard(db, s); err != nil {
				return log, err
			}
		}
		log, err = store.Commit(db, log, part)
		if err != nil {
			return log, err
		}
	}

	return log, nil
}

// readReplica reads the metadata of shard s. For a corrupt replica it returns no error, and hasData is false so that
// the caller does not wipe it. That replica may be the only copy, so it is dropped only later, once the shard's view
// shows that the other replica can rebuild it.
func readReplica(wiring *bus.Wiring, s int) (r Replica, hasData bool, err error) {
	if mark, marked := wiring.Marks[s]; marked { // scanning a corrupt shard is unsafe; see store.UnreadableShards
		wiring.Log.Error("the data of a shard is damaged", "shard", s, "error", mark.Reason)
		return Replica{Corruption: mark.Reason}, false, nil
	}

	scan := store.OpenScan(wiring.DB, s)
	meta, err := readMeta(scan, s)
	r = meta.replica
	hasData = meta.hasData
	for _, w := range meta.windows {
		if mayBeRetried(wiring, w.stamp) {
			r.Window = append(r.Window, w.entries...)
		}
	}
	if err == nil {
		r.Suffix, err = store.LoadSuffix(scan)
	}
	if err == nil && r.Suffix.Named > 0 && !hasData { // readMeta has stopped at the suffix, and data may follow it
		above := store.NewWalk(scan, []byte{store.SuffixKey[0] + 1}, []byte(store.EndOfKeys))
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
	return r, hasData, errors.Join(err, errors.Join(meta.malformed...))
}

// metadata is what the first keys of a shard show.
type metadata struct {
	replica Replica
	// hasData means that some key was none of those that a shard without users may have: its position in the WAL, the
	// progress of its indexes, and a suffix.
	hasData   bool
	windows   []storedWindow
	malformed []error
}

// storedWindow is a part of the request-id window that came with a snapshot.
type storedWindow struct {
	entries []shard.Entry
	stamp   int64
}

// readMeta reads the keys of shard s up to and including the first one that is not metadata.
func readMeta(scan store.Scan, s int) (m metadata, err error) {
	r := &m.replica

	w := store.NewWalk(scan, []byte(store.FirstKey), []byte(store.EndOfKeys))
	for store.Advance(&w) {
		name := string(w.Key[:min(len(w.Key), len(store.MetaBucket))]) // all names of metadata have that length
		isBookkeeping := name == store.MetaApplied || name == store.MetaIndexes || name == store.SuffixKey
		m.hasData = m.hasData || !isBookkeeping
		if w.Key[0] != store.MetaPrefix {
			break
		}

		switch known, ok := store.AddMeta(&r.Meta, w.Key, w.Value); {
		case !ok:
			bucket := w.Key[len(store.MetaBucket)]
			m.malformed = append(m.malformed,
				fmt.Errorf("%w: the stored user count of bucket %d in shard %d is malformed (%d bytes)",
					store.ErrStore, bucket, s, len(w.Value)))

		case name == store.MetaWindow:
			// Recent writes and their request ids, received with a snapshot; they may have expired.
			entries, stamp, err := store.ReadWindow(w.Value)
			if err != nil {
				m.malformed = append(m.malformed, err)
			} else {
				m.windows = append(m.windows, storedWindow{entries: entries, stamp: stamp})
			}

		case name == store.MetaIndexes:
			r.Indexes = store.DecodeProgress(w.Value)

		case !known && name != store.MetaApplied:
			m.malformed = append(m.malformed,
				fmt.Errorf("%w: unknown or malformed metadata key %q in shard %d (value of %d bytes)",
					store.ErrStore, w.Key, s, len(w.Value)))
		}
	}

	return m, w.Err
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
