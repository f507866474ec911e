package replica

import "tandem/shard"

// newest returns the newest sequenced state of the user that a write is about, pending writes first and then RocksDB,
// with an empty id if there is no such user; at is the LSN of the write that it is taken from, 0 if from RocksDB. What
// was read from a file may lack what was written since; the request-id window has that.
func newest(r *State, e *Event) (current shard.Record, at uint64) {
	var last *shard.Entry
	for i := len(r.Leading.Pending) - 1; last == nil && i >= 0; i-- {
		if n := r.Leading.Pending[i].Entry; n.ID == e.Change.ID {
			last = n
		}
	}
	if last == nil && e.Began > 0 {
		for done, text := range newestFirst(r.Log.Window.Chunks) {
			if done.LSN <= e.Seen {
				break
			}
			if string(text[done.IDAt:done.NameAt]) == e.Change.ID {
				last = new(entryOf(done, text))
				break
			}
		}
	}
	switch {
	case last != nil && last.Result == shard.Deleted:
		return shard.Record{}, last.LSN
	case last != nil:
		return recordOf(last), last.LSN
	case !e.Exists:
		return shard.Record{}, 0
	}
	return e.Current, 0
}

// decide says what a write does to the current record (an empty id: there is none): the result, and the record after
// it, or for a refused write the record that refuses it. Position is not set yet. A precondition that is unmet comes
// first (RFC 9110, section 13.2.1).
func decide(c *shard.Change, current shard.Record, unmet shard.Unmet) (shard.Result, shard.Record) {
	exists := current.ID != ""
	switch {
	case unmet != 0:
		return shard.Mismatch, current
	case c.Op == shard.Create && exists:
		return shard.Exists, current
	case c.Op != shard.Create && !exists:
		return shard.Missing, shard.Record{ID: c.ID}
	case c.Op == shard.Delete:
		return shard.Deleted, shard.Record{ID: c.ID}
	}
	next := current
	if c.Op == shard.Create {
		next = shard.Record{ID: c.ID, Name: c.Name, Email: c.Email, Group: c.Group}
	}
	if c.Op == shard.Update && c.Fields&shard.HasName != 0 {
		next.Name = c.Name
	}
	if c.Op == shard.Update && c.Fields&shard.HasEmail != 0 {
		next.Email = c.Email
	}
	if c.Op == shard.Update && c.Fields&shard.HasGroup != 0 {
		next.Group = c.Group
	}
	// An update brings only some fields, so only the leader can check the size. A migrated user may be over the limit
	// already, and then must not grow.
	if len(next.Name)+len(next.Email) > max(shard.MaxText, len(current.Name)+len(current.Email)) {
		return shard.Oversized, current
	}
	return shard.Created + c.Op - shard.Create, next
}

// decision is what is to become of a write: what decide says, and the LSN of the entry that this rests on.
type decision struct {
	result shard.Result
	record shard.Record
	at     uint64
}

