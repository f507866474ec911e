package purge

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

const (
	syncTimeout    = 30 * time.Second // max wait for replicas to be in sync
	learnerTimeout = 15 * time.Minute // max wait for replicas that are moving to this node (learners)
	learnerPause   = 3 * time.Second  // once no replica has been moving here for this long, the moves count as finished
)

// localCopy identifies the data that a node has of one shard.
type localCopy struct {
	held   bool   // the replica may have data on disk; see holdsData
	family uint32 // id of the column family, or 0
	stamp  int64  // when the last snapshot arrived, on the cluster's clock; 0 if none did, or if it is unreadable
}

// holdsData reports whether a replica may have data on disk: it has a role, stores writes as a witness, or has not been
// dropped yet.
func holdsData(r *replica.State) bool { return r.Copy == replica.CopyInUse || r.Log.Wiping > 0 }

// localCopies describes the node's copy of each shard.
func localCopies(handles *bus.Replicas, db store.DB) map[int]localCopy {
	// Start with all column families, because the replica loops do not report empty ones. Dropping a replica gives its
	// family a new id, so a changed id reveals data that arrived and was dropped again.
	copies := map[int]localCopy{}
	for _, s := range store.Shards(db) {
		copies[s] = localCopy{family: store.FamilyID(db, s)}
	}

	for _, info := range bus.InspectReplicas(handles) {
		s := info.State.Shard
		c := localCopy{held: holdsData(&info.State), family: store.FamilyID(info.DB, s)}
		if info.State.Damage.Reason == "" {
			// Ignore a read error: purgeShard makes the same call, and reports it.
			c.stamp, _ = store.SnapshotTime(info.DB, s)
		}
		copies[s] = c
	}

	return copies
}

// heldShards returns the shards of which the node has data, in ascending order.
func heldShards(copies map[int]localCopy) []int {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(copies)), func(s int) bool { return !copies[s].held })
}

// compareCopies compares two results of localCopies. arrived reports that the node has received data of an additional
// shard. That counts even if the data was dropped again, because the WAL still contains it. rebuilt reports that an
// existing replica has received a snapshot.
func compareCopies(before, after map[int]localCopy) (arrived, rebuilt bool) {
	for s, now := range after {
		switch was := before[s]; {
		case was.held && !now.held: // dropped, which changes the family too, but brings no data
		case now.held != was.held || now.family != was.family:
			arrived = true
		case now.stamp != was.stamp:
			rebuilt = true
		}
	}

	return arrived, rebuilt
}

// awaitLearners waits until replicas have stopped moving to this node. A replica that is being moved (a learner) lags
// behind its leader, so it is certain to have all deletes only once it has become the backup. If the wait times out,
// awaitCurrent later reports the replica.
func awaitLearners(handles *bus.Replicas) {
	isLearner := func(i bus.ReplicaInfo) bool { return i.State.Standing == replica.Learning }
	var seen time.Time

	for deadline := time.Now().Add(learnerTimeout); time.Now().Before(deadline); time.Sleep(pollInterval) {
		if slices.ContainsFunc(bus.InspectReplicas(handles), isLearner) {
			seen = time.Now()
		}
		if time.Since(seen) > learnerPause {
			return
		}
	}
}

// awaitCurrent waits until each replica has been seen either serving or without data. A replica that serves has all
// previously acknowledged writes, including the deletes. Corrupt replicas are skipped, because purgeShard reports them.
func awaitCurrent(handles *bus.Replicas) error {
	current := map[int]bool{}
	began := host.Clock()

	for deadline := time.Now().Add(syncTimeout); ; time.Sleep(pollInterval) {
		var behind []int
		reason := ""

		for _, info := range bus.InspectReplicas(handles) {
			r := &info.State
			why := replica.NotServing(r, began, info.Now)
			skipped := r.Damage.Reason != "" || !holdsData(r)
			current[r.Shard] = current[r.Shard] || why == "" || skipped
			if current[r.Shard] {
				continue
			}

			behind = append(behind, r.Shard)
			switch {
			case r.Standing == replica.Learning:
				reason = "this replica is still moving to this node"
			case shard.IsWitness(r.View, r.Self):
				reason = "this node stores recent writes as a witness until the shard's backup is in sync"
			case r.Known && !replica.HasRole(r):
				reason = "this node keeps its former replica until the shard has two in-sync replicas elsewhere"
			default:
				reason = why
			}
		}

		if len(behind) == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("shards %v may still have deleted users: %s", behind, reason)
		}
	}
}
