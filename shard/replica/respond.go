package replica

import (
	"slices"

	"tandem/shard"
	"tandem/shard/lag"
)

// holdBack makes the response to a request wait until the log is committed up to an LSN, and until the replica has had
// a lease that ends after the request was handled (rules R1, R107).
func holdBack(r *State, e *Event, lsn uint64, reply shard.Reply) {
	w := Waiting{LSN: lsn, ReadAt: e.Now, Until: e.Now + WaitFor + lag.Allow(r.Lag, 1, 2), Caller: e.Caller, Reply: reply}
	r.Waiting = append(r.Waiting, w)
}

// committedLSN returns the LSN up to which a replica knows the log to be committed. A backup's own log may be ahead of
// that, so it uses the leader's applied LSN (rule R2).
func committedLSN(r *State) uint64 {
	if r.View.Leader == r.Self {
		return r.Log.Applied
	}

	return r.Backing.LeaderApplied
}

// respond answers the pending writes that are now applied, in LSN order. It also sends the held-back responses that
// waited for those writes, or for a lease.
func respond(r *State, now int64, out []Effect) []Effect {
	refuses := NotAccepting(r, now) != "" // the event may have changed that
	r.NotServingSince = shard.Since(r.NotServingSince, refuses, now)

	n := 0
	for n < len(r.Leading.Pending) && r.Leading.Pending[n].Entry.LSN <= r.Log.Applied {
		p := &r.Leading.Pending[n]
		out = append(out, Effect{Kind: Answer, Caller: p.Caller,
			Reply: shard.Reply{Result: p.Entry.Result, Touched: p.Touched, Record: shard.RecordOf(p.Entry)}})
		n++
	}
	r.Leading.Pending = slices.Delete(r.Leading.Pending, 0, n)

	// A held-back response needs a lease for the time of its read, but none for the present.
	fit := !refuses
	if refuses && len(r.Waiting) > 0 {
		fit = whyUnfit(r) == "" && whyUnconfirmed(r, now, beforeAnyLease) == ""
	}

	committed := committedLSN(r)
	waiting := r.Waiting[:0]
	for _, w := range r.Waiting {
		switch {
		case w.LSN <= committed && fit && !lacksLease(r, w.ReadAt):
			out = append(out, Effect{Kind: Answer, Caller: w.Caller, Reply: w.Reply})
		case w.Until > now:
			waiting = append(waiting, w)
		default:
			// The caller may have given up, but its connection expects one response for each request.
			timeout := shard.Reply{Refusal: shard.Unavailable, Reason: "timed out waiting for the shard to confirm that the result is committed"}
			out = append(out, Effect{Kind: Answer, Caller: w.Caller, Reply: timeout})
		}
	}
	clear(r.Waiting[len(waiting):])
	r.Waiting = waiting

	// If no lease comes, there may be no other event that ends the wait.
	awaitsLease := len(waiting) > 0 && r.Lag.Message > 0 && lacksLease(r, now)
	if awaitsLease {
		out = setAlarm(r, out)
	}

	return out
}
