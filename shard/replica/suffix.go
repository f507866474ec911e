package replica

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/shard"
)

// Keeping is the state of a shard's witness. The witness stores the end of the log, the suffix, which the out-of-sync
// backup lacks. It does not apply those writes, and serves no requests.
type Keeping struct {
	Named  uint64       // View.Witness.Named: the epoch in which this node was named as the witness
	Suffix shard.Suffix // the suffix, including changes that the disk has not synced yet

	Submitted, Stored uint64 // how many PersistSuffix effects were issued, and how many are synced

	// Sealed means that the witness accepts no more writes in this epoch, and grants the leader no more leases.
	// Only then may it give the suffix to the backup (rule R46).
	Sealed bool

	// Closed means that the witness has restarted in this epoch. Its previous process may have sealed the suffix, so it
	// accepts no more writes. It is not Sealed yet, because the leader has not timed out.
	Closed bool

	// EndedAt is when this node learned that it is no longer the witness, or 0. The unused suffix stays on disk until
	// the event SuffixDropDue.
	EndedAt int64
	DueAt   int64 // when the first SuffixDropDue came, or 0
	Aside   bool  // the suffix may be the last copy of its writes, so it must be set aside instead of erased

	Full    bool         // the suffix is too large or too old, so the leader must continue without it
	NoRoom  string       // why the leader must accept no new writes for now; "" if the disk has room (rule R50)
	Fetcher shard.Caller // the backup's fetch request, which waits until Sealed; nil if there is none
	From    uint64       // the LSN at which the requesting backup's log ends

	// Arrivals records where the suffix ended, about once a second for the last shard.RememberFor, oldest first. From
	// it, the witness tells the backup how old the entries' request ids are.
	Arrivals []Arrival
}

// Arrival records that the entries up to LSN had arrived by the time At.
type Arrival struct {
	LSN uint64
	At  int64
}

// HasUnusedSuffix reports whether this node is a former witness whose suffix will be deleted on SuffixDropDue.
func HasUnusedSuffix(r *State) bool { return r.Keeping != nil && r.Keeping.EndedAt > 0 }

// hasFormerSuffix reports whether a witness still has the suffix of an earlier naming, which says nothing in this one.
func hasFormerSuffix(k *Keeping) bool { return k.Suffix.Named > 0 && k.Suffix.Named != k.Named }

// adjustSuffix updates the witness's state after a view change. A suffix survives new epochs and restarts. It is
// deleted once a view shows that the assignment it was stored for (Witness.Named) has ended (rule R42). first means
// that this is the first view that the process has learned.
func adjustSuffix(r *State, first bool, now int64, out []Effect) []Effect {
	if r.Keeping == nil && isWitness(r) {
		r.Keeping = &Keeping{}
	}
	k := r.Keeping
	if k == nil {
		return out
	}

	k.Sealed = false
	k.Closed = first
	k.Fetcher = nil
	if isWitness(r) && k.Named == r.View.Witness.Named {
		return out
	}

	// Postpone the deletion until the node sends SuffixDropDue. Deleting replaces a column family, which stalls the
	// node's other writes. This is a bad moment for that: many shards stop needing their witness at once, and their
	// leaders need this node's Raft vote.
	stored := k.Suffix.Named > 0
	nothingElse := r.Log.Submitted == 0 && r.Damage.Reason == ""
	if stored && nothingElse && !isWitness(r) && !HasRole(r) {
		k.EndedAt = cmp.Or(k.EndedAt, now)
		return out
	}

	// The node needs the column family for a new role, or has more in it than the suffix.
	former, fate := k.Suffix, shard.Erase
	if k.Aside {
		fate = shard.SetAside
	}
	*k = Keeping{Named: r.View.Witness.Named, Submitted: k.Submitted, Stored: k.Stored, Closed: first}
	switch {
	case !stored:
		return out
	case nothingElse && !isWitness(r):
		r.Copy = CopyEmpty
		return dropCopy(r, fate, out)
	case nothingElse && fate == shard.SetAside:
		// Setting it aside takes many syncs, for which requests would wait. The leader can usually show that there is no
		// need (rule R123).
		k.Suffix, k.Aside = former, true
		return out
	}

	return clearSuffix(k, out)
}

// clearSuffix deletes only the suffix, by storing an empty one.
func clearSuffix(k *Keeping, out []Effect) []Effect {
	k.Submitted++

	return append(out, Effect{Kind: PersistSuffix, Suffix: &shard.Suffix{}, Serial: k.Submitted})
}

