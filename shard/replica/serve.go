package replica

import (
	"fmt"
	"slices"

	"tandem/shard"
)

var attributesInactive = fmt.Sprintf("attributes and the operation replace need protocol version %d, which this "+
	"cluster activates ten minutes after its last node was upgraded", shard.AttributesSince)

// NotServing returns why a replica may not serve requests at time now, or "" if it may. A caller must first read the
// data, then read the clock, and then call NotServing, so that a valid lease proves that the data was current when it
// was read (rule R1).
func NotServing(r *State, now int64) string {
	isLeader := r.View.Leader == r.Self

	switch {
	case notHere(r):
		return "this node holds no replica of the shard"
	case !r.Known:
		return "this node has not learned who leads the shard since it started"
	case r.Stopping:
		return "this node is stopping"
	case r.Damage.Reason != "":
		return "this node's replica of the shard is corrupt: " + r.Damage.Reason
	case !isLeader && !r.View.InSync:
		return "this replica is not in sync"
	case r.Doubtful:
		return "this node's WAL ended in a torn or garbled write; waiting to compare logs with the shard's second disk"
	case r.Restarted:
		return "this node restarted while it was the leader; waiting for the backup " + r.Peer + " to take over"
	case isLeader && r.Leading.Draining && r.Learner != nil && r.Learner.Drain > 0:
		return "the shard's backup is being replaced by " + r.Learner.Name
	case isLeader && r.Leading.Draining:
		return "the leadership is being handed to " + r.Peer
	case isLeader && r.Log.Applied < r.Leading.Takeover: // rule R10
		return "the new leader is still storing the writes that it received as backup"
	case isLeader && r.Log.Wiping > 0: // rule R59
		return "the new leader is still deleting an incomplete snapshot"
	case !isLeader && !r.Verified && now < r.LeaseUntil: // a restarted backup may have lost writes (rule R24)
		return "this node restarted, and the leader " + r.Peer + " has not compared the logs yet"
	case r.Witness != nil && r.Repair.AckRequired, r.Leading.Uncompared: // rule R48
		return "the backup " + r.Peer + " is being readmitted as an in-sync replica"
	case r.Witness != nil && (!r.Witness.Level || now >= r.Witness.LeaseUntil): // rules R43, R45
		return "the backup " + r.Peer + " is out of sync, and the witness " + r.Witness.Name + " is not ready"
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

// divert returns the effect that keeps a request from its handler, or nil if there is none or the event is no request.
// reason is the result of NotServing.
func divert(r *State, e *Event, reason string) *Effect {
	if !isRequest(e.Kind) {
		return nil
	}

	// Attributes are refused until they are active (rule R66). So is their relay, because the connection to a leader of
	// an earlier release would drop them. But a replica that cannot serve gives its usual refusal: it may only have yet
	// to learn the cluster's version.
	diverted := rejectOrRelay(r, e, reason)
	proceeds := diverted == nil || diverted.Kind == Relay
	tooEarly := !e.Features.Attributes && writesUser(e) && shard.NeedsAttributes(e.Change.Op, e.Change.Attributes)
	if !proceeds || !tooEarly {
		return diverted
	}
	if e.Cluster != nil && e.Cluster.Activating {
		return new(refuse(e, shard.Busy, "the new cluster accepts attributes once all nodes have joined"))
	}

	return new(refuse(e, shard.Unsupported, attributesInactive))
}

// isRequest reports whether a replica must be serving to handle a kind of event.
func isRequest(kind EventKind) bool {
	return kind == WriteAsked || kind == GetAsked || kind == CountAsked || kind == PageAsked || kind == ChangesAsked ||
		kind == BarrierAsked
}

// rejectOrRelay returns nil if this replica may serve a request. Otherwise it returns the effect that rejects or relays
// the request. reason is the result of NotServing. A backup relays gets and writes to the leader, so that a client that
// cannot reach the leader is still served. A request is relayed at most once (rule R21).
func rejectOrRelay(r *State, e *Event, reason string) *Effect {
	// A read that began before this replica was known to have every acknowledged write may have missed some of them
	// (rule R1).
	if reason == "" && e.Began > 0 && e.Began < r.CompleteSince {
		reason = "the read began before this replica took its current role as leader or backup"
	}

	stuck := r.NotServingSince > 0 && e.Now-r.NotServingSince > shard.StuckFor
	byID := e.Kind == WriteAsked || e.Kind == GetAsked
	forLeader := r.Known && r.View.Leader != r.Self && byID

	switch {
	case notHere(r):
		return new(refuse(e, shard.NotHere, fmt.Sprintf("%s holds no replica of shard %d", r.Name, r.Shard)))
	case forLeader && e.Kind == WriteAsked && !e.Relayed && e.Now > e.Deadline:
		// Reject the expired write here, so that the caller knows that it was not executed. Once relayed, its outcome
		// could remain unknown.
		return new(refuse(e, shard.Overdue, "deadline passed before the write was relayed to the leader"))
	case forLeader && r.Stream.Number != 0 && !e.Relayed:
		return &Effect{Kind: Relay, To: r.View.Leader, Stream: r.Stream.Number, Asked: e}
	case forLeader && r.Stream.Number == 0 && stuck:
		reason = "the leader " + r.Peer + " cannot be reached, and this replica cannot take over: " + reason
		return new(refuse(e, shard.Stuck, reason))
	case forLeader:
		return new(refuse(e, shard.NotLeader, r.Peer+" leads the shard"))
	case reason == "":
		return nil
	case stuck:
		return new(refuse(e, shard.Stuck, reason))
	}

	return new(refuse(e, shard.Unavailable, reason))
}

// holdBack makes the response to a request wait until the log is committed up to an LSN.
func holdBack(r *State, e *Event, lsn uint64, reply shard.Reply) {
	r.Waiting = append(r.Waiting, Waiting{LSN: lsn, Until: e.Now + WaitFor, Caller: e.Caller, Reply: reply})
}

// respond answers the pending writes that are now applied, in LSN order. If the replica is serving, it also sends the
// held-back responses that waited for those writes.
func respond(r *State, now int64, out []Effect) []Effect {
	serving := NotServing(r, now) == "" // the event may have changed that
	r.NotServingSince = shard.Since(r.NotServingSince, !serving, now)

	n := 0
	for n < len(r.Leading.Pending) && r.Leading.Pending[n].Entry.LSN <= r.Log.Applied {
		p := &r.Leading.Pending[n]
		out = append(out, Effect{Kind: Answer, Caller: p.Caller,
			Reply: shard.Reply{Result: p.Entry.Result, Touched: p.Touched, Record: shard.RecordOf(p.Entry)}})
		n++
	}
	r.Leading.Pending = slices.Delete(r.Leading.Pending, 0, n)

	// A backup's own log may be ahead of what is committed, so it uses the leader's applied LSN (rule R2).
	committed := r.Backing.LeaderApplied
	if r.View.Leader == r.Self {
		committed = r.Log.Applied
	}

	waiting := r.Waiting[:0]
	for _, w := range r.Waiting {
		switch {
		case w.LSN <= committed && serving:
			out = append(out, Effect{Kind: Answer, Caller: w.Caller, Reply: w.Reply})
		case w.Until > now:
			waiting = append(waiting, w)
		default:
			// The caller has given up, but its connection expects one response for each request.
			timeout := shard.Reply{Refusal: shard.Unavailable, Reason: "timed out waiting for the shard to confirm that the result is committed"}
			out = append(out, Effect{Kind: Answer, Caller: w.Caller, Reply: timeout})
		}
	}
	clear(r.Waiting[len(waiting):])
	r.Waiting = waiting

	return out
}
