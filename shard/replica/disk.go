package replica

import (
	"slices"

	"tandem/shard"
)

// persist submits to the disk entries that continue the log. They stay in the overlay until RocksDB has them.
func persist(log *Log, entries []shard.Entry, out []Effect) []Effect {
	for i := range entries {
		log.History = extendHistory(log.History, &entries[i])
	}
	log.Submitted += uint64(len(entries))
	log.Overlay.Storing = append(log.Overlay.Storing, entries)

	return append(out, Effect{Kind: Persist, Entries: entries})
}

// extendHistory adds an entry's epoch to a log's history if the entry is the first of that epoch (rule R11).
func extendHistory(history []shard.Position, entry *shard.Entry) []shard.Position {
	if n := len(history); n > 0 && history[n-1].Epoch >= entry.Epoch {
		return history
	}

	return append(history, shard.Position{Epoch: entry.Epoch, LSN: entry.LSN})
}

// isDiskIdle reports whether the disk has finished every write and every wipe of a log.
func isDiskIdle(log *Log) bool { return log.Applied == log.Submitted && log.Wiping == 0 }

// onDiskStored handles the completion of a disk write or a wipe. A backup then sends the leader an ack, but only on the
// stream on which it has reported where its log ends (rule R15).
func onDiskStored(r *State, e *Event, out []Effect) []Effect {
	if e.Kind == DiskWiped {
		r.Log.Wiping--
	} else if r.Log.Wiping > 0 { // the completed write belongs to data that an unfinished wipe is deleting
		return out
	}

	if r.Log.Applied < r.Leading.Takeover { // until now, this new leader may have lacked acknowledged writes (rule R10)
		r.CompleteSince = e.Now
	}
	repeated := e.Kind == DiskStored && e.LSN <= r.Log.Applied
	r.Log.Applied = min(max(r.Log.Applied, e.LSN), r.Log.Submitted)

	if r.View.Backup != r.Self || r.Backing.Upstream == nil || r.Log.Wiping != 0 {
		return out
	}

	// The batch of an index task, or a chunk of an abandoned snapshot, adds no write to the log, so send no ack. If the
	// leader has just begun a snapshot, it would mistake the ack for that of the snapshot, and readmit a backup that
	// lacks the data (rule R55).
	if repeated && (!ReceivesSnapshot(r) || r.Log.Unstaging > 0) {
		return out
	}

	ack := SendStored
	if ReceivesSnapshot(r) {
		if e.Kind == DiskWiped || r.Backing.End != nil { // the leader would take an ack for that of a snapshot chunk
			return out
		}
		ack = SendStoredPiece
	}

	return append(out, Effect{Kind: ack, Caller: r.Backing.Upstream, Epoch: r.View.Epoch, LSN: r.Log.Applied,
		OfCopy: isWitness(r)})
}

// onDiskError records that the disk fails writes, or works again. A backup informs its leader, which would otherwise
// sequence writes that cannot be stored. It does so only if their logs match, because the leader may otherwise be
// starting a snapshot, and would mistake the ack for that of the snapshot.
func onDiskError(r *State, e *Event, out []Effect) []Effect {
	r.Log.DiskError = e.Reason
	if r.View.Backup != r.Self || r.Backing.Upstream == nil || r.Backing.Receiving != LogEntries {
		return out
	}

	if e.Reason == "" {
		return append(out, ackLog(r, r.Log.Applied))
	}

	return append(out, streamError(r, r.Backing.Upstream, shard.DiskError, e.Reason))
}

// HeedsCorruption reports whether a read's corruption counts against a replica. It does not while the data that was
// read is waiting to be deleted, or each read would have the replica dropped once more (rule R27). A witness keeps its
// suffix through a wipe.
func HeedsCorruption(r *State) bool { return r.Log.Wiping == 0 || isWitness(r) }

// onCorruption marks the replica as corrupt. The replica then serves nothing and accepts no entries until its data has
// been deleted for a rebuild.
func onCorruption(r *State, e *Event, out []Effect) []Effect {
	if r.Damage.Reason == "" {
		r.Damage.At = e.Now
		out = append(out, notify(r, shard.CopyDamaged))
	}

	// A corrupt backup makes itself known by granting no more leases. A learner grants none anyway, so it must report
	// the error, or its leader might propose the cutover.
	if r.Standing == Learning && r.Backing.Upstream != nil {
		out = append(out, streamError(r, r.Backing.Upstream, shard.DiskError, "its replica is corrupt: "+e.Reason))
	}

	if r.Backing.Receiving == StagedSnapshot {
		out = abandonSnapshot(r, out)
	}

	r.Copy = CopyInUse
	r.Damage.Kind = DamageKind(e.Reason)
	r.Damage.Reason = e.Reason
	if !isWitness(r) { // a witness keeps its stream, so that serveSuffix can report the corruption
		r.Backing.Upstream = nil
	}

	return out
}

// Unwritten looks a user up among the writes that are stored in the WAL but may not be in RocksDB yet. If known is
// false, RocksDB has the user's current state. Call Unwritten before reading RocksDB (rule R1).
func Unwritten(r *State, id string) (current shard.Record, exists, known bool) {
	entry := r.Log.Overlay.Newest[id]
	if entry == nil || entry.Result == shard.Deleted {
		return shard.Record{}, false, entry != nil
	}

	return shard.RecordOf(entry), true, true
}

// exposeStored makes the entries up to the applied LSN visible to readers.
func exposeStored(o *Overlay, applied uint64) {
	for len(o.Storing) > 0 && o.Storing[0][0].LSN <= applied {
		if o.Newest == nil {
			o.Newest = map[string]*shard.Entry{}
		}

		entries := o.Storing[0]
		n := 0
		for n < len(entries) && entries[n].LSN <= applied {
			o.Newest[entries[n].ID] = &entries[n]
			o.Bytes += shard.ChangeSize(&entries[n])
			n++
		}

		o.Stored = append(o.Stored, entries[:n])
		o.Storing[0] = entries[n:]
		if n == len(entries) {
			o.Storing = slices.Delete(o.Storing, 0, 1)
		}
	}
}

// dropWritten removes the entries that RocksDB now has from the overlay. written is RocksDB's last LSN. While the
// replica is being wiped, dropWritten does nothing, because that LSN belongs to the data that is being deleted.
func dropWritten(o *Overlay, written uint64, wiping int) {
	if written <= o.Written || wiping > 0 {
		return
	}
	o.Written = written

	for len(o.Stored) > 0 && o.Stored[0][0].LSN <= o.Written {
		entries := o.Stored[0]
		n := 0
		for n < len(entries) && entries[n].LSN <= o.Written {
			if o.Newest[entries[n].ID] == &entries[n] {
				delete(o.Newest, entries[n].ID)
			}
			o.Bytes -= shard.ChangeSize(&entries[n])
			n++
		}

		o.Stored[0] = entries[n:]
		if n == len(entries) {
			o.Stored[0] = nil // lets the garbage collector free the entries
			o.Stored = o.Stored[1:]
		}
	}
}
