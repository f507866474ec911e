package replica

import "tandem/shard"

// AsideKind says what a copy that is set aside may have that the cluster lacks.
type AsideKind uint8

// The values of AsideKind.
const (
	Uncertain AsideKind = iota // possibly acknowledged writes: it is corrupt, or a loss was accepted
	Leftover                   // nothing suggests that it has an acknowledged write
	Proof                      // committed writes whose loss nobody has accepted (rule R95)
)

// asideKindOfFormer judges a copy or a suffix that cannot be compared with the shard's log.
func asideKindOfFormer(r *State) AsideKind {
	epoch := shard.EpochAt(r.Log.History, r.Log.Submitted)
	if r.Log.Submitted == 0 && r.Keeping != nil {
		epoch = r.Keeping.Suffix.Named
	}

	unbroken := r.Tenure.Unbroken > 0 && epoch >= r.Tenure.Unbroken
	if unbroken && r.Damage.Reason == "" && !shard.IsSalvaged(r.Log.History, r.Log.Submitted) {
		return Leftover
	}

	return Uncertain
}

// asideKindOfReplaced judges a log that is no prefix of the snapshot which end completes. A leader stores only
// committed writes (invariant I1), and any other replica at most MaxPending that are not (I6).
func asideKindOfReplaced(r *State, end *Event) AsideKind {
	own, theirs := r.Log.History, end.Snapshot.History
	last := r.Log.Submitted

	committed := last - min(last, MaxPending)
	if t, epoch := r.Tenure, shard.EpochAt(own, last); t.Former == r.Self && t.FormerSince <= epoch && epoch < t.Since {
		committed = last
	}

	salvaged := len(theirs) > 0 && theirs[0].LSN > max(committed, 1) // or its history was cut short
	switch {
	case salvaged || asideKindOfFormer(r) == Uncertain:
		return Uncertain
	case committed > end.LSN || shard.EpochAt(theirs, committed) != shard.EpochAt(own, committed):
		return Proof
	}

	return Leftover
}
