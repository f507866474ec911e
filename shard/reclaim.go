package shard

// RocksDB compacts a level when it has grown, and deletes hardly make it grow: a delete adds a small tombstone and
// leaves the user's value in an older file. Both take space, and every scan steps over both. The functions here decide
// when a node compacts a shard itself. Each rule triggers a compaction only if the garbage is large in proportion to
// the data that would be rewritten.

const (
	// ReclaimEvery is the time in ns between two checks of a shard whose deletes continue, and between two samples.
	ReclaimEvery = 20 * 1000 * 1000 * 1000

	// SampleUsers is the min number of live users in a sample. A sample reads whole buckets, which are representative
	// because users are assigned to them by hash. A part of a bucket would not be: its first users have similar ids,
	// and may be unlike the rest.
	SampleUsers = 1000

	// SampleRun is how many live users a sample reads at the start of each bucket that it does not measure, to find
	// long runs of dead entries.
	SampleRun = 4

	// HollowGap is how many dead entries between two live users make a bucket count as hollow, that is, slow to scan. A
	// deleted user leaves two dead entries: its value and a tombstone.
	HollowGap = 64

	// toleratedDeletes is how many tombstones all shards together may keep, regardless of size. Listing one page may have
	// to skip all of them, at about 0.3 µs each.
	toleratedDeletes = 12000

	// toleratedBytes is how much garbage one shard may keep, regardless of its size. Exceeding it takes at least
	// minDeletes deletes.
	toleratedBytes = 256 << 10
	minDeletes     = toleratedBytes / MaxText
)

// Garbage is what a node knows about a replica's dead data without reading it.
type Garbage struct {
	Users    uint64 // live users
	Deletes  uint64 // tombstones, in memory and in files
	Bytes    uint64 // uncompressed size of all keys and values in files, live or dead
	Refilled bool   // a snapshot replaced the data, and the old data may still be in files
}

// BucketRange is the buckets from First to Last, both included.
type BucketRange struct{ First, Last byte }

// AllBuckets returns the range of a whole shard.
func AllBuckets() BucketRange { return BucketRange{0, 255} }

// Sample is the result of reading some live users of each bucket.
type Sample struct {
	Users, Bytes uint64 // the users measured, and the size of their keys and values
	Hollow       []byte // the buckets in which a gap of HollowGap was found, in order
}

// Reclaiming is what a node remembers about one replica between two checks. Times are in ns.
type Reclaiming struct {
	Deletes   uint64 // the tombstones at the last check
	Sampled   uint64 // the tombstones at the last sample
	SampledAt int64
	BusySince int64 // since when every check has found new tombstones; 0 if the last one found none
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
	r.BusySince = Since(r.BusySince, g.Deletes > r.Deletes, now)
	r.Deletes = g.Deletes
	r.Sampled = min(r.Sampled, g.Deletes)

	if r.BusySince > 0 && now-r.BusySince < ReclaimEvery {
		return r, KeepGarbage
	}

	if g.Refilled || g.Deletes >= deletesFloor(shards) && 4*g.Deletes >= g.Users {
		return Reclaiming{SampledAt: r.SampledAt}, CompactShard
	}

	if g.Deletes < r.Sampled+minDeletes || r.SampledAt > 0 && now-r.SampledAt < ReclaimEvery {
		return r, KeepGarbage
	}

	r.Sampled = g.Deletes
	r.SampledAt = now

	return r, SampleShard
}

// ReclaimSampled decides from a sample whether to compact a shard, and which buckets. It is used when only a small
// share of the shard's users is deleted. Compaction is still worthwhile then if the deleted users were much larger than
// the others, or adjacent in the list order.
func ReclaimSampled(g Garbage, s Sample, shards int) (buckets BucketRange, due bool) {
	live := g.Users * s.Bytes / max(1, s.Users)

	// A sample can miss a few large live users and so overestimate the garbage. Limit the estimate to what the deletes
	// can account for.
	dead := min(g.Bytes-min(g.Bytes, live), g.Deletes*MaxText)
	if dead >= toleratedBytes && 3*dead >= g.Bytes {
		return AllBuckets(), true
	}

	hollow := uint64(len(s.Hollow))
	if hollow > 0 && g.Deletes >= deletesFloor(shards) && 4*g.Deletes >= g.Users*hollow/256 {
		return BucketRange{s.Hollow[0], s.Hollow[hollow-1]}, true
	}

	return BucketRange{}, false
}

// deletesFloor returns one shard's share of toleratedDeletes.
func deletesFloor(shards int) uint64 { return uint64(toleratedDeletes / shards) }

// CompactionRoom returns how many free bytes are needed to compact a replica whose files take fileBytes. The new files
// exist beside the old ones for a while. They do not include deleted users, so the estimate shrinks with the deletes,
// and a nearly full disk can be freed by deleting users.
func CompactionRoom(g Garbage, fileBytes uint64) uint64 {
	liveShare := float64(g.Users+1) / float64(g.Users+g.Deletes+1)

	return uint64(float64(fileBytes) * min(1, 2*liveShare))
}
