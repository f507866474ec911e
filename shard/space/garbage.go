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

	// SampleUsers is the min number of live users in a sample. A sample reads whole buckets, which are representative
	// because users are assigned to them by hash. The first users of a bucket would not be representative, because they
	// have similar ids.
	SampleUsers = 1000

	// SampleRun is how many live users a sample reads at the start of each bucket that it does not read in full. The
	// purpose is to find long runs of deleted entries.
	SampleRun = 4

	// HollowGap is how many dead entries between two live users make a bucket count as hollow, that is, slow to scan. A
	// deleted user leaves two dead entries: its value and a tombstone.
	HollowGap = 64

	// toleratedDeletes is the number of tombstones, over all shards, that is too small to be worth a compaction,
	// however few users there are. Listing one page may have to skip all those tombstones, at about 0.3 µs each.
	toleratedDeletes = 12000

	// toleratedBytes is the size of garbage in one shard that is too small to be worth a compaction, however small the
	// shard is. It takes at least minDeletes deletes to produce that much.
	toleratedBytes = 256 << 10
	minDeletes     = toleratedBytes / base.MaxText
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
		o.Bytes, o.ChangedAt = bytes, now
	}
	if now-o.ChangedAt < ReclaimEvery {
		return o, 0
	}

	return o, superseded - o.Compacted
}

// BucketRange is the buckets from First to Last, both included.
type BucketRange struct{ First, Last byte }

// AllBuckets returns the range of a whole shard.
func AllBuckets() BucketRange { return BucketRange{0, 255} }

// Sample is the result of reading some live users of each bucket.
type Sample struct {
	Users, Bytes uint64 // number of users in the buckets read in full, and the total size of their keys and values
	Hollow       []byte // the buckets in which a run of HollowGap dead entries was found, in order
}

// Reclaiming is what a node remembers about one replica between two checks of its garbage. Times are in ns.
type Reclaiming struct {
	Deletes   uint64 // number of tombstones at the last check
	Sampled   uint64 // number of tombstones and overwrites at the last sample
	SampledAt int64
	BusySince int64 // time of the first of the consecutive checks that found new tombstones; 0 if the last found none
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
	r.Sampled = min(r.Sampled, g.Deletes+g.Overwrites)

	if r.BusySince > 0 && now-r.BusySince < ReclaimEvery {
		return r, KeepGarbage
	}

	if g.Refilled || g.Deletes >= deletesFloor(shards) && 4*g.Deletes >= g.Users {
		return Reclaiming{SampledAt: r.SampledAt}, CompactShard
	}

	if g.Deletes+g.Overwrites < r.Sampled+minDeletes || r.SampledAt > 0 && now-r.SampledAt < ReclaimEvery {
		return r, KeepGarbage
	}

	r.Sampled = g.Deletes + g.Overwrites
	r.SampledAt = now

	return r, SampleShard
}

// ReclaimSampled decides from a sample whether to compact a shard, and which buckets. It is used when only a small
// share of the shard's users is deleted. Compaction is then worthwhile only if a third of its data is dead all the
// same, because of overwrites or large deleted users, or if the deleted users were adjacent in key order.
func ReclaimSampled(g Garbage, s Sample, shards int) (buckets BucketRange, due bool) {
	if dead := deadBytes(g, s); dead >= toleratedBytes && 3*dead >= g.Bytes {
		return AllBuckets(), true
	}

	hollow := uint64(len(s.Hollow))
	if hollow > 0 && g.Deletes >= deletesFloor(shards) && 4*g.Deletes >= g.Users*hollow/256 {
		return BucketRange{s.Hollow[0], s.Hollow[hollow-1]}, true
	}

	return BucketRange{}, false
}

// Unexplained returns the bytes of a shard that its live users do not account for, by a sample. Just after a
// compaction, that is the sample's error.
func Unexplained(g Garbage, s Sample) uint64 {
	return g.Bytes - min(g.Bytes, g.Users*s.Bytes/max(1, s.Users))
}

// deadBytes estimates a shard's garbage. A sample can miss a few large live users and so overestimate it, so the result
// is limited to what the deletes and overwrites can account for.
func deadBytes(g Garbage, s Sample) uint64 {
	return min(Unexplained(g, s), (g.Deletes+g.Overwrites)*base.MaxText)
}

// ReclaimAtRest reports whether to compact a shard for less garbage than ReclaimSampled asks, because its load does not
// explain it. bias is what stayed Unexplained after the last such compaction, and must not cause another.
func ReclaimAtRest(g Garbage, s Sample, l Load, bias uint64) bool {
	tolerated := max(toleratedBytes, 2*g.Bytes/UntidyShare) + untidyAllowance(l, g.Bytes)
	g.Bytes -= min(g.Bytes, bias)

	return deadBytes(g, s) >= tolerated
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

// deletesFloor returns one shard's share of toleratedDeletes.
func deletesFloor(shards int) uint64 { return uint64(toleratedDeletes / shards) }

// CompactionRoom returns how many free bytes are needed to compact a replica whose files take fileBytes. The new files
// exist beside the old ones for a while. They omit deleted users, so the more users are deleted, the less room is
// needed. Deleting users can thus free space even on a nearly full disk.
func CompactionRoom(g Garbage, fileBytes uint64) uint64 {
	liveShare := float64(g.Users+1) / float64(g.Users+g.Deletes+1)

	return uint64(float64(fileBytes) * min(1, 2*liveShare))
}
