package disk

import (
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire/host"
)

const (
	maxGroupBytes      = 1 << 20                // max size of a group commit; bounds the wait of the next commit
	flushCheckInterval = 500 * time.Millisecond // how often an idle WAL loop checks whether a flush is due
	spaceCheckInterval = int64(5 * time.Millisecond)
)

// flushState tracks how far RocksDB's table files are behind the WAL.
type flushState struct {
	bytes     int64 // bytes appended to the WAL since the last flush was requested
	payload   int64 // those bytes without their padding, which bounds the size of the flush
	stored    int64 // size of the table files after the last flush
	inFlight  bool
	due       bool  // the next check starts a flush, however little was appended
	freeing   bool  // the pruning loop waits for a flush, and for a new segment whose header records it
	lastWrite int64 // time of the last append, in ns on the node's clock
}

// RunWAL appends the writes of all shards and of the view service to the WAL that start-up has opened. It collects all
// waiting parts (one shard's records each) into a group, writes the group as one synced batch, and passes it on to
// RunRocksDB. While the disk is full, the group waits instead of failing, because the other replicas of its shards
// already rely on its entries being stored. After a failed write, the loop ends and the process restarts.
//
// RunHealth times everything that this loop does, except waiting in awaitWork.
func RunWAL(node *bus.Node, replicas *bus.Replicas, storage *bus.Storage, log store.Log) {
	var (
		work           walWork
		batch          []byte // buffer for the encoded batch, reused across iterations
		flush          flushState
		sealing        seal
		dropping       drop
		report         bus.DiskReport // statistics of the previous iteration's write, for RunHealth
		spaceCheckedAt int64
		full           bool         // the replicas have been told that the disk is full
		held           []store.Part // the group that waits while a flush frees space on a full disk
	)
	db := storage.DB
	boot := store.BootID()
	ticker := time.NewTicker(flushCheckInterval)

	for {
		// If a shard is waiting for a change to its column families, start it. Doing so here ensures that the shard's
		// earlier writes have already been passed to the RocksDB loop.
		if len(dropping.deferred) > 0 && dropping.done == nil {
			dropping.done = make(chan error, 1)
			go changeFamily(node, storage, dropping.deferred[0], dropping.done)
		}

		work = awaitWork(storage, ticker.C, dropping.done, report, work.group[:0], full)
		report = bus.DiskReport{}
		before := store.StateOf(log)

		err := work.rocksDBErr
		switch {
		case work.flushed:
			log = store.SetFlushed(log, work.flush.Sequence)
			flush.stored = work.flush.StoredBytes
			flush.inFlight = false
			sealing.flushed = work.flush.Sequence >= sealing.sequence

			// If writes have stopped or space is short, start a new segment. Its header records the flush, which allows
			// all earlier segments to be pruned.
			idle := work.began-flush.lastWrite >= shard.FlushIdle && !before.Unused && flush.bytes == 0
			if idle || flush.freeing && !flush.due {
				flush.freeing = false
				log, err = store.NextSegment(log, 1)
				if err == nil { // the old segment may be pruned only if the new segment's header was written
					bus.NotifySegmentClosed(storage, before, store.StateOf(log), work.began)
				}
			}

		case work.flushWanted:
			if free, _ := store.DiskSpace(db); !flush.freeing && flushFits(flush, free) {
				flush.freeing, flush.due = true, true
				flush = flushIfDue(storage, flush, before.Sequence, work.began)
			}

		case work.tick:
			flush = flushIfDue(storage, flush, before.Sequence, work.began)

			if sealing.reply != nil && sealing.flushed {
				log, err = store.NextSegment(log, 1)
				if err == nil {
					bus.NotifySegmentClosed(storage, before, store.StateOf(log), work.began)
					sealing.reply <- sealing.segment
					sealing = seal{}
				}
			}

		case work.seal != nil:
			// A purge needs the current segment closed even if it has no batch yet: its file may be a reused one that
			// still contains old batches.
			log, err = store.NextSegment(log, 1)
			if err == nil {
				sealing = beginSeal(storage, before, store.StateOf(log), work.seal, work.began)
				flush.due = true
			}

		case work.written != nil:
			notifyReplicas(replicas, work.written)

		case work.dropped:
			work.group = append(work.group, resumeParts(dropping)...)
			dropping = drop{}
		}

		synced := store.LastSynced(log, boot)
		if err != nil {
			go restartAfterFailure(node, replicas, storage, db, synced, err)
			return
		}

		work.group = append(work.group, held...)
		held = nil
		if len(work.group) > 0 && (full || work.began-spaceCheckedAt > spaceCheckInterval) {
			spaceCheckedAt = work.began
			full = awaitSpace(node, replicas, storage, flush, full)

			free, size := store.DiskSpace(db)
			flush.due = flush.due || !full && shard.FlushEarly(flush.bytes, free, size)
		}
		if full {
			held = slices.Clone(work.group)
			continue
		}

		var group []store.Part
		dropping, group = deferParts(db, dropping, work.group)
		if len(group) == 0 {
			continue
		}

		// Append the group of parts to the WAL as one synced batch, and pass it on to RocksDB.
		log, batch = store.EncodeBatch(db, log, group, batch)
		if blocks, needed := store.NeedsSegment(log, batch); needed {
			log, err = store.NextSegment(log, blocks)
		}
		if err == nil {
			log, err = store.Append(log, batch)
		}

		after := store.StateOf(log)
		if err == nil {
			err = sendToRocksDB(storage, group, batch, after.Sequence)
		}
		if err != nil {
			go restartAfterFailure(node, replicas, storage, db, synced, err)
			return
		}

		now := host.Clock()
		report = bus.DiskReport{Took: now - work.began, Entries: countEntries(group), Bytes: store.LogBytes(batch)}

		// Tell the replica loops that the group is stored. The positions that the RocksDB loop published earlier go
		// first: the group may have wiped a shard, and a position from before the wipe must not arrive after it.
		positions := storedPositions(group)
		unreported, _ := bus.Poll(storage.Written)
		notifyReplicas(replicas, append(unreported, positions...))
		storage.IndexUpdates <- bus.IndexUpdate{Sequence: after.Sequence, Positions: positions}
		notifyWaiters(group)
		publishSynced(storage, store.LastSynced(log, boot))
		bus.NotifySegmentClosed(storage, before, after, now)

		flush.bytes += report.Bytes
		flush.payload += int64(len(batch))
		flush.lastWrite = now
		flush = flushIfDue(storage, flush, after.Sequence, now)
		clear(group)
	}
}

