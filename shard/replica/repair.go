package replica

import "tandem/shard"

// compareLogs learns where the backup's log ends. While in sync that is no earlier than what is applied here, what was
// here at the takeover and what the backup has said to be stored, and no later than what is sequenced here; it is
// told at once that this fits. One that is not in sync is fed from there if its end lies on this log, ahead counts as
// off; else it is given the whole shard.
func compareLogs(r State, e *Event, out []Effect) (State, []Effect) {
	if e.Stream != r.Stream.Number || e.Epoch != r.View.Epoch || r.View.Leader != r.Self || r.Stream.Agreed ||
		r.Repair.Compared || r.Damage.Reason != "" {
		return r, out
	}
	fits := e.LSN <= r.Leading.Next && (e.LSN == 0 || epochOf(&r, e.LSN) == e.LastEpoch)
	least := max(r.Log.Applied, r.Leading.Takeover, r.Stream.PeerStored) // that a backup in sync has
	r.Repair.First, r.Repair.Since = e.LSN+1, e.Now
	switch {
	case r.View.InSync && fits && e.LSN >= least:
		r.Stream.Agreed, r.Stream.AppliedSent = true, r.Log.Applied
		r.Stream.Sent, r.Stream.PeerStored = e.LSN, e.LSN
		out = append(out, Effect{Kind: SendApplied, Stream: r.Stream.Number, Epoch: r.View.Epoch, LSN: r.Log.Applied})
	case r.View.InSync:
		if fits { // it is told, as it may take over if it hears no more from here
			out = append(out, Effect{Kind: Notify, Notice: shard.BackupLacks, Epoch: r.View.Epoch, LSN: least,
				LastEpoch: epochOf(&r, least)})
		}
		out = append(out, Effect{Kind: Notify, Notice: shard.BackupTimedOut, Epoch: r.View.Epoch})
	case fits:
		r.Repair.Compared, r.Repair.Fed, r.Stream.PeerStored = true, e.LSN, e.LSN
	case r.Scrub.Dispute != "":
		r.Repair.Compared, r.Repair.Blocked = true, true
	default:
		r.Repair.Compared, r.Repair.Busy, r.Repair.Snapshot = true, true, true
		r.Repair.Owed, r.Repair.Fed, r.Stream.PeerStored = true, 0, 0
		out = append(out, Effect{Kind: FeedSnapshot, Stream: r.Stream.Number, Epoch: r.View.Epoch})
	}
	return r, out
}

// epochOf returns the epoch of the write at an LSN of a leader's log, 0 for none.
func epochOf(r *State, lsn uint64) (epoch uint64) {
	for _, h := range r.Log.History {
		if h.LSN <= lsn {
			epoch = h.Epoch
		}
	}
	for i := range r.Leading.Pending {
		if r.Leading.Pending[i].Entry.LSN == lsn {
			epoch = r.Leading.Pending[i].Entry.Epoch
		}
	}
	return epoch
}

// noteFeed notes that the shell has fed up to LSN, or that the log does not reach back and a snapshot must do.
func noteFeed(r State, e *Event, out []Effect) (State, []Effect) {
	if e.Stream != r.Stream.Number || e.Epoch != r.View.Epoch || !r.Repair.Busy || r.Damage.Reason != "" {
		return r, out
	}
	if e.Kind == FeedFailed && r.Scrub.Dispute != "" && r.Repair.First > 1 { // the backup is not empty
		r.Repair.Busy, r.Repair.Blocked = false, true
		return r, out
	}
	if e.Kind == FeedFailed {
		r.Repair.Snapshot, r.Repair.Owed = true, true
		r.Repair.Fed, r.Stream.PeerStored = 0, 0
		return r, append(out, Effect{Kind: FeedSnapshot, Stream: r.Stream.Number, Epoch: r.View.Epoch})
	}
	if !r.Repair.Snapshot {
		r.Repair.Piece = e.LSN - min(r.Repair.Fed, e.LSN)
	}
	r.Repair.Busy, r.Repair.Snapshot, r.Repair.Fed = false, false, e.LSN
	return r, out
}

// giveBack says when nothing is being fed to the backup any more that it has not stored, whatever has ended that: its
// word, a broken stream, a later view, or damage here. Others wait for their turn.
func giveBack(r *State, out []Effect) (feeding bool, _ []Effect) {
	m := &r.Repair
	feeding = r.Damage.Reason == "" && (m.Busy || m.Compared && (m.Owed || r.Stream.PeerStored < m.Fed))
	if r.Leading.Feeding && !feeding {
		out = append(out, Effect{Kind: FeedOver})
	}
	return feeding, out
}

