package disk

import (
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/wire/host"
)

const (
	maxGroupBytes      = 1 << 20                // max size of a group commit; bounds the wait of the next commit
	flushCheckInterval = 500 * time.Millisecond // how often an idle WAL loop checks whether a flush is due
	spaceCheckInterval = int64(5 * time.Millisecond)
)

// walLoop is the state of RunWAL.
type walLoop struct {
	log    store.Log
	synced store.SyncNote // identifies the last batch that was committed
	group  []store.Part   // the parts to commit as one batch
	batch  []byte         // that batch, encoded
	report bus.DiskReport // statistics of the previous iteration's write, for RunHealth

	flush          flushState
	sealing        seal
	dropping       drop
	spaceCheckedAt int64
	full           bool // the replicas have been told that the disk is full; group waits while a flush frees space
}

// RunWAL appends the writes of all shards and of the view service to the WAL that start-up has opened. It collects all
// waiting parts (one shard's records each) into a group, writes the group as one synced batch, and passes it on to
// RunRocksDB. While the disk is full, the group waits instead of failing, because the other replicas of its shards
// already rely on its entries being stored. After a failed write, the loop ends and the process restarts.
//
// RunHealth times everything that this loop does, except waiting in awaitWork.
func RunWAL(node *bus.Node, replicas *bus.Replicas, storage *bus.Storage, log store.Log) {
	w := &walLoop{log: log, synced: store.LastSynced(log, store.BootID())}
	ticks := time.Tick(flushCheckInterval)

	var err error
	for err == nil {
		startFamilyChange(node, storage, &w.dropping)
		work := awaitWork(storage, w, ticks)
		if err = work.rocksDBErr; err != nil {
			break
		}
		if work.written != nil {
			notifyReplicas(replicas, work.written)
		}

		before := store.StateOf(w.log)
		if rotate := advanceFlush(storage, w, &work); rotate {
			w.log, err = store.NextSegment(w.log, 1)
			if err != nil { // the old segment may be pruned only if the new segment's header was written
				break
			}
			reportRotation(storage, w, &work, before)
		}

		if len(w.group) == 0 || !awaitSpace(node, replicas, storage, w, work.began) {
			continue
		}
		w.dropping, w.group = deferParts(storage.DB, w.dropping, w.group)
		if len(w.group) == 0 {
			continue
		}

		w.log, w.batch = store.EncodeBatch(storage.DB, w.log, w.group, w.batch)
		if blocks, needed := store.NeedsSegment(w.log, w.batch); needed {
			w.log, err = store.NextSegment(w.log, blocks)
		}
		if err == nil {
			w.log, err = store.Append(w.log, w.batch)
		}
		if err == nil {
			err = sendToRocksDB(storage, w.group, w.batch, store.StateOf(w.log).Sequence)
		}
		if err == nil {
			finishCommit(replicas, storage, w, before, work.began)
		}
	}

	go restartAfterFailure(node, replicas, storage, w.synced, err)
}

// finishCommit tells the other loops that the group is stored, counts it towards the next flush, and empties it.
func finishCommit(replicas *bus.Replicas, storage *bus.Storage, w *walLoop, before store.LogState, began int64) {
	now := host.Clock()
	after := store.StateOf(w.log)
	w.synced = store.LastSynced(w.log, w.synced.Boot)
	w.report = bus.DiskReport{Took: now - began, Bytes: store.LogBytes(w.batch)}

	// The positions that the RocksDB loop published earlier go first: the group may have wiped a shard, and a position
	// from before the wipe must not arrive after it.
	positions := storedPositions(w.group)
	unreported, _ := bus.Poll(storage.Written)
	notifyReplicas(replicas, append(unreported, positions...))
	storage.IndexUpdates <- bus.IndexUpdate{Sequence: after.Sequence, Positions: positions}
	for i := range w.group {
		w.report.Entries += w.group[i].Entries
		bus.Offer(w.group[i].Done, struct{}{}) // Done is mostly nil: few parts have a waiter
	}
	if len(positions) > 0 {
		bus.Offer(storage.Wrote, struct{}{})
	}
	bus.Replace(storage.Synced, w.synced)
	bus.NotifySegmentClosed(storage, before, after, now)

	w.flush.bytes += w.report.Bytes
	w.flush.payload += int64(len(w.batch))
	w.flush.lastWrite = now
	w.flush = flushIfDue(storage, w.flush, after.Sequence, now)
	clear(w.group)
	w.group = w.group[:0]
}