// sequence gives a change the next LSN, or refuses it. A write that was done before is answered as it was then, and
// one that comes under the request id of another is refused (rule R18); a refusal that rests on a pending write waits
// until that one is committed. away is what becomes of a write that this replica may not decide, or nil. It returns
// the new entry, if there is one.
func sequence(r State, e *Event, away *Effect, d decision, out []Effect) (State, []shard.Entry, []Effect) {
	result, record := d.result, d.record
	done, text := doneUnder(&r.Log.Window, e.Change.Request)
	refused := shard.Reply{Touched: 1}
	switch {
	case away != nil:
		return r, nil, append(out, *away)
	case done != nil:
		c, was := &e.Change, entryOf(done, text)
		reply := shard.Reply{Result: was.Result, Touched: int(done.Touched), Record: recordOf(&was)}
		is := func(field uint8) bool { return c.Op == shard.Create || c.Op == shard.Update && c.Fields&field != 0 }
		if was.Result != shard.Created+c.Op-shard.Create || was.ID != c.ID ||
			is(shard.HasName) && was.Name != c.Name || is(shard.HasEmail) && was.Email != c.Email ||
			is(shard.HasGroup) && was.Group != c.Group {
			reply = shard.Reply{Result: shard.Reused, Touched: 1}
		}
		r.Waiting = append(r.Waiting, Waiting{was.LSN, e.Now + WaitFor, e.Caller, reply})
		return r, nil, out
	case e.Now > e.Deadline:
		refused.Refusal, refused.Reason = shard.Overdue, "the deadline had passed before the write was sequenced"
	case result >= shard.Missing:
		r.Waiting = append(r.Waiting, Waiting{d.at, e.Now + WaitFor, e.Caller,
			shard.Reply{Result: result, Record: record, Touched: 1}})
		return r, nil, out
	case r.Log.DiskError != "":
		refused.Refusal, refused.Reason = shard.DiskError, r.Log.DiskError
	case r.Leading.BackupError != "":
		refused.Refusal, refused.Reason = shard.DiskError, r.Leading.BackupError
	case len(r.Leading.Pending) >= MaxPending, isLarge(&record) && pendingText(&r) >= maxPendingText:
		refused.Refusal, refused.Reason = shard.Busy, "too many writes of the shard are pending"
	case isFull(&r.Log.Window, isLarge(&record)):
		refused.Refusal, refused.Reason = shard.Busy, "the shard's writes of the last 10 s take all of its request-id window"
	}
	if refused.Refusal != 0 {
		return r, nil, append(out, Effect{Kind: Answer, Caller: e.Caller, Reply: refused})
	}
	r.Leading.Next++
	if len(r.Leading.Newest) == cap(r.Leading.Newest) { // an entry keeps its place, as others point to it
		r.Leading.Newest = make([]shard.Entry, 0, 2*len(r.Leading.Pending)+entriesAtOnce)
		for i := range r.Leading.Pending {
			r.Leading.Newest = append(r.Leading.Newest, *r.Leading.Pending[i].Entry)
		}
	}
	r.Leading.Newest = append(r.Leading.Newest, shard.Entry{Request: e.Change.Request, Result: result, ID: record.ID,
		Name: record.Name, Email: record.Email, Group: record.Group, Epoch: r.View.Epoch, LSN: r.Leading.Next, Wall: e.Wall})
	entry := r.Leading.Newest[len(r.Leading.Newest)-1:]
	r.Leading.Pending = append(r.Leading.Pending, Pending{&entry[0], touched(&r), e.Caller})
	return r, entry, out
}

// pendingText returns the bytes of names and emails in a leader's pending writes.
func pendingText(r *State) (bytes int) {
	for _, p := range r.Leading.Pending {
		bytes += len(p.Entry.Name) + len(p.Entry.Email)
	}
	return bytes
}

// touched returns how many nodes the answer to a write needs that comes into the log now.
func touched(r *State) int {
	if r.View.Leader == r.Self && !r.View.InSync && !r.Repair.AckRequired {
		return 1
	}
	return 2
}

// sequenced returns the entries behind LSN from, up to LSN to, of the newest ones.
func sequenced(newest []shard.Entry, from, to uint64) []shard.Entry {
	first := newest[0].LSN
	return newest[from+1-first : to+1-first : to+1-first]
}

// send passes to the backup what is sequenced and was not sent on this stream, as far as few bytes are in flight: a
// burst of large users would keep a healthy backup from saying "stored" in time (rule R26).
func send(r *State, out []Effect) (Stream, []Effect) {
	stream := r.Stream
	if !stream.Agreed || stream.Sent >= r.Leading.Next {
		return stream, out
	}
	until, inFlight := r.Leading.Next, 0
	for _, p := range r.Leading.Pending {
		if inFlight >= r.Leading.MaxInFlight {
			until = p.Entry.LSN - 1
			break
		}
		if p.Entry.LSN > stream.PeerStored {
			inFlight += len(p.Entry.Name) + len(p.Entry.Email)
		}
	}
	if until <= stream.Sent {
		return stream, out
	}
	out = append(out, Effect{Kind: SendAppend, Stream: r.Stream.Number, Epoch: r.View.Epoch,
		Entries: sequenced(r.Leading.Newest, stream.Sent, until), Applied: r.Log.Applied})
	stream.Sent, stream.AppliedSent = until, r.Log.Applied
	return stream, out
}

