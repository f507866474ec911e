package purge

import (
	"fmt"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/space"
)

// findings is what a check has found of a replica's deleted or overwritten data.
type findings struct {
	garbage space.Garbage
	action  space.ReclaimAction

	// If the action is space.SampleShard: the sample, and the users in it.
	sample  space.Sample
	sampled []shard.Record
}

// inspectGarbage estimates a replica's garbage, and samples its users if the counts are inconclusive.
func inspectGarbage(node *bus.Node, r *reclaimState, info bus.ReplicaInfo) (found findings, err error) {
	db := info.DB
	s := info.State.Shard

	var suffix shard.Suffix
	if k := info.State.Keeping; k != nil {
		suffix = k.Suffix
	}

	// Always compact after an index or a suffix was cleared. Its range deletion may still be in a memtable, where the
	// tombstone counts do not include it.
	indexCleared := r.clears != info.Indexes.Clears
	suffixCleared := r.named != 0 && r.named != suffix.Named
	r.refilled = r.refilled || indexCleared || suffixCleared
	r.clears = info.Indexes.Clears
	r.named = suffix.Named

	garbage, err := store.GarbageOf(db, s, liveRecords(&info))
	if err != nil {
		return found, err
	}

	superseded := space.Superseded(info.State.Log.Applied, info.Users+info.Reserved)
	r.overwriting, garbage.Overwrites = space.SettledOverwrites(r.overwriting, superseded, garbage.Bytes, host.Clock())

	// Events and a witness's suffix share the files with the users, and must not be mistaken for garbage.
	if node.Retention.For > 0 {
		events, err := store.EventSpaceOf(db, s, firstRetained(node.Retention, &r.events))
		if err != nil {
			return found, err
		}
		garbage = space.WithoutEvents(garbage, events)
	}
	garbage = space.WithoutSuffix(garbage, suffix.End-suffix.Base, uint64(suffix.Bytes))
	garbage.Refilled = garbage.Refilled || r.refilled

	found.garbage = garbage
	r.decision, found.action = space.NextReclaim(r.decision, garbage, node.Layout.Shards, host.Clock())
	if r.pace.compact {
		found.action = space.CompactShard
	}
	if found.action == space.SampleShard {
		found.sample, found.sampled, err = store.SampleShard(db, s)
	}

	return found, err
}

// liveRecords returns how many records a replica's users, their indexes and its reservations take.
func liveRecords(info *bus.ReplicaInfo) uint64 {
	perUser := 1 + index.InUse(info.Indexes.Progress)

	return info.Users*uint64(perUser) + info.Reserved
}

// compaction is the decision whether to compact a replica, and which part of it.
type compaction struct {
	due         bool
	buckets     space.BucketRange
	unexplained uint64 // bytes that the live users do not account for, according to the sample; 0 without one
}

// planCompaction decides whether a replica has enough garbage for a compaction. indexRecords are those of the sampled
// users. It fails with store.ErrStore, and no compaction is due then.
func planCompaction(node *bus.Node, r *reclaimState, info bus.ReplicaInfo, found findings,
	indexRecords []index.Change) (compaction, error) {
	plan := compaction{due: found.action == space.CompactShard, buckets: space.AllBuckets()}
	if found.action != space.SampleShard {
		return plan, nil
	}

	size, err := store.ReservationBytes(info.DB, info.State.Shard, info.Reserved)
	if err != nil {
		return compaction{}, err
	}

	sample := store.WithIndexRecords(found.sample, index.InUse(info.Indexes.Progress), indexRecords)
	users := space.WithoutReservations(found.garbage, info.Reserved, size)
	plan.unexplained = space.Unexplained(users, sample)
	plan.due = space.ReclaimAtRest(users, sample, r.pace.load, r.bias)
	if !plan.due {
		plan.buckets, plan.due = space.ReclaimSampled(users, sample, node.Layout.Shards)
	}

	return plan, nil
}

// compact carries out a compaction that is due, and returns how long that took. It fails with store.ErrStore or
// store.ErrFull.
func compact(node *bus.Node, r *reclaimState, info bus.ReplicaInfo, garbage space.Garbage, plan compaction) (
	time.Duration, error) {
	db := info.DB
	s := info.State.Shard

	r.decision.Sampled = 0 // forget the sample, so that the next check takes a new one if this compaction fails
	r.pace.compact = false

	before := store.TablesOf(db, s)
	events, err := store.EventSpaceOf(db, s, firstRetained(node.Retention, &r.events))
	if err == nil {
		err = store.CheckCompactionSpace(db, space.RoomWithEvents(garbage, events))
	}
	if err != nil {
		return 0, err
	}

	// If the event log's files are mostly live data, compact only the users. The log may be far larger than the users,
	// and rewriting it would free little.
	allBuckets := plan.buckets == space.AllBuckets()
	eventsMostlyLive := 2*events.Live > events.Files
	onlyUsers := allBuckets && eventsMostlyLive && !garbage.Refilled

	began := time.Now()
	if onlyUsers {
		store.CompactUsers(db, s)
	} else {
		store.Compact(db, s, plan.buckets)
	}
	took := time.Since(began)

	after := store.TablesOf(db, s)
	if allBuckets && !onlyUsers && !store.Rewritten(before, after) {
		return took, fmt.Errorf("%w: the compaction did not rewrite all files of the shard, so some deleted data "+
			"remains", store.ErrStore)
	}

	// No garbage is left among the users. Whatever the sample promised beyond the freed bytes was its error.
	if allBuckets {
		r.overwriting.Compacted = space.Superseded(info.State.Log.Applied, info.Users+info.Reserved)
		left, _ := store.GarbageOf(db, s, 0) // an error leaves no bias
		freed := r.overwriting.Bytes - min(r.overwriting.Bytes, left.Bytes)
		r.bias = plan.unexplained - min(plan.unexplained, freed)
	}
	r.refilled = false
	r.events.dueAt = 0 // measure the event log again
	node.Log.Debug("compacted a shard", "shard", s, "tombstones", garbage.Deletes, "bytesBefore", before.Bytes,
		"bytesAfter", after.Bytes, "took", took)

	return took, nil
}
