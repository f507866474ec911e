package replica

import (
	"fmt"

	"tandem/shard"
)

// noteAsk begins a stream of the leader's; what still comes in by an older one no longer counts (rule R15). A stream of
// an epoch that is not known here yet waits until it is; one of an older epoch is passed over, as its leader will
// learn, and so is a question that was asked twice, or that comes late by an older connection: the newer one stands.
func noteAsk(r State, e *Event, out []Effect) (State, []Effect) {
	newest := r.Backing.Newest
	if e.Epoch < newest.Epoch || e.Epoch == newest.Epoch && e.Stream <= newest.Stream {
		return r, out
	}
	r.Backing.Newest = Question{e.Epoch, e.Stream}
	switch {
	case !r.Known || e.Epoch > r.View.Epoch:
		r.Backing.Later, r.Backing.LaterEpoch = e.Caller, e.Epoch
		return r, out
	case e.Epoch < r.View.Epoch || r.View.Leader == r.Self:
		return r, out
	}
	r.Backing.Asked, r.Backing.Upstream = e.Caller, nil
	return r, out
}

// takeEntries hands what the leader appends to this node's disk, and notes what the leader has applied. Entries that
// are here already are passed over; a gap is refused. It returns the new ones.
func takeEntries(r State, e *Event, out []Effect) (State, []shard.Entry, []Effect) {
	failed := shard.Reply{Refusal: shard.Unavailable}
	switch {
	case e.Caller != r.Backing.Upstream || e.Epoch < r.Backing.UpstreamEpoch || !r.Known || r.View.Leader == r.Self ||
		r.Backing.Filling:
		return r, nil, out
	case !r.Backing.Compared:
		r.Backing.Compared = true
		out = append(out, Effect{Kind: Notify, Notice: shard.LogsCompared, Epoch: r.View.Epoch})
	}
	switch {
	case e.Kind == LeaderTold:
		r.Backing.LeaderApplied = max(r.Backing.LeaderApplied, e.LSN)
		return r, nil, out
	case r.Log.DiskError != "":
		failed = shard.Reply{Refusal: shard.DiskError, Reason: r.Log.DiskError}
	}
	fresh, n := e.Entries, 0
	for len(fresh) > 0 && fresh[0].LSN <= r.Log.Submitted {
		fresh = fresh[1:]
	}
	for ; n < len(fresh) && fresh[n].LSN == r.Log.Submitted+1; n++ {
		r.Log.Submitted++
		if h := len(r.Log.History); h == 0 || r.Log.History[h-1].Epoch < fresh[n].Epoch {
			r.Log.History = append(r.Log.History, shard.Position{Epoch: fresh[n].Epoch, LSN: fresh[n].LSN})
		}
	}
	if n < len(fresh) && failed.Reason == "" {
		failed.Reason = fmt.Sprintf("an append of LSN %d where %d was due", fresh[n].LSN, r.Log.Submitted+1)
	}
	fresh = fresh[:n:n]
	r.Backing.LeaderApplied = max(r.Backing.LeaderApplied, e.Applied)
	switch {
	case len(fresh) > 0:
		r.Log.Overlay = noteSubmitted(r.Log.Overlay, fresh)
		out = append(out, Effect{Kind: Persist, Entries: fresh})
	case failed.Reason == "" && r.Log.Applied == r.Log.Submitted:
		out = append(out, Effect{Kind: SendStored, Caller: e.Caller, Epoch: r.View.Epoch, LSN: r.Log.Applied})
	}
	if failed.Reason != "" {
		out = append(out, Effect{Kind: SendStreamError, Caller: e.Caller, Epoch: r.View.Epoch, Reply: failed})
	}
	return r, fresh, out
}

// fill takes a snapshot of the whole shard from the leader: what was here is dropped, the records are stored as they
// come, and the position is written only with the last of them, so that a snapshot that was broken off is known for
// what it is. It is written only if the users match the leader's count and checksum (rule R27). piece is the digest of
// the event's records. At its end it returns the entries of the snapshot's request-id window.
func fill(r State, e *Event, piece shard.Digest, out []Effect) (State, []shard.Entry, []Effect) {
	if e.Caller != r.Backing.Upstream || e.Epoch < r.Backing.UpstreamEpoch || !r.Known || r.View.Leader == r.Self ||
		r.View.InSync ||
		e.Kind != SnapshotBegun && !r.Backing.Filling {
		return r, nil, out
	}
	switch e.Kind {
	case SnapshotBegun:
		r.Log = Log{DiskError: r.Log.DiskError, Wiping: r.Log.Wiping}
		r.Backing.LeaderApplied = 0
		r.Backing.Received, r.Backing.Sent = shard.Digest{}, shard.Digest{}
		r.Backing.Filling, r.Backing.Filled, r.Log.Wiping = true, nil, r.Log.Wiping+1
		return r, nil, append(out, Effect{Kind: Wipe})
	case SnapshotCame:
		r.Backing.Received = shard.AddDigests(r.Backing.Received, piece)
		return r, nil, append(out, Effect{Kind: PersistRecords, Records: e.Records})
	case SnapshotSummed:
		r.Backing.Sent = e.Digest
		return r, nil, out
	}

	// The leader begins a new stream, before which the partial copy is wiped.
	if got, want := r.Backing.Received, r.Backing.Sent; e.Summed && got != want {
		r.Backing.Upstream = nil
		reason := fmt.Sprintf("the snapshot has %d users with checksum %x, expected %d with checksum %x", got.Users,
			got.Checksum, want.Users, want.Checksum)

		return r, nil, append(out, Effect{Kind: SendStreamError, Caller: e.Caller, Epoch: r.View.Epoch,
			Reply: shard.Reply{Refusal: shard.Unavailable, Reason: reason}})
	}

	r.Backing.Filled = append(r.Backing.Filled, e.Entries...)
	switch {
	case e.LSN == 0 && len(e.Entries) > 0: // more of the window follows
		return r, nil, append(out, Effect{Kind: PersistWindow, Entries: e.Entries})
	case e.LSN == 0: // the shard is empty
		r.Backing.Filling, r.Backing.Filled = false, nil
		if r.Log.Wiping == 0 {
			out = append(out, Effect{Kind: SendStored, Caller: r.Backing.Upstream, Epoch: r.View.Epoch})
		}
		return r, nil, out
	}
	window := r.Backing.Filled
	r.Log.Submitted, r.Log.History = e.LSN, e.History
	out = append(out, Effect{Kind: PersistHistory, LSN: e.LSN, LastEpoch: e.History[len(e.History)-1].Epoch,
		History: e.History, Entries: e.Entries})
	r.Backing.Filling, r.Backing.Filled = false, nil
	return r, window, out
}
