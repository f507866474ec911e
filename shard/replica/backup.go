package replica

import (
	"fmt"

	"tandem/shard"
)

// fromLeader reports whether an event reached a backup on its current stream. Anything that was sent on an older stream
// or in an older epoch is ignored (rule R15).
func fromLeader(r *State, e *Event) bool {
	return e.Caller == r.Backing.Upstream && e.Epoch >= r.Backing.UpstreamEpoch && r.View.Leader != r.Self
}

// onPositionRequest handles a leader's question of where the backup's log ends. The question opens a new stream, so the
// backup ignores the previous stream from then on (rule R15). reportPosition sends the response.
func onPositionRequest(r *State, e *Event) {
	b := &r.Inquiry
	if e.Epoch >= b.Newest.Epoch {
		b.RepeatedAt = e.Now
	}

	// Ignore a duplicate, or a request that an older connection delivered late.
	if e.Epoch < b.Newest.Epoch || e.Epoch == b.Newest.Epoch && e.Stream <= b.Newest.Stream {
		return
	}
	b.Newest = Question{Epoch: e.Epoch, Stream: e.Stream}

	awaitsRole := e.Epoch == r.View.Epoch && !HasRole(r) && !keeps(r)
	switch {
	case !r.Known || e.Epoch > r.View.Epoch || awaitsRole:
		// Defer the request until this replica learns the view of the request's epoch, and its role in it.
		b.Later = e.Caller
		b.LaterEpoch = e.Epoch
	case e.Epoch < r.View.Epoch || r.View.Leader == r.Self:
		// Ignore the request: the sender's view is out of date, and it will learn the new view through Raft.
	default:
		r.Backing.Asked = e.Caller
		r.Backing.Upstream = nil
	}
}

// reportPosition tells the leader where the backup's log ends, once the disk has stored every submitted write. A new
// stream ends a snapshot that the previous one had begun.
func reportPosition(r *State, out []Effect) []Effect {
	out = abandonSnapshot(r, out)

	if r.Damage.Reason != "" || r.Log.Applied != r.Log.Submitted || r.Log.Wiping != 0 {
		return out
	}

	out = append(out, Effect{Kind: SendPosition, Caller: r.Backing.Asked, Epoch: r.View.Epoch, LSN: r.Log.Applied,
		LastEpoch: shard.EpochAt(r.Log.History, r.Log.Submitted)})

	r.Backing.Upstream = r.Backing.Asked
	r.Backing.UpstreamEpoch = r.View.Epoch
	r.Backing.Matched = false
	r.Backing.Asked = nil

	return out
}

// reportCopy tells the leader where the log of a learner ends that is also the witness. Both roles share the witness's
// stream, on which the leader repeats its question until it has this response (rule R96).
func reportCopy(r *State, e *Event, out []Effect) []Effect {
	idle := r.Log.Applied == r.Log.Submitted && r.Log.Wiping == 0 && !r.Backing.Filling
	if !keeps(r) || !r.Learning || !fromLeader(r, e) || !idle || r.Damage.Reason != "" {
		return out
	}

	return append(out, Effect{Kind: SendPosition, Caller: e.Caller, Epoch: r.View.Epoch, LSN: r.Log.Applied,
		LastEpoch: shard.EpochAt(r.Log.History, r.Log.Applied), OfCopy: true})
}

// receiveEntries submits the leader's entries to the disk and records the leader's applied LSN. It skips entries that
// the log already has, and rejects a gap (invariant I2).
func receiveEntries(r *State, e *Event, out []Effect) []Effect {
	if !fromLeader(r, e) || !r.Known || r.Backing.Filling {
		return out
	}

	// The leader sends entries or its applied LSN only after it has compared its log with this backup's. So this event
	// shows that the logs match (rule R24). A learner does not count as compared, because it may still be missing
	// writes. Its log is compared again once it has become the backup. The same goes for a doubtful backup that is
	// out of sync (rule R102).
	r.Backing.Matched = true
	if !r.Verified && !r.Learning && (!r.Doubtful || r.View.InSync) {
		r.Verified = true
		r.Doubtful = false
		out = append(out, notify(r, shard.LogsCompared))
	}

	if e.Kind == LeaderTold {
		r.Backing.LeaderApplied = max(r.Backing.LeaderApplied, e.LSN)
		return out
	}
	r.Backing.LeaderApplied = max(r.Backing.LeaderApplied, e.Applied)

	fresh := e.Entries
	for len(fresh) > 0 && fresh[0].LSN <= r.Log.Submitted {
		fresh = fresh[1:]
	}

	n := 0
	next := r.Log.Submitted + 1
	for n < len(fresh) && fresh[n].LSN == next {
		n++
		next++
	}

	fresh, afterGap := fresh[:n:n], fresh[n:]
	switch {
	case len(fresh) > 0:
		remember(&r.Log.Window, fresh, nodesNeeded(r))
		out = persist(&r.Log, fresh, out)
	case len(afterGap) == 0 && r.Log.DiskError == "" && r.Log.Applied == r.Log.Submitted:
		// Only duplicates arrived, so no DiskStored event will trigger the ack.
		out = append(out, ackLog(r, r.Log.Applied))
	}

	switch {
	case r.Log.DiskError != "":
		out = append(out, streamError(r, e.Caller, shard.DiskError, r.Log.DiskError))
	case len(afterGap) > 0:
		reason := fmt.Sprintf("append rejected: expected the leader's next write to have LSN %d, found %d",
			next, afterGap[0].LSN)
		out = append(out, streamError(r, e.Caller, shard.Unavailable, reason))
	}

	return out
}

