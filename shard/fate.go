package shard

// Stake describes data that a node could give up: a replica, a witness's suffix, or a whole store.
type Stake struct {
	// Better counts the other copies that have every acknowledged write, are durable, and were verified.
	Better int

	Empty     bool // it has no writes
	Disputed  bool // a scrub has found that it differs from the other replica (rule R28)
	Unmatched bool // it may have users that the better copies lack, because it is corrupt or a loss was accepted

	// InTheWay means that keeping it would block the shard or its repair.
	InTheWay bool
}

// Fate is what becomes of a Stake.
type Fate uint8

// The fates.
const (
	Keep     Fate = iota
	SetAside      // it leaves the cluster, but its files stay for a while if there is room
	Erase
)

// FateOf decides whether a copy may go (rule R74). Every place that deletes, overwrites or forgets one asks here.
func FateOf(s Stake) Fate {
	switch {
	case s.Empty:
	case s.Disputed, s.Better < 2 && !s.InTheWay:
		return Keep
	case s.Unmatched, s.Better == 0:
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
// spares such copies, and PurgeDue leaves this much of the limit after its start.
func AsideFor(purgeWithin int64) int64 {
	if purgeWithin == 0 {
		return 24 * 3600e9
	}

	return purgeWithin / 8
}
