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
	Proof   bool // it has writes that the cluster has lost, whether or not that loss was accepted (rule R95)
	Expired bool // it has been aside for AsideFor, or an operator has asked for a purge
	NoRoom  bool // the disk is short of room
}

// Fate is what becomes of a Stake.
type Fate uint8

// The fates.
const (
	Keep     Fate = iota // it stays in use
	SetAside             // it leaves the cluster, but its files stay
	Erase                // its files are deleted
)

// enoughCopies is how many better copies make another one superfluous: the replication factor.
const enoughCopies = 2

// FateOf decides whether a copy may go (rule R74). A node asks before it gives up a replica or a suffix, and again
// before it deletes files that it has set aside. Whole stores are not judged here: only an empty one is deleted.
//
// The order of the cases matters: each one overrides all those below it.
func FateOf(s Stake) Fate {
	needed := s.Better < enoughCopies && !s.InTheWay && !s.Dropped

	switch {
	case s.Empty:
		// Nothing can be lost, so no reason for keeping it applies.
		return Erase

	case s.Disputed, needed:
		// It may be the only correct copy, or soon the only one left. Nobody knows which side of a dispute is right, so
		// a disputed copy stays even if it is in the way.
		return Keep

	// From here on the cluster does without the copy, and only its files are at stake.
	case s.Proof:
		// They are the only trace of lost writes, so they outlast both their time and a shortage of room.
		return SetAside

	case s.Expired && s.Better >= enoughCopies:
		// Beside enough better copies they are only a precaution, which must not keep deleted users beyond --purge-within.
		return Erase

	case s.NoRoom && s.Better > 0:
		// On a short disk one better copy is enough, because the files may block the repair that makes the second.
		return Erase

	case s.Dropped, s.Unmatched, s.Better == 0:
		// They may have users that no other copy has, which an operator can still export.
		return SetAside
	}

	return Erase // a better copy has everything that this one has
}

// Copies returns a value for Stake.Better, given for each other copy whether it is a better one.
func Copies(isBetter ...bool) (n int) {
	for _, better := range isBetter {
		if better {
			n++
		}
	}

	return n
}

// AsideFor returns how long a copy stays set aside, in ns of running time. purgeWithin is --purge-within, or 0 for no
// limit. A scheduled purge spares such copies, but space.PurgeDue starts it at least an eighth of the limit early. So
// the copies that it has spared still expire within the limit.
func AsideFor(purgeWithin int64) int64 {
	if purgeWithin == 0 {
		return 24 * hour
	}

	return purgeWithin / 8
}
