package replica

// Standing says whether a replica's log is known to have every write that it has acked. A log that was read from the
// disk at start-up may not: the store can be an old copy (rule R24), or its WAL can end in a garbled write (rule R102).
//
// A replica starts as Unverified or Doubtful. Only the functions of this file change that:
//
//	Unverified     → Verified        its leader finds that the logs match, or it may lead a view
//	Doubtful       → Verified        its leader finds that the logs match, in an in-sync view
//	Doubtful       → DoubtfulLeader  it may lead a view
//	Doubtful       → Unverified      the doubt ends: a view says so, or the witness has no further writes
//	DoubtfulLeader → Verified        the doubt ends
//	Verified       → Unverified      its column family is replaced
//	DoubtfulLeader → Doubtful        its column family is replaced
//	any            → Learning        a view makes it the learner
//	Learning       → Unverified      it learns any other view, such as that of the cutover
//
// One view can cause two changes in a row, if it also lets the replica lead.
type Standing uint8

// The values of Standing.
const (
	// Unverified means that the log has not been compared with the leader's since start-up. Such a backup serves no
	// reads.
	Unverified Standing = iota

	// Verified means that the log has matched the leader's since start-up, or has been the leader's.
	Verified

	// Doubtful is like Unverified, but the WAL ended in a torn or garbled write. The replica serves nothing, in any role.
	Doubtful

	// DoubtfulLeader means that a doubtful replica has been made the leader of a view with a witness. It still serves
	// nothing, but needs no further comparison once the doubt ends.
	DoubtfulLeader

	// Learning means that the replica is the learner. It may lack writes even if its log is a prefix of the leader's, so
	// it is verified only after it has become the backup (rule R31).
	Learning
)

// IsDoubtful reports whether a replica's log may have lost its last writes, and has not been compared since.
func IsDoubtful(r *State) bool { return r.Standing == Doubtful || r.Standing == DoubtfulLeader }

// standingIn returns the standing with which a replica enters the next view.
func standingIn(r *State, next *NewView) Standing {
	// A view can end a doubt but not revive one, since the lease session may have yet to get the notice LogsCompared.
	doubtful := IsDoubtful(r) && next.Doubtful
	mayLead := next.View.Leader == r.Self && !next.Restarted
	needsNoComparison := mayLead || r.Standing == Verified || r.Standing == DoubtfulLeader

	switch {
	case next.Learning:
		return Learning
	case doubtful && needsNoComparison:
		return DoubtfulLeader
	case doubtful:
		return Doubtful
	case needsNoComparison:
		return Verified
	}

	return Unverified
}

// verify records that the leader has found this replica's log to match its own, and reports whether that verifies it.
// A doubtful backup that is out of sync may still lack the write that it lost, so its doubt lasts until it is
// readmitted.
func verify(r *State) bool {
	verifies := r.Standing == Unverified || (r.Standing == Doubtful && r.View.InSync)
	if verifies {
		r.Standing = Verified
	}

	return verifies
}

// endDoubt records that a leader's log has all the writes of its witness.
func endDoubt(r *State) {
	switch r.Standing {
	case Doubtful:
		r.Standing = Unverified
	case DoubtfulLeader:
		r.Standing = Verified
	}
}

// unverify records that a replica's data is deleted, so that earlier comparisons no longer count.
func unverify(r *State) {
	switch r.Standing {
	case Verified:
		r.Standing = Unverified
	case DoubtfulLeader:
		r.Standing = Doubtful
	}
}
