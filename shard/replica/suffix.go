package replica

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/shard"
)

// Keeping is the state of a node that stores a shard's log suffix as its witness. It applies and serves nothing.
type Keeping struct {
	Named  uint64       // the naming that the following fields belong to
	Suffix shard.Suffix // including what was submitted to the disk but is not stored yet

	Submitted, Stored uint64 // number of writes to the suffix that were submitted, and that are stored

	// Sealed means that the witness stores nothing more in this epoch, and has promised nothing that still holds
	// (rule R46).
	Sealed bool

	// Closed means that the witness has restarted in this epoch. It may have sealed before, so it stores nothing more.
	// But a promise may still hold, so it is not Sealed yet.
	Closed bool

	// EndedAt is when the naming was found to have ended, or 0. The unused suffix then waits for SuffixDropDue.
	EndedAt int64

	Full    bool         // the suffix has grown too large, so the leader must continue without it
	Fetcher shard.Caller // the backup's request that awaits the seal; nil if there is none
	From    uint64       // where that backup's log ends

	// Arrivals has the end of the suffix about once a second, oldest first, for the last shard.RememberFor. It gives
	// the ages of the request ids.
	Arrivals []Arrival
}

// Arrival records that the entries up to LSN had arrived by the time At.
type Arrival struct {
	LSN uint64
	At  int64
}

// keeps reports whether this node is the witness of its view.
func keeps(r *State) bool { return r.View.Witness.Named > 0 && r.View.Witness.Node == r.Self }

// HasUnusedSuffix reports whether a replica waits for SuffixDropDue.
func HasUnusedSuffix(r *State) bool { return r.Keeping != nil && r.Keeping.EndedAt > 0 }

// adjustSuffix follows a new view. A suffix survives epochs and restarts, and is deleted once the view shows that its
// naming has ended (rule R42). first means that this is the first view that the process has learned.
func adjustSuffix(r *State, first bool, now int64, out []Effect) []Effect {
	if r.Keeping == nil && keeps(r) {
		r.Keeping = &Keeping{}
	}
	k := r.Keeping
	if k == nil {
		return out
	}

	k.Sealed = false
	k.Closed = first
	k.Fetcher = nil
	if keeps(r) && k.Named == r.View.Witness.Named {
		return out
	}

	// Replacing a column family stalls the node's other writes, and the namings of many shards end together, while their
	// leaders wait for this node's vote. So the node chooses the time.
	stored := k.Suffix.Named > 0
	nothingElse := r.Log.Submitted == 0 && r.Damage.Reason == ""
	if stored && nothingElse && !keeps(r) && !HasRole(r) {
		k.EndedAt = cmp.Or(k.EndedAt, now)
		return out
	}

	*k = Keeping{Named: r.View.Witness.Named, Submitted: k.Submitted, Stored: k.Stored, Closed: first}
	switch {
	case !stored:
		return out
	case nothingElse && !keeps(r):
		r.Copy = CopyEmpty
		return dropCopy(r, out)
	}
	k.Submitted++

	return append(out, Effect{Kind: PersistSuffix, Suffix: &shard.Suffix{}, Applied: k.Submitted})
}

// prepareSuffix gives a shard without a column family an empty one. Creating it only once this node is named would take
// too much of the latency budget.
func prepareSuffix(r *State, out []Effect) []Effect {
	if r.Copy != CopyMissing {
		return out
	}
	r.Copy = CopyEmpty

	return dropCopy(r, out)
}

// onSuffixEvent handles an event that only a witness gets.
func onSuffixEvent(r *State, e *Event, out []Effect) []Effect {
	k := r.Keeping
	if k == nil {
		return out
	}

	if e.Kind == SuffixStored {
		k.Stored = e.Applied
	}
	if e.Kind == SuffixDropDue && k.EndedAt > 0 {
		*k = Keeping{Submitted: k.Submitted, Stored: k.Stored}
		r.Copy = CopyEmpty
		return dropCopy(r, out)
	}
	if e.Epoch != r.View.Epoch || !keeps(r) {
		return out
	}

	switch e.Kind {
	case SuffixStored:
		if r.Backing.Upstream != nil {
			out = append(out, Effect{Kind: SendStored, Caller: r.Backing.Upstream, Epoch: e.Epoch, LSN: e.LSN})
		}
	case SealAsked:
		k.Sealed = true
	case SuffixFull:
		k.Full = true
	case FetchAsked:
		k.Fetcher = e.Caller
		k.From = e.LSN
	}

	return out
}

