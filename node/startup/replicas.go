package startup

import (
	"encoding/binary"
	"errors"
	"fmt"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/walreader"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire/proc"
)

// Replica is what a replica's loop starts from.
type Replica struct {
	Last       uint64 // LSN of the last stored write
	History    []shard.Position
	Counts     store.Buckets
	Window     []shard.Entry // of the request-id window, oldest first
	Corruption string        // why its data cannot be trusted; "" if it can
}

// LoadReplicas reads the meta of the shards held. A shard without a position is new, or
// its snapshot was broken off: what it holds is dropped.
func LoadReplicas(start State) State {
	wiring, db, now := start.Wiring, start.Wiring.DB, proc.Clock()
	start.Replicas = make([]Replica, wiring.Layout.Shards)
	for _, s := range start.Shards {
		var damaged error
		at := &start.Replicas[s]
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
			*at = Replica{Corruption: err.Error()}
			continue
		}
		err = errors.Join(err, damaged)
		if err == nil && found && at.Last == 0 {
			*at = Replica{}
			parts := []store.Part{store.WipePart(s, store.FamilyID(db, s))}
			start.Log, err = store.Commit(db, start.Log, parts...)
		}
		if start.Err = err; err != nil {
			break
		}
	}
	return start
}

// keepWindow keeps what a snapshot brought of the request-id window, unless that was too long ago for any of it to be
// sent again. Error: ErrStore.
func keepWindow(at *Replica, value []byte, now int64) error {
	entries, stamp, err := store.ReadWindow(value)
	if err == nil && bus.InRequestWindow(stamp, now) {
		at.Window = append(at.Window, entries...)
	}
	return err
}

// WALSummary is what is kept of the WAL while a start reads it: by shard, the entries of the last moments, oldest
// first, and where its entries stand in the log.
type WALSummary struct {
	now    int64 // ns on the node's clock
	recent [][]shard.Entry
	Points [][]walreader.IndexPoint
	unread []error
}

// noLogged is what is kept before anything was read.
func noLogged(shards int, now int64) WALSummary {
	return WALSummary{now: now, recent: make([][]shard.Entry, shards), Points: make([][]walreader.IndexPoint, shards)}
}

// keepParts keeps of a batch what is needed.
func keepParts(l WALSummary, batch []byte) WALSummary {
	parts, err := store.ReadBatch(batch, nil)
	if err != nil { // what is damaged is known, and repairs find another way
		l.unread = append(l.unread, err)
	}
	for _, p := range parts {
		if p.Shard >= len(l.recent) || len(p.Entries) == 0 {
			continue
		}
		if bus.InRequestWindow(p.Stamp, l.now) {
			l.recent[p.Shard] = append(l.recent[p.Shard], p.Entries...)
		}
		l.Points = walreader.AddPoints(l.Points, bus.IndexUpdate{Sequence: p.Sequence, Positions: []bus.StoredPosition{{Shard: p.Shard,
			LSN: p.Entries[len(p.Entries)-1].LSN}}})
	}
	return l
}

// loadWindows gives the replicas the request ids that a gateway may still send again (rule R18), as far as their data
// has what was done then.
func loadWindows(s State) State {
	if len(s.WAL.unread) > 0 {
		s.Wiring.Log.Warn("the WAL cannot be read whole", "batches", len(s.WAL.unread), "first", s.WAL.unread[0])
	}
	for i := range s.Replicas {
		at := &s.Replicas[i]
		for _, n := range s.WAL.recent[i] {
			if n.LSN <= at.Last && replica.Follows(at.History, n.LSN, &n) {
				at.Window = append(at.Window, n)
			}
		}
	}
	s.WAL.recent = nil // they may be many
	return s
}