// walWork is the event that one iteration of the WAL loop handles.
type walWork struct {
	began       int64                // when the iteration began, in ns on the node's clock
	group       []store.Part         // the parts to commit as one batch
	flushed     bool                 // RocksDB has finished a flush
	flush       bus.Flush            // the result of that flush; valid if flushed is set
	written     []bus.StoredPosition // each shard's last position written to RocksDB
	dropped     bool                 // changeFamily has finished; rocksDBErr has its result
	rocksDBErr  error
	tick        bool
	flushWanted bool          // see bus.Storage.FlushWanted
	seal        chan<- uint64 // set if a purge asks for the current segment to be closed (see the type seal)
}

// awaitWork reports the end of the WAL loop's previous iteration to RunHealth, waits for work, and reports the start of
// the next iteration. If the work is a group of writes, it is collected in buffer. RunHealth does not time this
// function, so it must not touch a file. While the disk is full, it takes no writes.
func awaitWork(storage *bus.Storage, ticks <-chan time.Time, dropped <-chan error, previous bus.DiskReport,
	buffer []store.Part, full bool) walWork {
	storage.DiskHealth <- previous

	writes, probes := storage.Disk, storage.Probes
	if full {
		writes, probes = nil, nil
	}

	work := walWork{group: buffer}
	blocking := false // whether requests are waiting for this work
	select {
	case parts := <-writes:
		// Yield so that more parts can queue up, and so that connections to peers can send before the disk write
		// occupies what may be the only CPU.
		host.LetOthersGo(storage.Disk)
		work.group = collectGroup(buffer, parts, storage.Disk)
		blocking = true
	case done := <-probes:
		work.group = collectGroup(buffer, []store.Part{store.ProbePart(done)}, storage.Disk)
		// A probe is an empty write that times this disk, when a neighbour reports that its own disk is stalled. The
		// probe must not count as a waiting request. Otherwise a slow probe would make this node report a stall too,
		// and two nodes with slow disks would trigger each other's probes forever.
		blocking = len(work.group) > 1
	case work.flush = <-storage.Flushed:
		work.flushed = true
	case work.written = <-storage.Written:
	case work.rocksDBErr = <-storage.RocksDBFailed:
	case work.rocksDBErr = <-dropped:
		work.dropped = true
	case work.seal = <-storage.Purges.Seal:
	case <-storage.FlushWanted:
		work.flushWanted = true
	case <-ticks:
		work.tick = true
	}

	for blocking && len(storage.Probes) > 0 {
		work.group = append(work.group, store.ProbePart(<-storage.Probes))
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

		select {
		case parts := <-queue:
			group = append(group, parts...)
		default:
			return group
		}
	}

	return group
}

// countEntries returns the number of user writes in a group.
func countEntries(group []store.Part) int {
	n := 0
	for i := range group {
		n += group[i].Entries
	}

	return n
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

// flushIfDue asks the RocksDB loop to flush all batches up to sequence, if a flush is due and none is in flight.
func flushIfDue(storage *bus.Storage, flush flushState, sequence uint64, now int64) flushState {
	if !flush.inFlight && (flush.due || shard.NeedsFlush(flush.bytes, flush.stored, now-flush.lastWrite)) {
		flush.inFlight = true
		flush.due = false
		flush.bytes, flush.payload = 0, 0
		storage.RocksDB <- bus.RocksDBWork{Sequence: sequence, Flush: true}
	}

	return flush
}

// seal is the WAL loop's state while it makes all existing segments prunable for a purge. A segment can be pruned once
// it is closed and a later segment's header records that RocksDB has flushed all of it. The loop therefore takes three
// steps: it closes the current segment, has RocksDB flush, and starts yet another segment to record that flush.
type seal struct {
	reply    chan<- uint64 // receives the value of segment when the seal is complete; nil if no purge is waiting
	segment  uint64        // number of the last segment that the purge removes
	sequence uint64        // sequence number of that segment's last batch
	flushed  bool          // RocksDB has flushed all batches of that segment
}

// beginSeal is the first step of a seal: it tells RunPruning that a purge has closed a WAL segment. It returns the
// state that the WAL loop keeps until the seal is complete.
func beginSeal(storage *bus.Storage, closed, next store.LogState, reply chan<- uint64, now int64) seal {
	storage.ClosedSegments <- bus.Segment{
		Number:   closed.Segment,
		Last:     closed.Sequence,
		Bytes:    closed.Bytes,
		ClosedAt: now,
		Flushed:  next.Flushed,
		Sealed:   true,
	}

	return seal{reply: reply, segment: closed.Segment, sequence: closed.Sequence}
}