// Fetching is a backup's progress in completing its log from the witness's suffix, so that it can take over (rule R47).
// This state is discarded when the epoch ends.
type Fetching struct {
	AskedAt int64           // when the witness was last asked; 0 if it must be asked now
	Wanted  bool            // the lease session has just asked for a fetch, or the last response left more to fetch
	Fit     shard.SuffixFit // how this log compared with the suffix in the last response; 0 before any
}

// receiveSuffix handles the witness's response to a fetch. It submits the entries that continue this backup's log.
func receiveSuffix(r *State, e *Event, out []Effect) []Effect {
	f := &r.Backing.Fetch
	if e.Kind != SuffixCame || e.Epoch != r.View.Epoch || r.View.Backup != r.Self || r.Damage.Reason != "" {
		return out
	}

	if r.Backing.Filling { // the snapshot could end before the suffix does (rule R77)
		return append(abandonSnapshot(r, out), postpone(r, takingOver))
	}

	f.AskedAt = 0
	f.Fit = shard.FitSuffix(e.Suffix, r.Log.History, r.Log.Submitted)
	if r.Doubtful && e.Suffix.Marker == 0 { // such a suffix does not show where the leader's log ends (rule R102)
		f.Fit = shard.LogLacks
	}
	f.Wanted = f.Fit == shard.LogShorter
	if f.Fit == shard.LogComplete {
		r.Log.Shared = max(r.Log.Shared, e.Suffix.End)
	}
	if f.Fit != shard.LogShorter || len(e.Entries) == 0 || e.Entries[0].LSN != r.Log.Submitted+1 {
		return out
	}

	remember(&r.Log.Window, e.Entries, nodesNeeded(r))
	out = persist(&r.Log, e.Entries, out)
	r.Backing.Ages = Ages{At: e.Now, LSNs: e.Ages}

	if r.Log.Submitted == e.Suffix.End {
		*f = Fetching{Fit: shard.LogComplete}
		r.Log.Shared = e.Suffix.End
	}

	return out
}

// advanceFetch asks the witness for the next chunk of its suffix or, once this backup's log is complete, reports that
// it may take over. It does neither until the disk has stored everything, so that a new leader always has all
// acknowledged writes on disk.
func advanceFetch(r *State, e *Event, out []Effect) []Effect {
	f := &r.Backing.Fetch
	asked := e.Kind == FetchDue && e.Epoch == r.View.Epoch
	if r.Damage.Reason != "" || r.Log.Applied != r.Log.Submitted || r.Log.Wiping > 0 {
		return out
	}

	if f.Fit == shard.LogComplete {
		if asked || e.Kind == SuffixCame || e.Kind == DiskStored {
			out = append(out, notify(r, shard.SuffixJoined))
		}
		return out
	}

	node := r.View.Witness.Node
	stream := linkTo(r, node).Stream
	hopeless := f.Fit == shard.LogLacks || f.Fit == shard.LogDiverged
	due := f.AskedAt == 0 && !hopeless || e.Now-f.AskedAt >= AskEvery
	wanted := asked || f.Wanted
	if wanted && due && stream != 0 {
		f.AskedAt = e.Now
		f.Wanted = false
		out = append(out, Effect{Kind: SendFetch, To: node, Stream: stream, Epoch: r.View.Epoch, LSN: r.Log.Applied})
	}

	return out
}