// replaceFormerSuffix makes way for the writes of a leader that has asked where the suffix ends. The former suffix is
// erased if the request shows that both replicas have all of it. Otherwise it may be a last copy (rule R123).
func replaceFormerSuffix(r *State, out []Effect) []Effect {
	k, shared := r.Keeping, &r.PositionRequests.Shared
	end := shard.Position{Epoch: shard.EpochAt(k.Suffix.History, k.Suffix.End), LSN: k.Suffix.End}
	contained := end.LSN <= shared.LSN && shard.EpochAt(shared.History, end.LSN) == end.Epoch
	fate := shard.FateOf(shard.Stake{InTheWay: true, Better: bothReplicas, Unmatched: !contained})

	k.Suffix, k.Aside = shard.Suffix{}, false
	if fate == shard.Erase {
		return clearSuffix(k, out)
	}

	return dropCopy(r, fate, out)
}

// suffixFate returns what becomes of a witness's suffix if the view next ends its assignment. The result is never
// shard.Keep, because the node may be named as the witness again at any time, and the old suffix would be in the way.
func suffixFate(r *State, next shard.View) shard.Fate {
	// An in-sync view shows that both replicas have the suffix's writes. In any other view, even a connected leader may
	// have a new, empty store. So it counts only if the suffix is over its limits, and must not stay on the disk.
	leaderRemains := r.Keeping.Full && next.Leader == r.View.Leader && linkTo(r, next.Leader).Stream != 0
	leaderCounts := next.InSync || leaderRemains
	backupCounts := next.InSync
	better := shard.Copies(leaderCounts, backupCounts)

	// In an epoch that this node has missed, a restarted leader may have gone on without adopting the suffix (rule R94).
	missedEpoch := r.Keeping.Suffix.Marker+1 < next.Epoch
	unmatched := r.Tenure.Unbroken > 0 && next.InSync && missedEpoch

	empty := r.Keeping.Suffix.End == r.Keeping.Suffix.Base

	return shard.FateOf(shard.Stake{Empty: empty, InTheWay: true, Better: better, Unmatched: unmatched})
}

// prepareSuffix creates an empty column family for a shard that has none, in case this node becomes its witness.
// Creating it only when the node is named would delay the waiting requests for too long.
func prepareSuffix(r *State, out []Effect) []Effect {
	if r.Copy != CopyMissing {
		return out
	}
	r.Copy = CopyEmpty

	return dropCopy(r, shard.Erase, out)
}

// onSuffixEvent handles an event that only a witness gets.
func onSuffixEvent(r *State, e *Event, out []Effect) []Effect {
	k := r.Keeping
	if k == nil {
		return out
	}

	if e.Kind == SuffixStored { // the disk's progress counts in any epoch
		k.Stored = e.Serial
	}
	if e.Epoch != r.View.Epoch || !isWitness(r) {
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
	case RoomChanged:
		k.NoRoom = e.Reason
	case FetchAsked:
		if e.Caller == r.Backing.Upstream { // the leader is repairing its backup, which needs no seal (rule R58)
			return append(out, Effect{Kind: ShareSuffix, Caller: e.Caller, Epoch: e.Epoch, LSN: e.LSN, Suffix: new(k.Suffix)})
		}
		k.Fetcher = e.Caller
		k.From = e.LSN
	}

	return out
}