// walWork is the event that one iteration of the WAL loop handles.
type walWork struct {
	began       int64                // when the iteration began, in ns on the node's clock
	flushed     bool                 // RocksDB has finished a flush
	flush       bus.Flush            // the result of that flush; valid if flushed is set
	written     []bus.StoredPosition // each shard's last position written to RocksDB
	rocksDBErr  error
	tick        bool
	flushWanted bool          // see bus.Storage.FlushWanted
	seal        chan<- uint64 // set if a purge asks for the current segment to be closed (see the type seal)
}

// awaitWork reports the end of the WAL loop's previous iteration to RunHealth, waits for work, and reports the start of
// the next iteration. If the work is a group of writes, it is collected in w.group. RunHealth does not time this
// function, so it must not touch a file. While the disk is full, it takes no writes.
func awaitWork(storage *bus.Storage, w *walLoop, ticks <-chan time.Time) (work walWork) {
	storage.DiskHealth <- w.report
	w.report = bus.DiskReport{}

	writes, probes := storage.Disk, storage.Probes
	if w.full {
		writes, probes = nil, nil
	}

	blocking := false // whether requests are waiting for this work
	select {
	case parts := <-writes:
		// Yield so that more parts can queue up, and so that connections to peers can send before the disk write
		// occupies what may be the only CPU.
		host.LetOthersGo(storage.Disk)
		w.group = collectGroup(w.group, parts, storage.Disk)
		blocking = true
	case done := <-probes:
		w.group = collectGroup(w.group, []store.Part{store.ProbePart(done)}, storage.Disk)
		// A probe is an empty write that times this disk, when a neighbour reports that its own disk is stalled. The
		// probe must not count as a waiting request. Otherwise a slow probe would make this node report a stall too,
		// and two nodes with slow disks would trigger each other's probes forever.
		blocking = len(w.group) > 1
	case work.flush = <-storage.Flushed:
		work.flushed = true
	case work.written = <-storage.Written:
	case work.rocksDBErr = <-storage.RocksDBFailed:
	case work.rocksDBErr = <-w.dropping.done:
		w.group = slices.Insert(w.group, 0, resumeParts(w.dropping)...)
		w.dropping = drop{}
	case work.seal = <-storage.Purges.Seal:
	case <-storage.FlushWanted:
		work.flushWanted = true
	case <-ticks:
		work.tick = true
	}

	for blocking && len(storage.Probes) > 0 {
		w.group = append(w.group, store.ProbePart(<-storage.Probes))
	}

	work.began = beginTurn(storage, bus.WALLoop, blocking)

	return work
}

// collectGroup appends first to group, and then the parts waiting in queue, up to about maxGroupBytes.
func collectGroup(group, first []store.Part, queue <-chan []store.Part) []store.Part {
	group = append(group, first...)

	size := 0
	for counted := 0; size < maxGroupBytes; {
		for ; counted < len(group); counted++ {
			size += len(group[counted].Bytes)
		}

		parts, ok := bus.Poll(queue)
		if !ok {
			break
		}
		group = append(group, parts...)
	}

	return group
}

// needsRocksDB reports whether a group must be in RocksDB before it is reported as stored.
func needsRocksDB(group []store.Part) bool {
	for i := range group {
		if group[i].AtOnce {
			return true
		}
	}

	return false
}

// sendToRocksDB passes a committed group to the RocksDB loop. It normally returns immediately, but waits until RocksDB
// has the group if some part requires that (AtOnce).
func sendToRocksDB(storage *bus.Storage, group []store.Part, batch []byte, sequence uint64) error {
	if needsRocksDB(group) {
		return bus.AwaitRocksDB(storage, bus.RocksDBWork{Batch: batch})
	}

	storage.RocksDB <- bus.RocksDBWork{Parts: slices.Clone(group), Sequence: sequence}

	return nil
}
