package replica

import (
	"slices"

	"tandem/shard"
)

// Step is the replication protocol: it takes a replica's state and an event and returns the state after it, with the
// effects appended to out. It has no clock, no disk and no network; a state that went in is spent.
//
// Each event only notes what happened. Then, whatever happened, the same steps bring the replica forward: a backup that
// is not in sync is fed, what is sequenced is sent to the backup, what the backup has stored is handed to the disk,
// what is applied is answered, and who asked is told. A write that another event follows at once is sequenced, and goes
// on with that.
func Step(r State, e *Event, out []Effect) (State, []Effect) {
	reason, logged := NotServing(&r, e.Now), []shard.Entry(nil)
	r.NotServingSince = shard.Since(r.NotServingSince, reason != "", e.Now) // time alone may have changed it
	r.Log.Window, r.Cache = forget(r.Log.Window, e.Now, expiredLSN(&r.Log.Ages)), cacheUser(&r, e, reason == "")
	switch kindOf(&r, e, reason) {
	case WriteAsked:
		current, at := newest(&r, e)
		result, record := decide(&e.Change, current, shard.Weigh(e.Change.Match, e.Change.Unless, current))
		r, logged, out = sequence(r, e, turnAway(&r, e, aged(&r, e, reason)), decision{result, record, at}, out)
	case GetAsked:
		r.Waiting, out = answerRead(&r, e, turnAway(&r, e, aged(&r, e, reason)), out)
	case CountAsked, PageAsked:
		r, out = holdCount(r, e, turnAway(&r, e, aged(&r, e, reason)), out)
	case DiskStored, DiskWiped:
		r, out = noteStored(r, e, out)
	case DiskRefuses, DataDamaged:
		r, out = noteDisk(r, e, out)
	case ViewLearnt:
		r, out = learn(r, e, out)
		r.Log.Window = forgetBehind(r.Log.Window, max(r.Log.Submitted, r.Leading.Next))
	case LeaseCame, DrainAsked, DrainOff, NodeStopping:
		r = noteTerms(r, e)
	case StreamUp, StreamDown:
		r = noteStream(r, e)
	case PeerPosition:
		r, out = compareLogs(r, e, out)
	case PeerStored, PeerStoredPiece, PeerStreamError:
		r, out = notePeer(r, e, out)
	case FeedDone, FeedFailed:
		r, out = noteFeed(r, e, out)
		r.Repair.CatchUp = judgeCatchUp(&r)
	case PositionAsked:
		r, out = noteAsk(r, e, out)
	case EntriesCame, LeaderTold:
		r, logged, out = takeEntries(r, e, out)
	case SnapshotBegun, SnapshotCame, SnapshotSummed, SnapshotEnded:
		r, logged, out = fill(r, e, shard.DigestOf(e.Records), out)
	case AgesCame:
		r.Log.Ages = noteAges(&r, e)
	case ScrubDue:
		r.Scrub, out = beginScrub(&r, e, out)
	case ScrubCame, ShardScanned:
		r.Scrub, out = joinScrub(&r, e, out)
		r.Scrub, out = judgeScrub(&r, e, out)
	case Ticked:
		r, out = tell(r, out)
	case ReadFailed, ReadDue, ReadsWell:
		r, out = noteReading(r, e, out)
	}
	r.Log.Window, r.Cache = remember(r.Log.Window, logged, touched(&r)), writeThrough(r.Cache, &r.Log)
	r.Log.Window = startAging(&r, e.Now)
	r.Log.Overlay = dropWritten(showStored(r.Log.Overlay, r.Log.Applied), e.Written, r.Log.Wiping)
	if r.View.Leader == r.Self && !e.More {
		if !r.View.InSync {
			r, out = feedLast(advanceRepair(r, e.Now, out))
			r.Repair.CatchUp = throttle(&r, e.Now)
		}
		r.Stream, out = send(&r, out)
		r.Log, out = submit(&r, e.Now, out)
	}
	r.Leading.Feeding, out = giveBack(&r, out)
	reason = NotServing(&r, e.Now)
	r.NotServingSince = shard.Since(r.NotServingSince, reason != "", e.Now)
	r.Leading.Pending, r.Waiting, out = release(&r, e.Now, reason == "", out)
	r.Leading, r.Stream, out = finish(&r, e.Now, out)
	if r.Damage.Reason != "" || r.Backing.Asked != nil {
		r, out = settle(r, out)
	}
	return r, out
}