// advanceRepair brings a backup that is not in sync forward: it feeds what is applied; near the end the leader sets the
// barrier (rule R7: from now on it demands "stored" for every new write and a lease for every read), feeds what was
// sequenced before, lets new writes follow, and says that the backup has caught up once it has stored all of the
// former.
func advanceRepair(r State, now int64, out []Effect) (State, []Effect) {
	m := &r.Repair
	if !r.Known || r.View.Leader != r.Self || r.View.InSync || !m.Compared || m.Busy || r.Restarted || now < r.FreeFrom ||
		r.Damage.Reason != "" || m.Blocked {
		return r, out
	}
	if m.Owed || r.Stream.PeerStored < m.Fed { // however long: the connection brings everything in order, or breaks
		return r, out
	}
	lag := r.Log.Applied - min(m.Fed, r.Log.Applied)
	near := min(r.Leading.NearEnd, m.Piece) // what is fed at once must take no longer than a piece that had its turn
	if lag <= near {
		m.CatchUp = CatchUp{}
	}
	switch {
	case m.AckRequired:
	case lag > near:
		m.Busy = true
		return r, append(out, Effect{Kind: Feed, Stream: r.Stream.Number, Epoch: r.View.Epoch, LSN: m.Fed + 1,
			Applied: r.Log.Applied, History: r.Log.History, Urgent: m.CatchUp.Urgent})
	case now < r.Leading.BackoffUntil || now >= r.LeaseUntil: // not yet, or the backup is not well
		return r, out
	default:
		m.AckRequired, m.Barrier = true, r.Leading.Next
		out = append(out, Effect{Kind: Notify, Notice: shard.AckRequired, Epoch: r.View.Epoch})
	}
	m.LastDue = m.Fed < m.Barrier && r.Log.Applied >= m.Barrier
	if m.Fed >= m.Barrier && !r.Stream.Agreed {
		r.Stream.Agreed, r.Stream.Sent, r.Stream.AppliedSent = true, m.Fed, r.Log.Applied
		out = append(out, Effect{Kind: SendApplied, Stream: r.Stream.Number, Epoch: r.View.Epoch, LSN: r.Log.Applied})
	}
	if r.Stream.Agreed && m.AckRequired && r.Stream.PeerStored >= m.Barrier && now < r.LeaseUntil &&
		now-m.AskedAt >= CaughtUpEvery {
		m.AskedAt = now
		out = append(out, Effect{Kind: Notify, Notice: shard.CaughtUp, Epoch: r.View.Epoch})
	}
	return r, out
}

// feedLast feeds what was sequenced before the barrier, if that is due; new writes follow. Its shard stands still until
// the backup has that, and to find it in the log may take longer than that may last. So it comes from the request-id
// window, unless a part has left that.
func feedLast(r State, out []Effect) (State, []Effect) {
	m := &r.Repair
	if !m.LastDue {
		return r, out
	}
	m.LastDue = false
	entries, due := make([]shard.Entry, m.Barrier-m.Fed), m.Barrier
	for n, text := range newestFirst(r.Log.Window.Chunks) {
		if n.LSN > due {
			continue
		}
		if n.LSN < due || due == m.Fed {
			break
		}
		entries[due-m.Fed-1] = entryOf(n, text)
		due--
	}
	if due > m.Fed {
		m.Busy = true
		return r, append(out, Effect{Kind: Feed, AtOnce: true, Stream: r.Stream.Number, Epoch: r.View.Epoch, LSN: m.Fed + 1,
			Applied: m.Barrier, History: r.Log.History})
	}
	m.Fed, r.Stream.Agreed = m.Barrier, true
	r.Stream.Sent, r.Stream.AppliedSent = m.Fed, r.Log.Applied
	return r, append(out, Effect{Kind: SendAppend, Stream: r.Stream.Number, Epoch: r.View.Epoch, Entries: entries,
		Applied: r.Log.Applied})
}

// Follows tells whether an entry read from a WAL is the one that is wanted next: it has that LSN, and the epoch that
// the history gives it. Other entries of the WAL are of a former copy of the shard, or were written again after
// a torn tail (rule R16).
func Follows(history []shard.Position, want uint64, n *shard.Entry) bool {
	epoch := uint64(0)
	for _, h := range history {
		if h.LSN <= want {
			epoch = h.Epoch
		}
	}
	return n.LSN == want && n.Epoch == epoch
}