// submit gives the leader's disk what may be applied: while the backup is in sync what it has stored (backup first),
// from the barrier on that and what was sequenced before the barrier (rule R7), and alone everything, once the former
// promises have run out (rule R5).
func submit(r *State, now int64, out []Effect) (Log, []Effect) {
	log := r.Log
	stored := uint64(0)
	if r.Stream.Agreed {
		stored = r.Stream.PeerStored
	}
	until := uint64(0)
	switch {
	case !r.Known || r.View.Leader != r.Self || r.Restarted:
	case r.View.InSync:
		until = min(stored, r.Leading.Next)
	case r.Repair.AckRequired:
		until = min(max(stored, r.Repair.Barrier), r.Leading.Next)
	case r.Repair.CatchUp.Holds:
	case now >= r.FreeFrom && r.Log.Applied >= r.Leading.Takeover:
		until = r.Leading.Next
	}
	if until <= log.Submitted {
		return log, out
	}
	entries := sequenced(r.Leading.Newest, log.Submitted, until)
	for i := range entries {
		n := &entries[i]
		if h := len(log.History); h == 0 || log.History[h-1].Epoch < n.Epoch {
			log.History = append(log.History, shard.Position{Epoch: n.Epoch, LSN: n.LSN})
		}
	}
	log.Submitted, log.Overlay = until, noteSubmitted(log.Overlay, entries)
	return log, append(out, Effect{Kind: Persist, Entries: entries})
}

// noteStream begins or ends a stream to the peer. Pending writes stay: a sequenced write is never abandoned. A leader
// that requires acks stays so: its proposal may have been accepted without its knowing (rule R7). What it was given by
// the backup's word since then is behind the barrier from now on, and fed again to a backup that comes back without it.
func noteStream(r State, e *Event) State {
	r.Stream = Stream{Number: e.Stream, AskedIn: r.Stream.AskedIn, Sent: r.Stream.Sent, PeerStored: r.Stream.PeerStored}
	r.Repair = Repair{AckRequired: r.Repair.AckRequired, Barrier: max(r.Repair.Barrier, r.Log.Submitted)}
	if e.Kind == StreamDown {
		r.Stream.Number = 0
	} else {
		r.Scrub.OldPeer = e.OldPeer
	}
	return r
}

// notePeer takes the backup's word for its log up to LSN, or for what keeps it from storing. A word of an epoch before
// the question where its log ends does not count (rule R15). A stream with a gap begins anew.
func notePeer(r State, e *Event, out []Effect) (State, []Effect) {
	switch {
	case e.Stream != r.Stream.Number || r.View.Leader != r.Self || e.Epoch < r.Stream.AskedIn:
	case e.Kind == PeerStreamError && e.Broken:
		out = append(out, Effect{Kind: BreakStream, Stream: r.Stream.Number})
	case e.Kind == PeerStreamError:
		r.Leading.BackupError = "the backup " + r.Peer + ": " + e.Reason
	case e.Kind == PeerStoredPiece && r.Repair.Busy && r.Repair.Snapshot:
		out = append(out, Effect{Kind: FeedNext, Stream: r.Stream.Number})
	case e.Kind == PeerStoredPiece:
	case r.Stream.Agreed || r.Repair.Compared:
		r.Leading.BackupError, r.Repair.Owed = "", false
		if e.LSN > r.Stream.PeerStored {
			r.Stream.PeerStored, r.Leading.LateFrom = e.LSN, 0
		}
	}
	return r, out
}

// tell notes the applied LSN to the backup, whose counts and lists wait for it.
func tell(r State, out []Effect) (State, []Effect) {
	r.Leading.Alarm = false
	if !r.Stream.Agreed || r.Stream.AppliedSent >= r.Log.Applied {
		return r, out
	}
	r.Stream.AppliedSent = r.Log.Applied
	return r, append(out, Effect{Kind: SendApplied, Stream: r.Stream.Number, Epoch: r.View.Epoch, LSN: r.Log.Applied})
}
