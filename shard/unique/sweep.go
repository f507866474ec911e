package unique

import "tandem/shard"

// Counts describe a shard.
type Counts struct {
	Reserved, Users uint64
	Bytes           uint64 // of all its keys and values, uncompressed
}

// SweepDue is like shard.SweepDue, but allows for arrays, with which users need more than one reservation for each
// constraint. kept is what the last sweep under these constraints has left. Its reservations per user count as needed,
// until the users have doubled: a few users say little about many.
func SweepDue(now, kept Counts, constraints int, idle int64) bool {
	measured := kept.Reserved * min(now.Users, 2*kept.Users) / max(kept.Users, 1)
	needed := max(now.Users*uint64(constraints), measured)

	return shard.SweepDue(now.Reserved, needed, now.Bytes, min(constraints, 1), idle)
}
