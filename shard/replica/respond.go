package replica

import (
	"slices"

	"tandem/shard"
	"tandem/shard/lag"
)

// holdBack makes the response to a request wait until the log is committed up to an LSN, and until the grantor has
// confirmed that this replica still had its role after the request was handled (rules R1, R4). A survey makes the
// confirmation needless (rule R119).
func holdBack(r *State, e *Event, lsn uint64, reply shard.Reply) {
	w := Waiting{LSN: lsn, ReadAt: e.Now, Until: e.Now + WaitFor + lag.Allow(r.Lag, 1, 2), Caller: e.Caller, Reply: reply}
	w.Surveyed = isSurveyed(r, e)
	if !w.Surveyed && !isAlone(r) {
		w.Reply.Touched = max(reply.Touched, bothReplicas)
	}
	r.Waiting = append(r.Waiting, w)
}

// isSurveyed reports whether a request's survey covers this replica's view. A get surveys only the backup that its
// client knows, so the client must have the same view.
func isSurveyed(r *State, e *Event) bool {
	s := &e.Survey
	isCurrent := s.Revision != 0 && s.Known >= s.Revision && s.Epoch == r.View.Epoch
	if e.Kind == GetAsked {
		return isCurrent && r.View.InSync && e.Epoch == r.View.Epoch
	}

	return isCurrent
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
// waited for those writes, or for a confirmation.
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

	// A held-back response needs a confirmation, but no lease for the present.
	fit := !refuses
	if refuses && len(r.Waiting) > 0 {
		fit = whyUnfit(r) == "" && whyUnready(r, now, beforeAnyLease) == ""
	}

	committed := committedLSN(r)
	waiting := r.Waiting[:0]
	awaitsGrantor := false
	for _, w := range r.Waiting {
		unconfirmed := !w.Surveyed && isUnconfirmed(r, w.ReadAt)
		if unconfirmed && w.ReadAt > r.UrgedFor {
			r.UrgedFor = w.ReadAt
			out = append(out, Effect{Kind: UrgePing, To: grantorOf(r), At: w.ReadAt})
		}

		isReady := w.LSN <= committed && fit && !unconfirmed
		switch {
		case isReady && w.Question != 0:
			out = append(out, servingAnswer(r, &w))
		case isReady:
			out = append(out, Effect{Kind: Answer, Caller: w.Caller, Reply: w.Reply})
		case w.Until > now:
			waiting = append(waiting, w)
			awaitsGrantor = awaitsGrantor || unconfirmed
		default:
			out = refuseWaiting(&w, shard.Reply{Refusal: shard.Unavailable, Reason: timedOutWaiting}, out)
		}
	}
	clear(r.Waiting[len(waiting):])
	r.Waiting = waiting

	// If no confirmation comes, there may be no other event that ends the wait.
	if awaitsGrantor {
		out = setAlarm(r, out)
	}

	return out
}

const timedOutWaiting = "timed out waiting for the shard to confirm that the result is committed"

// refuseWaiting gives up a held-back response. Its caller may have given up too, but a connection expects one response
// for each request. A question needs none, because its node repeats it.
func refuseWaiting(w *Waiting, refusal shard.Reply, out []Effect) []Effect {
	if w.Question != 0 {
		return out
	}

	return append(out, Effect{Kind: Answer, Caller: w.Caller, Reply: refusal})
}
