package shard

// The thresholds of SweepDue.
const (
	toleratedStale = 256 // stale reservations that a shard of any size may keep
	staleShare     = 8   // it may keep one more for every so many that it needs

	// A sweep reads the owner of every reservation, so it must also free a share of the shard's bytes.
	reservationBytes = 56
	bytesPerFreed    = 16

	minSweepInterval = 1 * minute
	maxSweepInterval = 24 * hour
)

// SweepDue reports whether a shard's stale reservations should be removed, idle ns after its last sweep (rule R73).
// Users and values are spread evenly, so a shard needs about one reservation per constraint for each of its own users.
// bytes is the size of the shard.
func SweepDue(reserved, users, bytes uint64, constraints int, idle int64) bool {
	needed := users * uint64(constraints)
	tooMany := reserved > needed+max(needed/staleShare, bytes/bytesPerFreed/reservationBytes)+toleratedStale
	due := idle > maxSweepInterval || (idle > minSweepInterval && tooMany)

	return reserved > 0 && (constraints == 0 || due)
}
