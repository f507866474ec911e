package purge

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"tandem/node/bus"
	"tandem/node/internal/durable"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard/replica"
	"tandem/shard/space"
)

const (
	pollInterval   = 100 * time.Millisecond
	maxCompactions = 3 // max attempts to compact one shard
	maxSweeps      = 3 // max attempts to remove its stale reservations
	// maxPasses limits the passes of one purge. A purge repeats if a replica moves to this node during a pass.
	maxPasses    = 3
	pruneTimeout = space.KeepLogFor + time.Minute // max wait for the old segments of the WAL to be removed
	scanTimeout  = 15 * time.Minute               // max wait for scans to release replaced files
	// releaseInterval is the time between two checks for replaced files. Each makes RocksDB list its directory.
	releaseInterval = 500 * time.Millisecond
	// copiesTimeout is the max wait for the dropped copies to go. It allows for a question, its answer and the removal.
	copiesTimeout = 2 * time.Duration(replica.AnswerLife)
)

// purgeProgress is what a running purge reports: its next step, or its end.
type purgeProgress struct {
	step   string
	ended  bool
	err    error
	others []string          // paths in the data directory that a purge leaves untouched, such as set-aside stores
	spared []store.AsideCopy // the dropped copies among them that a requested purge was not allowed to erase
}

// purge removes from this node's files all data that was deleted or overwritten before the purge's start time, began.
// It runs as a goroutine. A failure on one replica does not stop the others from being purged.
func purge(node *bus.Node, handles *bus.Replicas, wiring *Wiring, began time.Time, requested bool,
	progress chan<- purgeProgress) {
	// Each pass does all of the work, so only the results of the last one count.
	var (
		errs             []error
		behind           error // why a replica may still have users that the cluster has deleted
		arrived, rebuilt bool  // a replica moved to this node, or received a snapshot, during the pass
	)

	for range maxPasses {
		progress <- purgeProgress{step: "waiting for the replicas that are moving to this node"}
		awaitLearners(handles)

		// A replica that is missing recent writes may still have users that the cluster has deleted.
		progress <- purgeProgress{step: "waiting for the local replicas to be in sync"}
		behind = awaitCurrent(handles)
		before := localCopies(handles, wiring.DB)

		// A reservation has the hash of a value and the id of its user, and so has the WAL's record of it. Both replicas
		// of a shard sweep, because a backup cannot know when its leader purges.
		shards := heldShards(before)
		failed := map[int]error{}
		for i, s := range shards {
			progress <- purgeProgress{step: fmt.Sprintf("removing stale reservations (%d of %d)", i+1, len(shards))}
			failed[s] = sweepShard(handles, wiring.Sweeps, s)
		}

		progress <- purgeProgress{step: "starting a new WAL segment"}
		lastSegment, err := bus.SealWAL(wiring.Retire, wiring.Seal)
		errs = []error{err}

		for i, s := range shards {
			progress <- purgeProgress{step: fmt.Sprintf("compacting replicas (%d of %d)", i+1, len(shards))}
			if info, ok := bus.InspectReplica(handles, s); ok && node.Retention.For > 0 {
				scanned := bus.OpenScan(handles, s, bus.ScanUsers)
				failed[s] = errors.Join(failed[s], store.EraseEvents(info.DB, s, scanned.Scan))
				store.CloseScan(scanned.Scan)
			}
			failed[s] = errors.Join(failed[s], purgeShard(node, handles, s))
		}

		progress <- purgeProgress{step: "waiting for the old WAL segments to expire and be removed"}
		errs = append(errs, awaitPruned(node.Config.Data, lastSegment))

		progress <- purgeProgress{step: "waiting for scans (lists, exports or repairs) that still read files with " +
			"deleted users"}
		errs = append(errs, awaitReleased(wiring.DB), store.RenewManifest(wiring.DB))

		// Check that every replica still has all acknowledged writes, and that no replica moved here or was rebuilt
		// during the pass. A move or a rebuild can bring deleted users back into the files, because a snapshot includes
		// the recent writes that are kept to recognize retries (the request-id window).
		if behind == nil {
			behind = awaitCurrent(handles)
		}
		after := localCopies(handles, wiring.DB)
		for _, s := range shards {
			// Ignore the failure if the replica was dropped meanwhile, because its files are gone.
			if failed[s] != nil && after[s].held {
				errs = append(errs, fmt.Errorf("shard %d: %w", s, failed[s]))
			}
		}

		arrived, rebuilt = compareCopies(before, after)
		if !arrived {
			break
		}
	}

	switch {
	case behind != nil: // it names the shards, so it is the most useful reason
	case arrived:
		behind = errors.New("replicas kept arriving during the purge; repeat it when the nodes have stopped changing")
	case rebuilt:
		behind = errors.New("a replica was rebuilt from its peer during the purge, which can bring deleted users " +
			"back; repeat the purge")
	}

	// A scheduled purge lets the copies that were set aside expire (shard.AsideFor). A requested one ends their time now.
	var spared []store.AsideCopy
	if requested {
		progress <- purgeProgress{step: "asking whether the cluster can do without the dropped copies"}
		var err error
		spared, err = expireCopies(node.Config.Data, wiring.Copies)
		errs = append(errs, err)
	}

	end := finishPurge(node, wiring.DB, began, errors.Join(behind, errors.Join(errs...)))
	end.spared = spared
	progress <- end
}

