package replica

import (
	"math"
	"time"

	"tandem/shard"
)

const (
	second          = int64(time.Second)
	rememberSeconds = int(shard.RememberFor / second)

	// uncommitted is the expiry time, meaning "never", of a request id whose write is not yet known to be committed.
	uncommitted = math.MaxInt64
)

// Ages is the leader's report on when the request ids of its committed writes expire: the ids of the writes up to
// LSNs[k] expire within k seconds of At. Without this report, a backup under repair would keep every id that it
// receives for the full shard.RememberFor, however old the write is (rule R18).
//
// For example, LSNs that begin with 40, 40, 75 say that the ids up to LSN 40 have expired, and that those from 41 to 75
// expire within 2 s.
type Ages struct {
	At   int64 // when the report arrived, in ns on this node's clock
	LSNs []uint64
}

// AgesOf computes the value of Ages.LSNs at time now, from the chunks of a request-id window. applied is the last
// applied LSN.
func AgesOf(chunks []Chunk, applied uint64, now int64) []uint64 {
	lsns := make([]uint64, 0, rememberSeconds+1)

	// Element k is the LSN before the first write whose id outlasts k seconds. The next element to find is len(lsns).
	for _, c := range chunks {
		if c.Writes[len(c.Writes)-1].Until <= now+int64(len(lsns))*second {
			continue
		}
		for i := range c.Writes {
			for len(lsns) < cap(lsns) && c.Writes[i].Until > now+int64(len(lsns))*second {
				lsns = append(lsns, min(c.Writes[i].LSN-1, applied))
			}
		}
	}

	// No id outlasts the remaining seconds.
	for len(lsns) < cap(lsns) {
		lsns = append(lsns, applied)
	}

	return lsns
}

// ExpiresAt returns when the request id of a committed write may be forgotten, in ns on the node's clock.
func ExpiresAt(ages *Ages, lsn uint64, now int64) int64 {
	for k, last := range ages.LSNs {
		if lsn <= last {
			return ages.At + int64(k)*second
		}
	}

	return now + shard.RememberFor
}

// expiredLSN returns the LSN of the last write whose request id the leader has already forgotten.
func expiredLSN(ages *Ages) uint64 {
	if len(ages.LSNs) == 0 {
		return 0
	}

	return ages.LSNs[0]
}

// receiveAges records the expiry times of request ids that the leader reports on the current stream.
func receiveAges(r *State, e *Event) {
	if fromLeader(r, e) {
		r.Backing.Ages = Ages{At: e.Now, LSNs: e.Ages}
	}
}

// startAging sets the expiry time of the request ids whose writes are now known to be committed. A client may retry a
// pending write for as long as an outage lasts, so its request id must not expire before the write is committed
// (rule R18).
func startAging(r *State, now int64) {
	w := &r.Log.Window

	committed := r.Log.Applied
	if !r.Known || r.View.Leader != r.Self {
		// The leader has at most MaxPending uncommitted writes, so anything older is committed.
		committed = max(r.Backing.LeaderApplied, r.Log.Submitted-min(r.Log.Submitted, MaxPending))
		if n := len(r.Backing.Ages.LSNs); n > 0 {
			committed = max(committed, r.Backing.Ages.LSNs[n-1])
		}
		committed = min(committed, r.Log.Submitted)
	}

	if committed <= w.Aging {
		return
	}
	w.Aging = committed

	// Writes are committed in order, so the search ends at the newest one that has an expiry time.
	for c := len(w.Chunks) - 1; c >= 0; c-- {
		writes := w.Chunks[c].Writes
		for i := len(writes) - 1; i >= 0; i-- {
			done := &writes[i]
			if done.Until != uncommitted {
				return
			}
			if done.LSN <= committed {
				done.Until = ExpiresAt(&r.Backing.Ages, done.LSN, now)
			}
		}
	}
}
