package replica

import (
	"slices"

	"tandem/shard"
)

// answerRead answers a get from what was read before the call: a leader's RocksDB holds only committed writes. It may
// hold one that this replica has not heard to be stored yet. The response then waits for that, or the next get could
// return an older version from memory (rule R1).
func answerRead(r *State, e *Event, away *Effect, out []Effect) ([]Waiting, []Effect) {
	if away != nil {
		return r.Waiting, append(out, *away)
	}

	reply := shard.Reply{Result: shard.Found, Record: e.Current, Touched: 1}
	shown := e.Current.LSN
	if !e.Exists {
		reply.Result = shard.Missing
		shown = 0
		for _, p := range r.Leading.Pending {
			if n := p.Entry; n.Result == shard.Deleted && n.LSN <= r.Log.Submitted && n.ID == e.Change.ID {
				shown = n.LSN
			}
		}
	}

	if shown > r.Log.Applied {
		return append(r.Waiting, Waiting{shown, e.Now + WaitFor, e.Caller, reply}), out
	}

	return r.Waiting, append(out, Effect{Kind: Answer, Caller: e.Caller, Reply: reply})
}

// holdCount keeps a count or a page that is not turned away until the log is applied up to what it may rest on.
func holdCount(r State, e *Event, away *Effect, out []Effect) (State, []Effect) {
	if away != nil {
		return r, append(out, *away)
	}
	r.Waiting = append(r.Waiting, Waiting{r.Log.Submitted, e.Now + WaitFor, e.Caller, shard.Reply{Users: e.Users,
		Touched: 1}})
	return r, out
}

// aged refuses what was read before this replica took its role in the view, unless a reason is known already: it may
// lack acknowledged writes that the replica was given since.
func aged(r *State, e *Event, reason string) string {
	if reason == "" && e.Began > 0 && e.Began < r.CompleteSince {
		return "what was read is older than this replica's role in the view"
	}
	return reason
}

// kindOf returns what an event is to the replica: a request whose user is in no cache must wait until that one has been
// read from a file, and is ReadDue. It need not if it is turned away, for a reason or because the peer leads the shard,
// nor if a write can be decided by what is in memory: the same request id, a pending write of the same user, or its
// deadline.
func kindOf(r *State, e *Event, reason string) EventKind {
	if !e.Unread || reason != "" || r.View.Leader != r.Self {
		return e.Kind
	}
	_, again := r.Log.Window.Places[e.Change.Request]
	pending := slices.ContainsFunc(r.Leading.Pending, func(p Pending) bool { return p.Entry.ID == e.Change.ID })
	if e.Kind == WriteAsked && (again || pending || e.Now > e.Deadline) {
		return e.Kind
	}
	return ReadDue
}

// noteReading takes what became of a read of this node's files. One that fails is this replica's failure: it asks the
// lease session to hand the leadership over, and serves what it can read until then. What failed is tried again until
// it is read.
func noteReading(r State, e *Event, out []Effect) (State, []Effect) {
	wasWell := r.ReadError == ""
	switch {
	case e.Kind == ReadDue || e.Unread:
		return r, append(out, Effect{Kind: ReadUser, LSN: r.Log.Applied, Asked: e})
	case e.Kind == ReadsWell:
		r.ReadError = ""
		return r, append(out, Effect{Kind: Notify, Notice: shard.ReadsWork, Epoch: r.View.Epoch})
	case e.Caller != nil:
		out = append(out, Effect{Kind: Answer, Caller: e.Caller, Reply: shard.Reply{Refusal: shard.DiskError,
			Reason: "the user cannot be read: " + e.Reason}})
	}
	if r.Damage.Reason != "" && e.Caller != nil { // all of it is dropped and filled again
		return r, out
	}
	r.ReadError = e.Reason
	if wasWell {
		out = append(out, Effect{Kind: Notify, Notice: shard.ReadsFail, Epoch: r.View.Epoch})
	}
	if wasWell || e.Caller == nil {
		out = append(out, Effect{Kind: TryReading, Asked: e})
	}
	return r, out
}

// BucketsAhead lists the buckets of a shard whose count in memory may be ahead of what a scan shows that is opened now:
// last has the LSN of the last write that was handed to the disk in each bucket, and those beyond the last that RocksDB
// is known to have may not be in it. The count of every other bucket is that of the scan.
func BucketsAhead(r *State, last *[256]uint64) []byte {
	list := []byte(nil)
	for bucket, lsn := range last {
		if lsn > r.Log.Overlay.Written || r.Log.Wiping > 0 {
			list = append(list, byte(bucket))
		}
	}
	return list
}
