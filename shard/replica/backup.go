package replica

import (
	"fmt"

	"tandem/shard"
)

// A backup or a learner receives the log on a stream, which the leader opens (rule R15):
//
//  1. The leader sends a position request, which asks where this replica's log ends (onPositionRequest).
//  2. The replica responds once its disk is idle (reportPosition). The new stream is then Backing.Upstream.
//  3. If that position is in the leader's log, the leader sends the entries after it (receiveEntries), and its applied
//     LSN (receiveApplied). Otherwise it first sends a snapshot (onSnapshotEvent).
//  4. The replica acks what its disk has synced (onDiskStored).

// fromLeader reports whether an event reached a backup on its current stream. Anything that was sent on an older stream
// or in an older epoch is ignored (rule R15).
func fromLeader(r *State, e *Event) bool {
	return e.Caller == r.Backing.Upstream && e.Epoch >= r.Backing.UpstreamEpoch && r.View.Leader != r.Self
}

// onPositionRequest accepts, defers or ignores a position request. The request opens a new stream, so a backup that
// accepts it ignores the previous stream from then on (rule R15). reportPosition sends the response.
func onPositionRequest(r *State, e *Event) {
	requests := &r.PositionRequests
	if e.Epoch >= requests.Newest.Epoch {
		requests.ArrivedAt = e.Now // even a duplicate shows that the leader still wants a response
	}

	request := PositionRequest{Epoch: e.Epoch, Stream: e.Stream}
	if !isNewer(request, requests.Newest) { // a duplicate, or an older connection has delivered it late
		return
	}
	requests.Newest = request
	requests.Shared = LogEnd{LSN: e.LSN, History: e.History}

	awaitsView := !r.Known || e.Epoch > r.View.Epoch
	awaitsRole := e.Epoch == r.View.Epoch && !HasRole(r) && !isWitness(r) // it may yet become the learner
	switch {
	case awaitsView || awaitsRole: // resumePositionRequest takes the request up again
		requests.Deferred = e.Caller
		requests.DeferredEpoch = e.Epoch
	case e.Epoch < r.View.Epoch || r.View.Leader == r.Self:
		// Ignore the request: the sender's view is out of date, and it will learn the new view through Raft.
	default:
		r.Backing.PositionOwedTo = e.Caller
		r.Backing.Upstream = nil
	}
}

// isNewer reports whether the position request a was sent after b.
func isNewer(a, b PositionRequest) bool {
	return a.Epoch > b.Epoch || (a.Epoch == b.Epoch && a.Stream > b.Stream)
}

// resumePositionRequest accepts or drops a deferred position request, after a change of view. A replica without a
// role keeps a request of the new epoch waiting, because it may still become the learner in that epoch.
func resumePositionRequest(r *State) {
	requests := &r.PositionRequests
	outdated := requests.DeferredEpoch < r.View.Epoch
	due := requests.DeferredEpoch == r.View.Epoch && (HasRole(r) || isWitness(r))
	if !outdated && !due {
		return
	}

	if due && r.View.Leader != r.Self {
		r.Backing.PositionOwedTo = requests.Deferred
	}
	requests.Deferred = nil
	requests.DeferredEpoch = 0
}

// reportPosition tells the leader where the backup's log ends, and makes the stream of the request the current one. It
// waits until the disk is idle, because the leader takes the position for an ack. A corrupt replica does not respond.
func reportPosition(r *State, out []Effect) []Effect {
	out = abandonSnapshot(r, out) // it belongs to the previous stream
	if r.Damage.Reason != "" || !isDiskIdle(&r.Log) {
		return out
	}

	b := &r.Backing
	b.Upstream = b.PositionOwedTo
	b.UpstreamEpoch = r.View.Epoch
	b.Receiving = NothingYet
	b.PositionOwedTo = nil

	return append(out, Effect{Kind: SendPosition, Caller: b.Upstream, Epoch: r.View.Epoch, LSN: r.Log.Applied,
		LastEpoch: shard.EpochAt(r.Log.History, r.Log.Applied)})
}

// reportCopy responds to a position request on a node that is both the witness and the learner (rule R96). The two
// roles share one stream, so the request has two responses: serveSuffix says where the witness's suffix ends, and this
// function where the learner's log ends. It need not remember the request, because the leader repeats it.
func reportCopy(r *State, e *Event, out []Effect) []Effect {
	hasBothRoles := isWitness(r) && r.Standing == Learning
	hasPosition := isDiskIdle(&r.Log) && !ReceivesSnapshot(r) && r.Damage.Reason == ""
	if !hasBothRoles || !hasPosition || !fromLeader(r, e) {
		return out
	}

	return append(out, Effect{Kind: SendPosition, Caller: e.Caller, Epoch: r.View.Epoch, LSN: r.Log.Applied,
		LastEpoch: shard.EpochAt(r.Log.History, r.Log.Applied), OfCopy: true})
}

// receiveEntries submits the leader's entries to the disk. It skips those that the log already has, and refuses those
// after a gap (invariant I2). The ack follows when the disk has synced them (invariant I1).
func receiveEntries(r *State, e *Event, out []Effect) []Effect {
	if !acceptsLog(r, e) {
		return out
	}
	out = followLeader(r, e.Applied, out)

	fresh, afterGap := splitAtGap(e.Entries, r.Log.Submitted)
	if len(fresh) > 0 {
		remember(&r.Log.Window, fresh, nodesNeeded(r))
		out = persist(&r.Log, fresh, out)
	}

	switch {
	case r.Log.DiskError != "":
		return append(out, streamError(r, e.Caller, shard.DiskError, r.Log.DiskError))
	case len(afterGap) > 0:
		reason := fmt.Sprintf("append rejected: expected the leader's next write to have LSN %d, found %d",
			r.Log.Submitted+1, afterGap[0].LSN)
		return append(out, streamError(r, e.Caller, shard.Unavailable, reason))
	case r.Log.Applied == r.Log.Submitted: // only duplicates arrived, so no DiskStored event will trigger the ack
		return append(out, ackLog(r, r.Log.Applied))
	}

	return out
}

// receiveApplied handles the leader's applied LSN when it comes without entries.
func receiveApplied(r *State, e *Event, out []Effect) []Effect {
	if !acceptsLog(r, e) {
		return out
	}

	return followLeader(r, e.LSN, out)
}

// acceptsLog reports whether the entries or the applied LSN of an event refer to this replica's log. During a snapshot
// they do not, because that log is being replaced.
func acceptsLog(r *State, e *Event) bool {
	return fromLeader(r, e) && r.Known && !ReceivesSnapshot(r)
}

// followLeader records the leader's applied LSN. A leader sends it only after it has compared the logs, so its arrival
// also shows that they match (rule R24).
func followLeader(r *State, applied uint64, out []Effect) []Effect {
	r.Backing.Receiving = LogEntries
	r.Backing.LeaderApplied = max(r.Backing.LeaderApplied, applied)
	if verify(r) {
		out = append(out, notify(r, shard.LogsCompared))
	}

	return out
}

// splitAtGap returns the entries that continue a log which ends at the LSN last, and those that follow a gap. It drops
// the leading entries that the log already has.
func splitAtGap(entries []shard.Entry, last uint64) (fresh, afterGap []shard.Entry) {
	for len(entries) > 0 && entries[0].LSN <= last {
		entries = entries[1:]
	}

	n := 0
	for n < len(entries) && entries[n].LSN == last+1 {
		n++
		last++
	}

	return entries[:n:n], entries[n:]
}
