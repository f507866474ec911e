package shard

// The policy on disk space is in this file, which has the guarantee, and in those named after it. Nodes only measure
// and act.
//
//	space_wal.go      the size of WAL segments, and when they are flushed and pruned
//	space_tables.go   when flushed files are compacted
//	space_garbage.go  when deleted and overwritten users are compacted away
//	space_room.go     what yields on a full disk, and the space of retained events
//	space_advice.go   what the status advises if indexes and constraints do not fit

const (
	// MaxSpaceRatio is how many times the size of its users' JSON a cluster should take at most.
	MaxSpaceRatio = 2

	// RecentFor is how long a write has an allowance of space, in ns. It covers KeepLogFor and a compaction.
	RecentFor = KeepLogFor + LoadPeriod

	// The fixed files of a node are a WAL segment, and RocksDB's options, log and manifest, which list every replica.
	nodeBytes    = 1 << 20
	replicaBytes = 64 << 10

	// On each replica, a write takes a block of the WAL, and its user exists in the WAL and in two table files.
	writeBytes  = 4 << 10
	writeCopies = 3

	// One in untidyShare bytes may wait indefinitely for a flush or a compaction, which rewrites all the others.
	untidyShare = 16
)

// SpaceLimit returns the bytes that all data directories of a cluster may take. json is the size of all users. writes
// is the number of writes within RecentFor, and written the size of their users.
func SpaceLimit(nodes, shards int, json, writes, written uint64) uint64 {
	const replicas = 2

	limit := MaxSpaceRatio*json + uint64(max(nodes*nodeBytes, replicas*shards*replicaBytes))
	if writes == 0 {
		return limit
	}

	prepared := uint64(nodes) * 2 * MaxSegmentBytes // the current segment and the spare

	return limit + prepared + replicas*(writes*writeBytes+writeCopies*written)
}

// untidyAllowance returns how many bytes of a shard of total bytes may await a compaction because of its load. It is
// the part of SpaceLimit that the WAL leaves unused. Compacting for less would slow the writes down.
func untidyAllowance(l Load, total uint64) uint64 {
	const periods = RecentFor / LoadPeriod

	return l.Writes * (writeBytes/2 + periods*(writeCopies-1)*total/max(l.Records, 1))
}
