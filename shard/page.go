package shard

import "math"

// Unsettled takes the place of the LSN of a bucket's last write while a snapshot is being received. It means that the
// bucket's user count in memory may not match the disk.
const Unsettled = math.MaxUint64

// SkipBuckets locates the user at an offset in a shard, ordered by (bucket, id). counts has the number of users in each
// bucket. It returns the user's bucket, how many users of that bucket precede the user, and the total number of users.
// The bucket is 256 if the offset is past the end.
func SkipBuckets(counts *[256]uint64, offset uint64) (bucket int, skip, users uint64) {
	for _, n := range counts {
		users += n
	}

	skip = offset
	for bucket < len(counts) && skip >= counts[bucket] {
		skip -= counts[bucket]
		bucket++
	}

	return bucket, skip, users
}

// Segment is a run of Limit users of one shard, starting at Offset.
type Segment struct {
	Shard         int
	Offset, Limit uint64
}

// PlanOffset splits a page of limit users into one segment per shard. The page starts at offset in the global order
// (shard, bucket, id). counts has the number of users in each shard, so earlier shards are skipped without a scan.
func PlanOffset(counts []uint64, offset, limit uint64) []Segment {
	plan := []Segment{}
	for s, users := range counts {
		if limit == 0 {
			break
		}
		if offset >= users {
			offset -= users
			continue
		}

		take := min(users-offset, limit)
		plan = append(plan, Segment{Shard: s, Offset: offset, Limit: take})
		offset = 0
		limit -= take
	}

	return plan
}

// PlanAfter splits a page of limit users into one segment per shard. The page starts after a cursor, which lies in the
// shard numbered first. The number of users after the cursor in that shard is unknown and may be 0, so the plan
// includes enough later shards to fill the page on their own.
func PlanAfter(counts []uint64, first int, limit uint64) []Segment {
	plan := []Segment{{Shard: first, Limit: limit}}
	for s := first + 1; s < len(counts) && limit > 0; s++ {
		take := min(counts[s], limit)
		if take > 0 {
			plan = append(plan, Segment{Shard: s, Limit: take})
			limit -= take
		}
	}

	return plan
}