// NotServing says why a replica may not answer for its shard at now, and "" if it may. It is asked after what was read
// (rule R1), with a time that was sampled after it.
func NotServing(r *State, now int64) string {
	leads := r.View.Leader == r.Self
	switch {
	case !r.Known:
		return "this node has not learnt who leads the shard since it started"
	case r.Stopping:
		return "this node is stopping"
	case r.Damage.Reason != "":
		return "this node's data of the shard is damaged: " + r.Damage.Reason
	case !leads && !r.View.InSync:
		return "this replica is not in sync"
	case r.Restarted:
		return "this node restarted as the leader; the backup " + r.Peer + " takes over"
	case leads && r.Leading.Draining:
		return "the leadership is being handed to " + r.Peer
	case leads && r.Log.Applied < r.Leading.Takeover:
		return "the new leader is storing what it was sent as backup"
	case !leads && !r.Backing.Compared && now < r.LeaseUntil: // it may lack what it once said to be stored (rule R24)
		return "this node restarted, and the leader " + r.Peer + " has not compared the logs yet"
	case r.View.InSync || r.Repair.AckRequired: // rule R4
		if now < r.LeaseUntil {
			return ""
		}
		return "no lease from " + r.Peer
	case now < r.FreeFrom: // rule R5
		return "this node has just begun to lead alone, and " + r.Peer + " may still hold a lease"
	}
	return ""
}

// turnAway returns what becomes of a request that this replica may not answer, for a reason or because its peer leads
// the shard; nil if it may. A get or a write for the leader is passed on to it, once, so that who cannot reach the
// leader is served all the same (rule R21).
func turnAway(r *State, e *Event, reason string) *Effect {
	stuck := r.NotServingSince > 0 && e.Now-r.NotServingSince > shard.StuckFor
	elsewhere := r.Known && r.View.Leader != r.Self && (e.Kind == WriteAsked || e.Kind == GetAsked)
	reply := shard.Reply{Reason: reason}
	switch {
	case elsewhere && e.Kind == WriteAsked && !e.Relayed && e.Now > e.Deadline:
		// once it is passed on, nobody knows whether it was done
		reply.Refusal, reply.Reason = shard.Overdue, "the deadline had passed before the write was passed on"
	case elsewhere && r.Stream.Number != 0 && !e.Relayed:
		return &Effect{Kind: Relay, Stream: r.Stream.Number, Asked: e}
	case elsewhere && r.Stream.Number == 0 && stuck:
		reply.Refusal, reply.Reason = shard.Stuck,
			r.Peer+", which leads the shard, cannot be reached, and this replica cannot take over: "+reason
	case elsewhere:
		reply.Refusal, reply.Reason = shard.NotLeader, r.Peer+" leads the shard"
	case reason == "":
		return nil
	case stuck:
		reply.Refusal = shard.Stuck
	default:
		reply.Refusal = shard.Unavailable
	}
	return &Effect{Kind: Answer, Caller: e.Caller, Reply: reply}
}

// release answers what is applied: the leader's own writes in LSN order, and whatever waited for them if the replica
// may answer (free). A backup goes by what its leader has applied: its own log may run ahead of it (rule R2).
func release(r *State, now int64, free bool, out []Effect) ([]Pending, []Waiting, []Effect) {
	horizon := r.Backing.LeaderApplied
	if r.View.Leader == r.Self {
		horizon = r.Log.Applied
	}
	n := 0
	for n < len(r.Leading.Pending) && r.Leading.Pending[n].Entry.LSN <= r.Log.Applied {
		p := &r.Leading.Pending[n]
		out = append(out, Effect{Kind: Answer, Caller: p.Caller, Reply: shard.Reply{Result: p.Entry.Result,
			Touched: p.Touched, Record: recordOf(p.Entry)}})
		n++
	}
	held := r.Waiting[:0]
	for _, w := range r.Waiting {
		switch {
		case w.LSN <= horizon && free:
			out = append(out, Effect{Kind: Answer, Caller: w.Caller, Reply: w.Reply})
		case w.Until > now:
			held = append(held, w)
		default: // nobody waits any more, but the connection's books must balance
			late := shard.Reply{Refusal: shard.Unavailable, Reason: "it could not be confirmed in time"}
			out = append(out, Effect{Kind: Answer, Caller: w.Caller, Reply: late})
		}
	}
	clear(r.Waiting[len(held):])
	return slices.Delete(r.Leading.Pending, 0, n), held, out
}