// extendSuffix stores what the leader sent: it cuts the suffix off after e.LSN, and appends the entries. If they reach
// the end of the leader's log, it stores the marker with them (rule R45).
func extendSuffix(r *State, e *Event, out []Effect) []Effect {
	k := r.Keeping
	if !keeps(r) || !fromLeader(r, e) || k.Sealed || k.Closed || r.Damage.Reason != "" {
		return out
	}

	s := k.Suffix
	if s.End == 0 && e.LSN > 0 { // the leader has chosen the base
		s = shard.Suffix{Base: e.LSN, End: e.LSN, History: []shard.Position{{Epoch: e.LastEpoch, LSN: e.LSN}}}
	}
	s.Named = r.View.Witness.Named

	if e.LSN < s.Base || e.LSN > s.End || e.LastEpoch > 0 && e.LastEpoch != shard.EpochAt(s.History, e.LSN) {
		reason := fmt.Sprintf("its suffix from LSN %d to %d does not contain LSN %d of epoch %d", s.Base, s.End, e.LSN,
			e.LastEpoch)
		r.Backing.Upstream = nil
		return append(out, Effect{Kind: SendStreamError, Caller: e.Caller, Epoch: r.View.Epoch,
			Reply: shard.Reply{Refusal: shard.DiskError, Reason: reason}})
	}

	kept := len(s.History)
	for kept > 0 && s.History[kept-1].LSN > e.LSN {
		kept--
	}
	s.History = slices.Clip(s.History[:kept])
	for i := range e.Entries {
		entry := &e.Entries[i]
		s.History = extendHistory(s.History, entry)
		s.Bytes += int64(shard.SuffixOverhead + len(entry.ID) + len(entry.Name) + len(entry.Email))
		s.Wall = cmp.Or(s.Wall, entry.Wall)
	}
	s.End = e.LSN + uint64(len(e.Entries))

	// Each trimmed entry is a deletion, so a long way is covered in several writes.
	if base := min(e.Applied, s.End, s.Base+2*trimEvery); base > s.Base {
		s.Bytes -= s.Bytes / int64(s.End-s.Base) * int64(base-s.Base)
		s.Base = base
	}
	if !e.Partial {
		s.Marker = r.View.Epoch
	}

	if n := len(k.Arrivals); n == 0 || e.Now-k.Arrivals[n-1].At >= second {
		k.Arrivals = append(k.Arrivals[max(0, n-shard.RememberFor/second):], Arrival{LSN: e.LSN, At: e.Now})
	}
	k.Suffix = s
	k.Submitted++

	return append(out, Effect{Kind: PersistSuffix, Suffix: &s, LSN: e.LSN, Entries: e.Entries, Applied: k.Submitted})
}

// serveSuffix responds to the leader's question where the suffix ends, and to the backup's request for it. Both wait
// until the disk has all that it was handed. A lost suffix is reported as lost, never as empty.
func serveSuffix(r *State, now int64, out []Effect) []Effect {
	k := r.Keeping
	b := &r.Backing

	failure := r.Log.DiskError
	switch {
	case r.Damage.Reason != "":
		failure = "its suffix is corrupt: " + r.Damage.Reason
	case k.Full:
		failure = "its suffix exceeds --witness-mb or half of --purge-within"
	}

	idle := k.Stored == k.Submitted && r.Log.Wiping == 0
	fresh := k.Suffix.Named == 0 // the disk is at most clearing an earlier suffix, which a takeover need not wait for
	if b.Asked != nil && (idle || fresh || failure != "") {
		b.Upstream = b.Asked
		b.UpstreamEpoch = r.View.Epoch
		b.Asked = nil
		if failure == "" {
			out = append(out, Effect{Kind: SendPosition, Caller: b.Upstream, Epoch: r.View.Epoch, LSN: k.Suffix.End})
		}
	}
	if b.Upstream != nil && failure != "" {
		out = append(out, Effect{Kind: SendStreamError, Caller: b.Upstream, Epoch: r.View.Epoch,
			Reply: shard.Reply{Refusal: shard.DiskError, Reason: failure}})
		b.Upstream = nil
	}

	if k.Fetcher == nil || !k.Sealed || !idle || r.Damage.Reason != "" {
		return out
	}

	// The last MaxPending entries may be uncommitted, so their request ids have not begun to age (rule R18).
	ages := make([]uint64, shard.RememberFor/second+1)
	for i := range ages {
		for _, a := range k.Arrivals {
			if a.At+shard.RememberFor <= now+int64(i)*second {
				ages[i] = min(a.LSN, k.Suffix.End-min(k.Suffix.End, MaxPending))
			}
		}
	}

	out = append(out, Effect{Kind: SendSuffix, Caller: k.Fetcher, Epoch: r.View.Epoch, LSN: k.From,
		Suffix: new(k.Suffix), Ages: ages})
	k.Fetcher = nil

	return out
}
