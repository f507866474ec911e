package space

const (
	// MaxRatio is how many times the size of its users' JSON a cluster should take at most.
	MaxRatio = 2

	// RecentFor is how long a write has an allowance of space, in ns. It covers KeepLogFor and a compaction.
	RecentFor = KeepLogFor + LoadPeriod

	// The fixed files of a node are a WAL segment, and RocksDB's options, log and manifest, which list every replica.
	nodeBytes    = 1 << 20
	replicaBytes = 64 << 10

	// On each replica, a write takes a block of the WAL, and its user exists in the WAL and in two table files.
	writeBytes  = 4 << 10
	writeCopies = 3

	// One in UntidyShare bytes may wait indefinitely for a flush or a compaction, which rewrites all the others.
	UntidyShare = 16
)

// Limit returns the bytes that all data directories of a cluster may take. json is the size of all users. writes
// is the number of writes within RecentFor, and written the size of their users.
func Limit(nodes, shards int, json, writes, written uint64) uint64 {
	const replicas = 2

	limit := MaxRatio*json + uint64(max(nodes*nodeBytes, replicas*shards*replicaBytes))
	if writes == 0 {
		return limit
	}

	segments := uint64(nodes) * 2 * MaxSegmentBytes // each node's current segment and its spare
	recent := replicas * (writes*writeBytes + writeCopies*written)

	return limit + segments + recent
}

// untidyAllowance returns how many bytes of a shard of total bytes may await a compaction because of its load. It is
// the part of Limit that the WAL leaves unused. Compacting for less would slow the writes down.
func untidyAllowance(l Load, total uint64) uint64 {
	const periods = RecentFor / LoadPeriod

	// A write may leave a user of average size in each copy but the WAL's, and such writes gather over several periods.
	inTables := periods * (writeCopies - 1) * total / max(l.Records, 1)

	return l.Writes * (writeBytes/2 + inTables)
}
