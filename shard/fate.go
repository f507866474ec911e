package shard

// Stake describes data that a node could give up: a replica, a witness's suffix, or a dropped copy of either.
type Stake struct {
	// Better counts the other copies that have every acknowledged write, are durable, and were verified.
	Better int

	Empty     bool // it has no writes
	Disputed  bool // a scrub has found that it differs from the other replica (rule R28)
	Unmatched bool // it may have users that the better copies lack, because it is corrupt or a loss was accepted

	// InTheWay means that keeping it would block the shard or its repair.
	InTheWay bool

	Dropped bool // the cluster has given it up already, so only its files are at stake
	Proof   bool // it has acknowledged writes that the cluster has lost, and no operator has accepted that (rule R95)
	Expired bool // it has been aside for AsideFor, or an operator has asked for a purge
	NoRoom  bool // the disk is short of room
}

// Fate is what becomes of a Stake.
type Fate uint8

// The fates.
const (
	Keep     Fate = iota
	SetAside      // it leaves the cluster, but its files stay
	Erase
)

// FateOf decides whether a copy may go (rule R74). A node asks before it gives up a replica or a suffix, and again
// before it deletes files that were to be set aside. Whole stores are not judged here: only an empty one is deleted.
func FateOf(s Stake) Fate {
	needed := s.Better < 2 && !s.InTheWay && !s.Dropped

	switch {
	case s.Empty:
		return Erase
	case s.Disputed, needed:
		return Keep
	case s.Proof:
		return SetAside
	case s.Expired, s.NoRoom:
		return Erase
	case s.Dropped, s.Unmatched, s.Better == 0:
		return SetAside
	}

	return Erase
}

// Copies returns a value for Stake.Better, given for each other copy whether it counts.
func Copies(count ...bool) (n int) {
	for _, counts := range count {
		if counts {
			n++
		}
	}

	return n
}

// AsideFor returns how long a copy stays set aside, given --purge-within, in ns of running time. A scheduled purge
// spares such copies, and space.PurgeDue leaves this much of the limit after its start.
func AsideFor(purgeWithin int64) int64 {
	if purgeWithin == 0 {
		return 24 * hour
	}

	return purgeWithin / 8
}
