package purge

import (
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
	family  uint32 // the column family to which the other fields apply
	retryAt int64  // earliest time of the next attempt after a failure, in ns on the node's clock
	events  eventLog
	pace    pace

	// The estimate of the replica's garbage.
	decision    space.Reclaiming
	overwriting space.Overwriting
	bias        uint64 // bytes that a sample took for garbage, but that the last compaction did not free

	// refilled means that a compaction is needed, because the files still hold a cleared index or suffix, or data that a
	// snapshot has replaced. A change in one of the three fields below it reveals that.
	refilled bool
	stamp    int64  // arrival time (store.SnapshotTime) of the last snapshot that settleRefill has cleaned up after
	clears   uint64 // index.State.Clears at the last check
	named    uint64 // shard.Suffix.Named at the last check
}

// RunReclaim is the loop that compacts replicas whose deleted or overwritten users cost too much space or scan time
// (space.NextReclaim). It reads the tombstone counts from RocksDB, so deletes from before a restart still count. It
// compacts one replica at a time and then pauses, to leave disk capacity for requests and RocksDB's own compactions.
//
// It also trims the event logs, because the same compactions free the space of trimmed events.
func RunReclaim(node *bus.Node, handles *bus.Replicas, ages bus.Latest[shard.Ages],
	eventLogs *atomic.Pointer[[]bus.EventLog]) {
	replicas := make([]reclaimState, node.Layout.Shards)
	started := bus.ClusterClock(node)
	pausedUntil := host.Clock() // until then, no replica ends its load period; see pauseAfter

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

			info, ok := refresh(handles, info)
			if !ok || !mayCompact(r, &info) {
				continue
			}

			// Trim the expired events. This has its own schedule, so a failed compaction does not delay it.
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

			// Enforce the event log's size limit. After a snapshot, that must wait until a compaction has removed the
			// replaced events, which would count towards the limit.
			settled, err := settleRefill(r, info, started, bus.ClusterClock(node))
			if err == nil && settled && !r.refilled {
				err = capEvents(&r.events, info, share)
			}

			// Fit RocksDB's own compactions to the load.
			periodIsOver := info.Now-r.pace.at >= space.LoadPeriod && info.Now >= pausedUntil
			if err == nil && periodIsOver {
				r.pace, err = nextPace(r.pace, info)
				pausedUntil = pauseAfter(pausedUntil, node.Retention, r, info)
			}

			// Compact the replica if it has enough garbage.
			var found findings
			if err == nil && settled {
				found, err = inspectGarbage(node, r, info)
			}
			var plan compaction
			if err == nil && settled {
				indexRecords := index.Derive(&info.Indexes.Built, node.Layout, found.sampled, nil)
				plan, err = planCompaction(node, r, info, found, indexRecords)
			}
			if plan.due {
				var took time.Duration
				took, err = compact(node, r, info, found.garbage, plan)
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

// refresh inspects a replica again if its report is old. While earlier replicas were compacted, this one may have left,
// been replaced or become corrupt. It returns false if the replica has left.
func refresh(handles *bus.Replicas, info bus.ReplicaInfo) (bus.ReplicaInfo, bool) {
	if host.Clock()-info.Now <= int64(maxReportAge) {
		return info, true
	}

	return bus.InspectReplica(handles, info.State.Shard)
}

// mayCompact reports whether a replica is still the one that r describes, and is fit to be trimmed and compacted.
func mayCompact(r *reclaimState, info *bus.ReplicaInfo) bool {
	state := &info.State
	if !isReclaimed(state) || r.family != store.FamilyID(info.DB, state.Shard) {
		return false
	}

	isCorrupt := state.Damage.Reason != "" // compacting a corrupt file would make RocksDB reject all writes
	isBeingReplaced := replica.ReceivesSnapshot(state) || state.Log.Wiping > 0

	return !isCorrupt && !isBeingReplaced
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
// replaced. The times are readings of the cluster's clock. It fails with store.ErrStore.
func settleRefill(r *reclaimState, info bus.ReplicaInfo, started, now int64) (settled bool, err error) {
	stamp, err := store.SnapshotTime(info.DB, info.State.Shard)
	if err != nil || stamp == 0 || stamp == r.stamp {
		return true, err
	}

	if bus.InRequestWindow(stamp, now) {
		return false, nil
	}

	erased, err := store.EraseWindow(info.DB, info.State.Shard, stamp)
	if err != nil {
		return false, err
	}

	// Always compact after a snapshot that arrived since start-up. The range deletion that removed the old data may
	// still be in a memtable, where the tombstone counts do not include it.
	arrivedSinceStart := started < stamp && stamp <= now
	r.refilled = r.refilled || erased || arrivedSinceStart
	r.stamp = stamp

	return true, nil
}