// expireCopies ends the time of the dropped copies in a data directory, and waits for the pruning loop to remove them.
// It returns those that remain. They go later, if the cluster can do without them by then.
func expireCopies(dir string, expired *atomic.Pointer[[]string]) ([]store.AsideCopy, error) {
	mayGo := func(c store.AsideCopy) bool { return c.Kind != replica.Proof }

	for deadline := time.Now().Add(copiesTimeout); ; time.Sleep(pollInterval) {
		copies, err := store.AsideCopies(dir)
		var paths []string
		for _, c := range copies {
			paths = append(paths, c.Path)
		}
		expired.Store(&paths)

		if err != nil || !slices.ContainsFunc(copies, mayGo) || time.Now().After(deadline) {
			return copies, err
		}
	}
}

// finishPurge makes the removal of files durable, and returns the purge's last report. failure is what has gone wrong
// so far. The purge is recorded as done only if nothing has.
func finishPurge(node *bus.Node, db store.DB, began time.Time, failure error) purgeProgress {
	errs := []error{failure}
	for _, dir := range store.StoreDirs(node.Config.Data) { // otherwise a power loss could bring removed files back
		errs = append(errs, durable.SyncDir(dir))
	}

	dirs, dirsErr := store.ForeignDirs(node.Config.Data)
	files, filesErr := wal.UnexpectedFiles(node.Config.Data)

	err := errors.Join(append(errs, dirsErr, filesErr)...)
	if err == nil {
		record := store.PurgeRecord{Since: began, Purged: true}
		err = store.PutLocal(db, store.PurgeKey, store.EncodePurge(record))
	}

	return purgeProgress{ended: true, err: err, others: append(dirs, files...)}
}

// sweepShard deletes the stale reservations of a replica. When it succeeds, the replica has stored those deletes.
func sweepShard(handles *bus.Replicas, sweeps chan<- bus.SweepRequest, s int) (err error) {
	done := make(chan error, 1)

	for range maxSweeps {
		if info, ok := bus.InspectReplica(handles, s); !ok || info.Reserved == 0 {
			return nil
		}

		sweeps <- bus.SweepRequest{Shard: s, Done: done}
		if err = <-done; err == nil {
			return nil
		}
	}

	return fmt.Errorf("cannot remove stale reservations: %w", err)
}

// purgeShard compacts a replica, unless its files contain no deleted or overwritten entries. After a compaction it
// pauses, so that client requests get their share of the disk. It fails with store.ErrStore or store.ErrFull, or if the
// replica is corrupt.
func purgeShard(node *bus.Node, handles *bus.Replicas, s int) error {
	info, ok := bus.InspectReplica(handles, s)
	if !ok { // the replica has moved away, and its files go with it
		return nil
	}
	db := info.DB

	if reason := info.State.Damage.Reason; reason != "" {
		return fmt.Errorf("cannot compact a corrupt replica: %s", reason)
	}

	// A snapshot brings recent writes along to recognize retries. They may be of deleted users, but must expire first.
	stamp, err := store.SnapshotTime(db, s)
	if err == nil && stamp != 0 {
		for bus.InRequestWindow(stamp, bus.ClusterClock(node)) {
			time.Sleep(pollInterval)
		}
		_, err = store.EraseWindow(db, s, stamp)
	}
	if err != nil {
		return err
	}

	for range maxCompactions {
		if err := store.FlushShard(db, s); err != nil {
			return err
		}

		before := store.TablesOf(db, s)
		if before.Clean {
			return nil
		}

		garbage, garbageErr := store.GarbageOf(db, s, info.Users+info.Reserved)
		events, spaceErr := store.EventSpaceOf(db, s, 0)
		if err := errors.Join(garbageErr, spaceErr); err != nil {
			return err
		}
		if err := store.CheckCompactionSpace(db, space.RoomWithEvents(garbage, events)); err != nil {
			return err
		}

		began := time.Now()
		store.Compact(db, s, space.AllBuckets())
		after := store.TablesOf(db, s)
		time.Sleep(time.Since(began) / 2)

		if store.Rewritten(before, after) {
			return nil
		}
	}

	return fmt.Errorf("%w: %d compactions did not rewrite all files of the shard", store.ErrStore, maxCompactions)
}

// awaitPruned waits until the WAL segments up to last have been removed.
func awaitPruned(dir string, last uint64) error {
	for deadline := time.Now().Add(pruneTimeout); ; time.Sleep(pollInterval) {
		left, err := wal.SegmentsUpTo(dir, last)
		if err != nil || left == 0 {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%d old WAL segments were not removed; see the node's log", left)
		}
	}
}

// awaitReleased waits until the table files that compactions have replaced so far are deleted. An open scan keeps the
// files that existed when it began.
func awaitReleased(db store.DB) error {
	waiting, err := store.StrayTables(db)

	for deadline := time.Now().Add(scanTimeout); err == nil && len(waiting) > 0; {
		if time.Now().After(deadline) {
			return fmt.Errorf("%d replaced table files are still in use, such as %s", len(waiting), waiting[0])
		}
		time.Sleep(releaseInterval)
		if err := store.RemoveOrphanedTables(db); err != nil {
			return err
		}

		var stray []string
		stray, err = store.StrayTables(db)
		waiting = slices.DeleteFunc(waiting, func(name string) bool { return !slices.Contains(stray, name) })
	}

	return err
}
