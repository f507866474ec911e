package space

import "tandem/shard/internal/base"

// RocksDB compacts a level only when the level has grown, so deletes rarely trigger a compaction: a delete adds only a
// small tombstone, and leaves the user's value in an older file. Tombstone and value are garbage that takes space and
// slows every scan. The functions here decide when a node starts a compaction of a shard itself. Each rule triggers a
// compaction only if the garbage is large in proportion to the data that would be rewritten.
//
// Overwrites leave garbage too. While they continue, they grow the levels, and RocksDB compacts by itself. What remains
// when they stop or slow down would stay indefinitely, so only that is reclaimed here (see SettledOverwrites).

const (
	// ReclaimEvery is how long, in ns, continuing deletes may postpone the decision to compact a shard. It is also the
	// min time between two samples of a shard (see Sample).
	ReclaimEvery = 20 * base.Second

	// toleratedDeletes is the number of tombstones, over all shards, that is too small to be worth a compaction,
	// however few users there are. Listing one page may have to skip all those tombstones, at about 0.3 µs each.
	toleratedDeletes = 12000

	// toleratedBytes is the size of garbage in one shard that is too small to be worth a compaction, however small the
	// shard is. It takes at least minDeletes deletes to produce that much.
	toleratedBytes = 256 << 10
	minDeletes     = toleratedBytes / base.MaxText

	// A compaction is worthwhile once there is a tombstone for every usersPerDelete live users, or once one in
	// bytesPerDead bytes is dead.
	usersPerDelete = 4
	bytesPerDead   = 3
)

// Garbage holds the counts from which a node estimates how much deleted data a replica has, without scanning it.
type Garbage struct {
	Users    uint64 // live users
	Deletes  uint64 // tombstones, in memory and in files
	Bytes    uint64 // uncompressed size of all keys and values in files, live or dead
	Refilled bool   // a snapshot replaced the data, and the old data may still be in files

	Overwrites uint64 // the result of SettledOverwrites
}

// Overwriting is what a node remembers about the overwrites in one replica.
type Overwriting struct {
	Compacted uint64 // the replica's Superseded count at its last compaction
	Bytes     uint64 // Garbage.Bytes at the last check
	ChangedAt int64  // when that size last changed, in ns
}

// Superseded returns a count that grows with every update or delete in a replica with the given last LSN and number of
// users. A create leaves it unchanged.
func Superseded(lsn, users uint64) uint64 { return lsn - min(lsn, users) }

// SettledOverwrites returns an upper bound on the values that were overwritten since a replica's last compaction. It is
// 0 until the replica's files, whose uncompressed size is bytes, have stayed the same for ReclaimEvery. A heavy load
// flushes more often than that, and so pays for neither samples nor compactions.
func SettledOverwrites(o Overwriting, superseded, bytes uint64, now int64) (Overwriting, uint64) {
	o.Compacted = min(o.Compacted, superseded)
	if bytes != o.Bytes {
		o.Bytes = bytes
		o.ChangedAt = now
	}
	if now-o.ChangedAt < ReclaimEvery {
		return o, 0
	}

	return o, superseded - o.Compacted
}

// Reclaiming is what a node remembers about one replica between two checks of its garbage. Times are in ns.
type Reclaiming struct {
	Deletes   uint64 // number of tombstones at the last check
	Sampled   uint64 // number of tombstones and overwrites at the last sample
	SampledAt int64  // time of the last sample; 0 if there was none
	BusySince int64  // time of the first of the consecutive checks that found new tombstones; 0 if the last found none
}

// ReclaimAction is what to do about a replica's garbage.
type ReclaimAction uint8

// The actions.
const (
	KeepGarbage  ReclaimAction = iota
	SampleShard                // the counts are inconclusive: take a Sample and call ReclaimSampled
	CompactShard               // compact the whole shard
)

// NextReclaim decides what to do about the garbage of one replica. shards is the cluster's number of shards. While
// deletes continue, it postpones the decision for up to ReclaimEvery, because a later compaction has less to rewrite.
func NextReclaim(r Reclaiming, g Garbage, shards int, now int64) (Reclaiming, ReclaimAction) {
	if g.Deletes <= r.Deletes {
		r.BusySince = 0
	} else if r.BusySince <= 0 {
		r.BusySince = now
	}
	r.Deletes = g.Deletes
	deadEntries := g.Deletes + g.Overwrites
	r.Sampled = min(r.Sampled, deadEntries) // a compaction may have removed some

	if r.BusySince > 0 && now-r.BusySince < ReclaimEvery {
		return r, KeepGarbage
	}

	if g.Refilled || hasManyDeletes(g.Deletes, g.Users, shards) {
		return Reclaiming{SampledAt: r.SampledAt}, CompactShard
	}

	// A sample costs reads, so take one only if it may show something new.
	littleNew := deadEntries < r.Sampled+minDeletes
	sampledLately := r.SampledAt > 0 && now-r.SampledAt < ReclaimEvery
	if littleNew || sampledLately {
		return r, KeepGarbage
	}

	r.Sampled = deadEntries
	r.SampledAt = now

	return r, SampleShard
}

// WithoutSuffix adjusts the garbage estimate of a column family that has a witness's suffix, so that the suffix's
// entries, which take the given bytes, are not mistaken for dead users.
func WithoutSuffix(g Garbage, entries, bytes uint64) Garbage {
	g.Users += entries
	g.Bytes -= min(g.Bytes, bytes)

	return g
}

// WithoutReservations removes n live reservations of the given total size from a garbage estimate, so that it can be
// compared with a Sample, which has only users.
func WithoutReservations(g Garbage, n, bytes uint64) Garbage {
	g.Users -= min(g.Users, n)
	g.Bytes -= min(g.Bytes, bytes)

	return g
}

// hasManyDeletes reports whether the tombstones among some live users of a shard are worth a compaction. They must also
// reach the shard's share of toleratedDeletes.
func hasManyDeletes(deletes, users uint64, shards int) bool {
	return deletes >= uint64(toleratedDeletes/shards) && usersPerDelete*deletes >= users
}

// CompactionRoom returns how many free bytes are needed to compact a replica whose files take fileBytes. The new files
// exist beside the old ones for a while. They omit deleted users, so the more users are deleted, the less room is
// needed. Deleting users can thus free space even on a nearly full disk.
func CompactionRoom(g Garbage, fileBytes uint64) uint64 {
	liveShare := float64(g.Users+1) / float64(g.Users+g.Deletes+1)

	return uint64(float64(fileBytes) * min(1, 2*liveShare)) // twice, because the live users may be the larger ones
}