// extendSuffix stores the entries that the leader sent to its witness: it truncates the suffix after e.LSN, and appends
// them. Unless more entries follow (e.Partial), it also sets Suffix.Marker, which records that the witness has the
// whole log of this epoch's leader (rule R45).
func extendSuffix(r *State, e *Event, out []Effect) []Effect {
	k := r.Keeping
	if !isWitness(r) || !fromLeader(r, e) || r.Damage.Reason != "" {
		return out
	}
	if k.Sealed || k.Closed { // the backup may have fetched the suffix, and would take over without these (rule R46)
		return out
	}

	s := k.Suffix
	if s.End == 0 && e.LSN > 0 { // a new suffix begins after the LSN that the leader has chosen
		s = shard.Suffix{Base: e.LSN, End: e.LSN, History: []shard.Position{{Epoch: e.LastEpoch, LSN: e.LSN}}}
	}
	s.Named = r.View.Witness.Named

	// The entries must follow a write that the suffix has, or begin at its base.
	outside := e.LSN < s.Base || e.LSN > s.End
	if outside || (e.LastEpoch > 0 && e.LastEpoch != shard.EpochAt(s.History, e.LSN)) {
		reason := fmt.Sprintf("the writes that it stores as a witness, LSN %d to %d, do not include LSN %d of epoch %d",
			s.Base, s.End, e.LSN, e.LastEpoch)
		r.Backing.Upstream = nil
		return append(out, streamError(r, e.Caller, shard.DiskError, reason))
	}

	// Replace whatever follows e.LSN. Earlier effects share the history's array, so it must not be overwritten.
	kept := len(s.History)
	for kept > 0 && s.History[kept-1].LSN > e.LSN {
		kept--
	}
	s.History = slices.Clip(s.History[:kept])
	for i := range e.Entries {
		entry := &e.Entries[i]
		s.History = extendHistory(s.History, entry)
		s.Bytes += int64(shard.SuffixOverhead + len(entry.ID) + shard.EntryText(entry))
		s.Wall = cmp.Or(s.Wall, entry.Wall)
	}
	s.End = e.LSN + uint64(len(e.Entries))

	// Trim the entries that both replicas now have. Each costs a deletion, so limit how many are trimmed in one write.
	if base := min(e.Applied, s.End, s.Base+2*trimEvery); base > s.Base {
		averageBytes := s.Bytes / int64(s.End-s.Base)
		s.Bytes -= averageBytes * int64(base-s.Base)
		s.Base = base
	}
	if !e.Partial {
		s.Marker = r.View.Epoch
	}

	if n := len(k.Arrivals); n == 0 || e.Now-k.Arrivals[n-1].At >= second {
		k.Arrivals = append(k.Arrivals[max(0, n-rememberSeconds):], Arrival{LSN: e.LSN, At: e.Now})
	}
	k.Suffix = s
	k.Submitted++

	return append(out, Effect{Kind: PersistSuffix, Suffix: &s, LSN: e.LSN, Entries: e.Entries, Serial: k.Submitted})
}

// serveSuffix responds to the leader's position request, and to the backup's request for the suffix.
// Both responses wait until the disk has synced all changes. A suffix that is corrupt, too large or too old is reported
// to the leader as an error, never as empty. A disk that refuses writes is no such error, because it may recover.
func serveSuffix(r *State, now int64, out []Effect) []Effect {
	k := r.Keeping
	b := &r.Backing

	failure := ""
	switch {
	case r.Damage.Reason != "":
		failure = "the writes that it stores as a witness are corrupt: " + r.Damage.Reason
	case k.Full:
		failure = "the writes that it stores as a witness " + shard.SuffixOverLimit
	}

	// Respond to the leader.
	idle := k.Stored == k.Submitted && r.Log.Wiping == 0
	fresh := k.Suffix.Named == 0 // nothing is stored yet; no need to wait for the deletion of an earlier suffix
	mayRespond := idle || fresh || failure != ""
	if b.PositionOwedTo != nil && mayRespond {
		b.Upstream = b.PositionOwedTo
		b.UpstreamEpoch = r.View.Epoch
		b.PositionOwedTo = nil
		out = abandonSnapshot(r, out)
		b.Receiving = NothingYet
		b.ToldNoRoom = ""
		if failure == "" {
			out = append(out, Effect{Kind: SendPosition, Caller: b.Upstream, Epoch: r.View.Epoch, LSN: k.Suffix.End,
				Base: k.Suffix.Base})
		}
	}
	if b.Upstream != nil && failure != "" {
		out = append(out, streamError(r, b.Upstream, shard.DiskError, failure))
		b.Upstream = nil
	}
	if b.Upstream != nil && b.ToldNoRoom != k.NoRoom {
		b.ToldNoRoom = k.NoRoom
		out = append(out, streamError(r, b.Upstream, shard.Stuck, k.NoRoom))
	}

	// Respond to the backup, once the suffix can no longer change (rule R46).
	final := k.Sealed && idle
	if k.Fetcher == nil || !final || r.Damage.Reason != "" {
		return out
	}
	sealed := k.Suffix
	if hasFormerSuffix(k) {
		sealed = shard.Suffix{}
	}
	out = append(out, Effect{Kind: SendSuffix, Caller: k.Fetcher, Epoch: r.View.Epoch, LSN: k.From, Suffix: &sealed,
		Ages: suffixAges(k, now)})
	k.Fetcher = nil

	return out
}

// suffixAges returns when the request ids of a suffix expire, in the form of Ages.LSNs. The last MaxPending entries may
// be uncommitted, so their ids are never reported as expiring (rule R18).
func suffixAges(k *Keeping, now int64) []uint64 {
	committed := k.Suffix.End - min(k.Suffix.End, MaxPending)

	ages := make([]uint64, rememberSeconds+1)
	for i := range ages {
		for _, a := range k.Arrivals {
			if a.At+shard.RememberFor <= now+int64(i)*second {
				ages[i] = min(a.LSN, committed)
			}
		}
	}

	return ages
}
