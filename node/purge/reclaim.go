package purge

import (
	"fmt"
	"sync/atomic"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/space"
)

const (
	reclaimInterval = time.Second            // time between two checks of all replicas
	reclaimRetry    = 30 * time.Second       // delay before retrying a replica whose check or compaction failed
	maxReportAge    = 100 * time.Millisecond // a replica is inspected again if its report is older than this
)

// reclaimState is what RunReclaim remembers about one replica.
type reclaimState struct {
	family      uint32 // the column family to which the other fields apply
	decision    space.Reclaiming
	overwriting space.Overwriting
	bias        uint64 // see space.ReclaimAtRest
	// stamp is the arrival time (store.SnapshotTime) of the last snapshot that settleRefill has cleaned up after.
	stamp int64
	// refilled means that a compaction is needed, because the files still hold a cleared index or suffix, or data that a
	// snapshot has replaced.
	refilled bool
	clears   uint64 // index.State.Clears at the last check
	named    uint64 // shard.Suffix.Named at the last check
	events   eventLog
	pace     pace
	retryAt  int64 // earliest time of the next attempt after a failure, in ns on the node's clock
}

// RunReclaim is the loop that compacts replicas whose deleted or overwritten users cost too much space or scan time
// (space.NextReclaim). It reads the tombstone counts from RocksDB, so deletes from before a restart still count. It
// compacts one replica at a time and then pauses, to leave disk capacity for requests and RocksDB's own compactions.
//
// It also trims the event logs, because the same compactions free the space of trimmed events.
func RunReclaim(node *bus.Node, handles *bus.Replicas, ages bus.Latest[shard.Ages],
	eventLogs *atomic.Pointer[[]bus.EventLog]) {
	replicas := make([]reclaimState, node.Layout.Shards)
	started := host.Clock()
	pausedUntil := started

	for {
		// A ticker is unsuitable here. After a long compaction it would fire twice in quick succession, and the second
		// check, seeing no new tombstones, would wrongly conclude that deletes have paused.
		time.Sleep(reclaimInterval)

		infos := bus.InspectReplicas(handles)
		share := space.EventShare(node.Retention, countEventLogs(infos))
		forgetReplaced(replicas, infos)

		for _, info := range infos {
			s := info.State.Shard
			r := &replicas[s]

			// While earlier replicas were compacted, this one may have left, been replaced or become corrupt.
			present := true
			if host.Clock()-info.Now > int64(maxReportAge) {
				info, present = bus.InspectReplica(handles, s)
			}
			if !present || !isReclaimed(&info.State) || r.family != store.FamilyID(info.DB, s) {
				continue
			}

			// Skip a corrupt replica, because compacting a corrupt file would make RocksDB reject all writes. Also skip
			// a replica that is being wiped or rebuilt, because its data is about to be replaced.
			if info.State.Damage.Reason != "" || replica.ReceivesSnapshot(&info.State) || info.State.Log.Wiping > 0 {
				continue
			}

			if node.Retention.For > 0 && hasEventLog(&info.State) && host.Clock() >= r.events.dueAt {
				r.events.dueAt = host.Clock() + space.TrimInterval(node.Retention)

				front, err := store.FindExpired(info.DB, s, shard.ExpiryOf(*ages.Load(), s, node.Retention))
				if err == nil {
					err = expireEvents(node, &r.events, info, front)
				}
				if err != nil {
					node.Log.Warn("cannot trim the event log; will retry", "shard", s, "error", err)
					reportCorruption(handles, s, store.Suspects(info.DB, 0, err))
				}
			}
			if host.Clock() < r.retryAt {
				continue
			}

			// After a snapshot, enforce the event log's size limit only once a compaction has removed the replaced
			// data. Until then, the replaced events would count towards the limit.
			settled, err := settleRefill(r, info, started)
			if err == nil && settled && !r.refilled {
				err = capEvents(&r.events, info, share)
			}
			if err == nil && info.Now-r.pace.at >= space.LoadPeriod && info.Now >= pausedUntil {
				r.pace, err = nextPace(r.pace, info)
				if r.pace.flushes < space.UsualFlushes {
					pausedUntil = max(pausedUntil, info.Now-int64(reclaimInterval)) // small shards share one check
					pausedUntil += space.CatchUpPause(compactedBytes(info, firstRetained(node.Retention, &r.events)))
				}
			}
			var found findings
			if err == nil && settled {
				found, err = inspectGarbage(node, r, info)
			}
			if err == nil && settled {
				records := index.Derive(&info.Indexes.Built, node.Layout, found.sampled, nil)
				var took time.Duration
				took, err = compactIfDue(node, r, info, found, records)
				time.Sleep(took / 2)
			}

			if err != nil {
				node.Log.Warn("cannot reclaim the space of deleted or overwritten users; will retry", "shard", s, "error", err)
				r.retryAt = host.Clock() + int64(reclaimRetry)
				reportCorruption(handles, s, store.Suspects(info.DB, 0, err))
			}
		}

		publishEventLogs(eventLogs, replicas)
	}
}

// reportCorruption has a replica rebuilt if an error named one of its files. On a backup, the next read might
// come only after a failover. The name matters, because a write also fails for another shard's corruption.
func reportCorruption(handles *bus.Replicas, s int, suspects map[int]shard.Mark) {
	if reason := suspects[s].Reason; reason != "" {
		handles.ByShard[s].In <- []*replica.Event{{Kind: replica.DataDamaged, Shard: s, Reason: reason}}
	}
}

