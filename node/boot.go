package main

import (
	"encoding/binary"
	"errors"
	"fmt"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire/proc"
)

// loaded is what a replica's loop starts from.
type loaded struct {
	Last    uint64 // LSN of the last stored write
	History []shard.Position
	Counts  store.Buckets
	Log     []shard.Entry // of the request-id window, oldest first
	Damage  string        // why its data cannot be trusted; "" if it can
}

// loadReplicas reads the meta of the shards held. A shard without a position is new, or
// its snapshot was broken off: what it holds is dropped.
func loadReplicas(start starting) starting {
	wiring, db, now := start.wiring, start.wiring.DB, proc.Clock()
	start.loaded = make([]loaded, wiring.Layout.Shards)
	for _, s := range start.held {
		var damaged error
		at := &start.loaded[s]
		found := false
		see := func(key, value []byte) bool {
			name := string(key[:min(len(key), 2)])
			found = found || name != store.MetaApplied
			switch {
			case key[0] != store.MetaPrefix:
				return false
			case name == store.MetaBucket && len(key) == 3:
				users, lsn, ok := store.ReadBucket(value)
				at.Counts[key[2]], at.Last = users, max(at.Last, lsn)
				if !ok {
					damaged = errors.Join(damaged, fmt.Errorf("%w: bucket %d of shard %d has %d bytes", store.ErrStore,
						key[2], s, len(value)))
				}
			case name == store.MetaEpoch && len(key) == 10 && len(value) == 8:
				at.History = append(at.History, shard.Position{Epoch: binary.BigEndian.Uint64(key[2:]),
					LSN: binary.BigEndian.Uint64(value)})
			case name == store.MetaWindow:
				damaged = errors.Join(damaged, keepWindow(at, value, now))
			case name == store.MetaApplied:
			default:
				damaged = errors.Join(damaged, fmt.Errorf("%w: meta key %q of shard %d with %d bytes", store.ErrStore,
					key, s, len(value)))
			}
			return true
		}
		m, marked := wiring.Marks[s]
		err := error(nil)
		if marked { // and not to be read (BadFiles)
			err = errors.New(m.Reason)
		} else {
			scan := store.OpenScan(db, s)
			err = store.WalkScan(scan, []byte{0}, see)
			store.CloseScan(scan)
		}
		if marked || store.IsDamage(err) { // whether it may be dropped the views will say: it may be the only copy
			wiring.Log.Error("the data of a shard is damaged", "shard", s, "error", err)
			*at = loaded{Damage: err.Error()}
			continue
		}
		err = errors.Join(err, damaged)
		if err == nil && found && at.Last == 0 {
			*at = loaded{}
			parts := []store.Part{store.WipePart(s, store.FamilyID(db, s))}
			stored := store.Store(store.Storing{DB: db, Log: start.log, Parts: parts})
			start.log, err = stored.Log, stored.Err
		}
		if start.err = err; err != nil {
			break
		}
	}
	return start
}

// keepWindow keeps what a snapshot brought of the request-id window, unless that was too long ago for any of it to be
// sent again. Error: ErrStore.
func keepWindow(at *loaded, value []byte, now int64) error {
	entries, stamp, err := store.ReadWindow(value)
	if err == nil && isRecent(stamp, now) {
		at.Log = append(at.Log, entries...)
	}
	return err
}

// logged is what is kept of the WAL while a start reads it: by shard, the entries of the last moments, oldest
// first, and where its entries stand in the log.
type logged struct {
	now    int64 // ns on the node's clock
	recent [][]shard.Entry
	points [][]indexPoint
	unread []error
}

// noLogged is what is kept before anything was read.
func noLogged(shards int, now int64) logged {
	return logged{now: now, recent: make([][]shard.Entry, shards), points: make([][]indexPoint, shards)}
}

// isRecent tells whether a request id of a stamp, in ns on the node's clock, may still be sent again. A stamp after now
// was made before the machine restarted, when every deadline of then was over.
func isRecent(stamp, now int64) bool { return stamp <= now && stamp > now-shard.RememberFor }

// keepParts keeps of a batch what is needed.
func keepParts(l logged, batch []byte) logged {
	parts, err := store.ReadBatch(batch, nil)
	if err != nil { // what is damaged is known, and repairs find another way
		l.unread = append(l.unread, err)
	}
	for _, p := range parts {
		if p.Shard >= len(l.recent) || len(p.Entries) == 0 {
			continue
		}
		if isRecent(p.Stamp, l.now) {
			l.recent[p.Shard] = append(l.recent[p.Shard], p.Entries...)
		}
		l.points = addPoints(l.points, indexNote{p.Sequence, []storedPosition{{Shard: p.Shard,
			LSN: p.Entries[len(p.Entries)-1].LSN}}})
	}
	return l
}

// loadWindows gives the replicas the request ids that a gateway may still send again (rule R18), as far as their data
// has what was done then.
func loadWindows(s starting) starting {
	if len(s.logged.unread) > 0 {
		s.wiring.Log.Warn("the WAL cannot be read whole", "batches", len(s.logged.unread), "first", s.logged.unread[0])
	}
	for i := range s.loaded {
		at := &s.loaded[i]
		for _, n := range s.logged.recent[i] {
			if n.LSN <= at.Last && replica.Follows(at.History, n.LSN, &n) {
				at.Log = append(at.Log, n)
			}
		}
	}
	s.logged.recent = nil // they may be many
	return s
}