// settle drops a damaged copy once nothing rests on it. For a stream that asked it drops a snapshot that was broken
// off, and tells the end of the log once all of it is stored.
func settle(r State, out []Effect) (State, []Effect) {
	leads := r.View.Leader == r.Self
	if r.Damage.Reason != "" && r.Known && r.Damage.Epoch == 0 {
		r.Damage.Epoch = r.View.Epoch
		out = append(out, Effect{Kind: Notify, Notice: shard.CopyDamaged, Epoch: r.Damage.Epoch})
	}

	// Nothing rests on this replica, so it begins with nothing. A disputed one may be the only one with some users, and
	// so may one whose peer has an earlier release, which could have been refilled short (rule R28).
	unused := r.Damage.Reason != "" && r.Known && !leads && !r.View.InSync && r.View.Epoch > r.Damage.Epoch
	unproven := r.Scrub.Compared == 0 && r.Damage.Reason != shard.Discarded
	if unused && unproven && r.Scrub.OldPeer && r.Scrub.Dispute == "" {
		r.Scrub.Dispute = r.Name + "'s is corrupt, and " + r.Peer + "'s cannot be shown to be complete, since it ran " +
			"an earlier release"
	}
	if unused && r.Scrub.Dispute == "" && (!unproven || r.Stream.Number != 0) { // the stream tells the peer's release
		r.Damage = Damage{At: r.Damage.At}
		r.Log = Log{DiskError: r.Log.DiskError, Wiping: r.Log.Wiping + 1}
		r.Backing.Upstream, r.Backing.Filling = nil, false
		out = append(out, Effect{Kind: Drop}, Effect{Kind: Notify, Notice: shard.CopyRestored, Epoch: r.View.Epoch})
	}
	if r.Backing.Asked != nil && r.Backing.Filling { // of a snapshot, however it was broken off, nothing counts
		r.Backing.Filling, r.Backing.Filled, r.Log.Wiping = false, nil, r.Log.Wiping+1
		out = append(out, Effect{Kind: Wipe})
	}
	if r.Backing.Asked != nil && r.Damage.Reason == "" && r.Log.Applied == r.Log.Submitted && r.Log.Wiping == 0 {
		ends := uint64(0)
		if n := len(r.Log.History); n > 0 {
			ends = r.Log.History[n-1].Epoch
		}
		out = append(out, Effect{Kind: SendPosition, Caller: r.Backing.Asked, Epoch: r.View.Epoch, LSN: r.Log.Applied,
			LastEpoch: ends})
		r.Backing.Upstream, r.Backing.UpstreamEpoch, r.Backing.Asked = r.Backing.Asked, r.View.Epoch, nil
	}
	return r, out
}