// forgetReplaced resets the state of each shard whose replica has left, or has a new column family.
func forgetReplaced(replicas []reclaimState, infos []bus.ReplicaInfo) {
	families := make([]uint32, len(replicas))
	for i := range infos {
		if r := &infos[i].State; isReclaimed(r) {
			families[r.Shard] = store.FamilyID(infos[i].DB, r.Shard)
		}
	}

	for s, family := range families {
		if replicas[s].family != family {
			replicas[s] = reclaimState{family: family}
		}
	}
}

// countEventLogs returns how many of the replicas share the space for events.
func countEventLogs(infos []bus.ReplicaInfo) int {
	n := 0
	for i := range infos {
		if r := &infos[i].State; isReclaimed(r) && hasEventLog(r) {
			n++
		}
	}

	return n
}

// isReclaimed reports whether RunReclaim manages a replica's space. It skips a former witness's suffix, whose files are
// about to be deleted.
func isReclaimed(r *replica.State) bool { return holdsData(r) && !replica.HasUnusedSuffix(r) }

// hasEventLog reports whether a column family gets events, if retention is on. A witness stores none.
func hasEventLog(r *replica.State) bool { return !shard.IsWitness(r.View, r.Self) }

// settleRefill cleans up after a replica was rebuilt from a snapshot. A snapshot includes recent writes, kept to
// recognize retries (the request-id window), and settleRefill erases them once they have expired. Until then it returns
// false to delay compaction, so that a single compaction drops both those writes and the data that the snapshot
// replaced. It fails with store.ErrStore.
func settleRefill(r *reclaimState, info bus.ReplicaInfo, started int64) (settled bool, err error) {
	stamp, err := store.SnapshotTime(info.DB, info.State.Shard)
	if err != nil || stamp == 0 || stamp == r.stamp {
		return true, err
	}

	now := host.Clock()
	if bus.InRequestWindow(stamp, now) {
		return false, nil
	}

	erased, err := store.EraseWindow(info.DB, info.State.Shard, stamp)
	if err != nil {
		return false, err
	}

	// Always compact after a snapshot that arrived since start-up. The range deletion that removed the old data may
	// still be in a memtable, where the tombstone counts do not include it.
	r.refilled = r.refilled || erased || started < stamp && stamp <= now
	r.stamp = stamp

	return true, nil
}

// findings is what a check has found of a replica's deleted or overwritten data.
type findings struct {
	garbage space.Garbage
	action  space.ReclaimAction

	// For space.SampleShard.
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
	r.refilled = r.refilled || r.clears != info.Indexes.Clears || r.named != 0 && r.named != suffix.Named
	r.clears, r.named = info.Indexes.Clears, suffix.Named

	indexes := index.InUse(info.Indexes.Progress)
	garbage, err := store.GarbageOf(db, s, info.Users*uint64(1+indexes)+info.Reserved)
	if err != nil {
		return found, err
	}

	superseded := space.Superseded(info.State.Log.Applied, info.Users+info.Reserved)
	r.overwriting, garbage.Overwrites = space.SettledOverwrites(r.overwriting, superseded, garbage.Bytes, host.Clock())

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

// compactIfDue compacts a replica if it has enough garbage, and returns how long that took. records are the index
// records of the sampled users. It fails with store.ErrStore or store.ErrFull.
func compactIfDue(node *bus.Node, r *reclaimState, info bus.ReplicaInfo, found findings, records []index.Change) (
	time.Duration, error) {
	db := info.DB
	s := info.State.Shard
	garbage := found.garbage

	buckets := space.AllBuckets()
	due := found.action == space.CompactShard
	var unexplained uint64
	if found.action == space.SampleShard {
		size, err := store.ReservationBytes(db, s, info.Reserved)
		if err != nil {
			return 0, err
		}

		sample := store.WithIndexRecords(found.sample, index.InUse(info.Indexes.Progress), records)
		users := space.WithoutReservations(garbage, info.Reserved, size)
		unexplained = space.Unexplained(users, sample)
		due = space.ReclaimAtRest(users, sample, r.pace.load, r.bias)
		if !due {
			buckets, due = space.ReclaimSampled(users, sample, node.Layout.Shards)
		}
	}
	if !due {
		return 0, nil
	}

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
	whole := buckets == space.AllBuckets()
	began := time.Now()
	if whole && !garbage.Refilled && 2*events.Live > events.Files {
		whole = false
		store.CompactUsers(db, s)
	} else {
		store.Compact(db, s, buckets)
	}
	took := time.Since(began)

	after := store.TablesOf(db, s)
	if whole && !store.Rewritten(before, after) {
		return took, fmt.Errorf("%w: the compaction did not rewrite all files of the shard, so some deleted data "+
			"remains", store.ErrStore)
	}

	if buckets == space.AllBuckets() {
		r.overwriting.Compacted = space.Superseded(info.State.Log.Applied, info.Users+info.Reserved)
		left, _ := store.GarbageOf(db, s, 0) // an error leaves no bias
		freed := r.overwriting.Bytes - min(r.overwriting.Bytes, left.Bytes)
		r.bias = unexplained - min(unexplained, freed)
	}
	r.refilled = false
	r.events.dueAt = 0 // measure the event log again
	node.Log.Debug("compacted a shard", "shard", s, "tombstones", garbage.Deletes, "bytesBefore", before.Bytes,
		"bytesAfter", after.Bytes, "took", took)

	return took, nil
}
