package replica

import "tandem/shard"

// Fetching is a backup's progress in completing its log from the witness's suffix, so that it can take over (rule R47).
// This state is discarded when the epoch ends.
type Fetching struct {
	AskedAt int64           // when the witness was last asked; 0 if it must be asked now
	Wanted  bool            // the lease session has just asked for a fetch, or the last response left more to fetch
	Fit     shard.SuffixFit // how this log compared with the suffix in the last response; 0 before any
}

// receiveSuffix handles the witness's response to a fetch. It submits the entries that continue this backup's log.
func receiveSuffix(r *State, e *Event, out []Effect) []Effect {
	if e.Epoch != r.View.Epoch || r.View.Backup != r.Self || r.Damage.Reason != "" {
		return out
	}
	if ReceivesSnapshot(r) { // the snapshot could end before the suffix does (rule R77)
		return append(abandonSnapshot(r, out), postpone(r, takingOver))
	}

	// Compare the log with the suffix. One without a marker does not show where the leader's log ends, so it cannot
	// resolve a doubt (rule R102).
	f := &r.Backing.Fetch
	f.Fit = shard.FitSuffix(e.Suffix, r.Log.History, r.Log.Submitted)
	if IsDoubtful(r) && e.Suffix.Marker == 0 {
		f.Fit = shard.LogLacks
	}
	f.AskedAt = 0
	f.Wanted = f.Fit == shard.LogShorter
	if f.Fit == shard.LogComplete {
		r.Log.Shared = max(r.Log.Shared, e.Suffix.End)
	}

	continuesLog := len(e.Entries) > 0 && e.Entries[0].LSN == r.Log.Submitted+1
	if f.Fit != shard.LogShorter || !continuesLog {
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
	if r.Damage.Reason != "" || !isDiskIdle(&r.Log) {
		return out
	}

	asked := e.Kind == FetchDue && e.Epoch == r.View.Epoch
	if f.Fit == shard.LogComplete {
		if asked || e.Kind == SuffixCame || e.Kind == DiskStored {
			out = append(out, notify(r, shard.SuffixJoined))
		}
		return out
	}

	witness := r.View.Witness.Node
	stream := linkTo(r, witness).Stream
	hopeless := f.Fit == shard.LogLacks || f.Fit == shard.LogDiverged
	due := (f.AskedAt == 0 && !hopeless) || e.Now-f.AskedAt >= AskEvery
	wanted := asked || f.Wanted
	if !wanted || !due || stream == 0 {
		return out
	}
	f.AskedAt = e.Now
	f.Wanted = false

	return append(out, Effect{Kind: SendFetch, To: witness, Stream: stream, Epoch: r.View.Epoch, LSN: r.Log.Applied})
}
