package shard

// Names from earlier releases that have since been renamed or replaced.

// Deprecated: use DiskError.
const DiskTrouble = DiskError

// Deprecated: use DiskLookEvery.
const PulseEvery = DiskLookEvery

// Deprecated: use ShardOf.
func Place(l Layout, id string) (shard int, bucket byte) {
	return ShardOf(l, id)
}

// Deprecated: use InitialView.
func BirthView(l Layout, s int) View {
	return InitialView(l, s)
}

// Abstains reports whether a node suspends its leases with a neighbour because of its disk, by the rule of an earlier
// release. The argument there means that the neighbour is reachable, and shared means that the neighbour's disk was
// slow too.
//
// Deprecated: a node now suspends its leases only while JudgeWrites finds its disk slow.
func Abstains(disk DiskState, there, shared bool) bool {
	return disk == DiskSlow || disk == DiskDistrusted && there && !shared
}

// FlushDue is NeedsFlush for a small store.
//
// Deprecated: Use NeedsFlush.
func FlushDue(bytes, idle int64) bool { return NeedsFlush(bytes, 0, idle) }

// GrantHold returns the hold unchanged, or an empty one if less than a tenth of the disk is free.
//
// Deprecated: a hold now yields to Room.
func GrantHold(hold LogHold, free, size uint64) LogHold {
	if free < size/10 {
		return LogHold{}
	}

	return hold
}

// SuffixesToEnd is SuffixesOverLimit, for which a suffix is too old if it began before oldest, in Unix milliseconds.
//
// Deprecated: use SuffixesOverLimit, which trusts no wall clock.
func SuffixesToEnd(suffixes []Suffix, maxBytes, oldest int64) []int {
	overdue := make([]int64, len(suffixes))
	for i, s := range suffixes {
		if s.Wall > 0 && s.Wall < oldest {
			overdue[i] = 1
		}
	}

	return SuffixesOverLimit(suffixes, overdue, maxBytes, 1)
}