// finish asks where the backup's log ends, says that the backup has owed a "stored" for too long, and asks for a tick
// while more of that may be due. It returns what it changes of the leader's state.
func finish(r *State, now int64, out []Effect) (Leading, Stream, []Effect) {
	leading, stream, gap := r.Leading, r.Stream, now-r.Leading.LookedAt
	if !r.Known || r.View.Leader != r.Self || r.Restarted {
		return leading, stream, out
	}
	owes := len(r.Leading.Pending) > 0 && r.Stream.PeerStored < r.Leading.Next && (r.View.InSync || r.Repair.AckRequired)
	comparing := r.Stream.Number != 0 && !r.Stream.Agreed && !r.Repair.Compared && r.Damage.Reason == ""
	leading.LookedAt = now
	switch {
	case !owes:
		leading.LateFrom = 0
	case r.Leading.LateFrom == 0:
		leading.LateFrom = now
	case gap > shard.PauseGap: // this process was paused: the backup's word may have been waiting here
		leading.LateFrom = min(now, r.Leading.LateFrom+gap)
	case now-r.Leading.LateFrom <= r.Leading.StoredFor:
	case r.Stream.Number == 0:
		out = append(out, Effect{Kind: Notify, Notice: shard.BackupCutOff, Epoch: r.View.Epoch})
	case r.Leading.BackupError == "":
		out = append(out, Effect{Kind: Notify, Notice: shard.BackupLate, Epoch: r.View.Epoch})
	default:
		out = append(out, Effect{Kind: Notify, Notice: shard.BackupTimedOut, Epoch: r.View.Epoch})
	}
	if comparing && (r.Stream.AskedAt == 0 || now-r.Stream.AskedAt >= AskEvery) {
		stream.AskedAt, stream.AskedIn = now, r.View.Epoch
		out = append(out, Effect{Kind: SendAsk, Stream: r.Stream.Number, Epoch: r.View.Epoch})
	}
	if r.Leading.Draining && len(r.Leading.Pending) == 0 && r.Log.Applied == r.Leading.Next && r.Stream.Agreed &&
		r.Stream.PeerStored >= r.Leading.Next {
		out = append(out, Effect{Kind: Notify, Notice: shard.Drained, Epoch: r.View.Epoch})
	}
	untold := r.Stream.Agreed && r.Stream.AppliedSent < r.Log.Applied
	if !r.Leading.Alarm && (untold || owes || comparing || r.Repair.AckRequired || r.Repair.Compared ||
		r.Leading.Draining) {
		leading.Alarm = true
		out = append(out, Effect{Kind: SetAlarm})
	}
	return leading, stream, out
}

// noteStored takes the disk's word for its log up to LSN. A backup says so to its leader, by the stream on which it was
// compared (rule R15).
func noteStored(r State, e *Event, out []Effect) (State, []Effect) {
	switch {
	case e.Kind == DiskWiped:
		r.Log.Wiping--
	case r.Log.Wiping > 0: // of what was there before
		return r, out
	}
	late := r.Log.Applied < r.Leading.Takeover
	r.Log.Applied = min(max(r.Log.Applied, e.LSN), r.Log.Submitted)
	if late {
		r.CompleteSince = e.Now
	}
	kind := SendStored
	if r.Backing.Filling {
		kind = SendStoredPiece
	}
	if r.View.Leader != r.Self && r.Backing.Upstream != nil && r.Log.Wiping == 0 &&
		(!r.Backing.Filling || e.Kind == DiskStored) {
		out = append(out, Effect{Kind: kind, Caller: r.Backing.Upstream, Epoch: r.View.Epoch, LSN: r.Log.Applied})
	}
	return r, out
}

// noteDisk keeps the disk's error. A backup tells its leader, which would otherwise sequence writes that nobody can
// store. A replica whose data is damaged serves nothing until it has been filled again.
func noteDisk(r State, e *Event, out []Effect) (State, []Effect) {
	if e.Kind == DataDamaged {
		if r.Damage.Reason == "" {
			r.Damage.At = e.Now
			out = append(out, Effect{Kind: Notify, Notice: shard.CopyDamaged, Epoch: r.View.Epoch})
		}
		r.Damage.Reason, r.Backing.Upstream = e.Reason, nil // nothing is added to what is damaged
		return r, out
	}
	r.Log.DiskError = e.Reason
	switch {
	case r.View.Leader == r.Self || r.Backing.Upstream == nil || r.Backing.Filling:
	case r.Log.DiskError == "":
		out = append(out, Effect{Kind: SendStored, Caller: r.Backing.Upstream, Epoch: r.View.Epoch, LSN: r.Log.Applied})
	default:
		out = append(out, Effect{Kind: SendStreamError, Caller: r.Backing.Upstream, Epoch: r.View.Epoch,
			Reply: shard.Reply{Refusal: shard.DiskError, Reason: r.Log.DiskError}})
	}
	return r, out
}
