package space

import "tandem/shard/internal/base"

// A node samples a shard if the counts in Garbage do not show whether a compaction is worthwhile; see NextReclaim.

const (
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

	bucketsPerShard = 256
)

// BucketRange is the buckets from First to Last, both included.
type BucketRange struct{ First, Last byte }

// AllBuckets returns the range of a whole shard.
func AllBuckets() BucketRange { return BucketRange{First: 0, Last: bucketsPerShard - 1} }

// Sample is the result of reading some live users of each bucket.
type Sample struct {
	Users, Bytes uint64 // number of users in the buckets read in full, and the total size of their keys and values
	Hollow       []byte // the buckets in which a run of HollowGap dead entries was found, in order
}

// ReclaimSampled decides from a sample whether to compact a shard, and which buckets. It is used when only a small
// share of the shard's users is deleted. Compaction is then worthwhile only if a third of its data is dead all the
// same, because of overwrites or large deleted users, or if the deleted users were adjacent in key order.
func ReclaimSampled(g Garbage, s Sample, shards int) (buckets BucketRange, due bool) {
	if dead := deadBytes(g, s); dead >= toleratedBytes && bytesPerDead*dead >= g.Bytes {
		return AllBuckets(), true
	}

	// Suppose that all deletes were in the hollow buckets, and apply the rule of NextReclaim to those buckets alone.
	hollow := uint64(len(s.Hollow))
	usersThere := g.Users * hollow / bucketsPerShard
	if hollow > 0 && hasManyDeletes(g.Deletes, usersThere, shards) {
		return BucketRange{First: s.Hollow[0], Last: s.Hollow[hollow-1]}, true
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
