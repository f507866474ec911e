package disk

import (
	"time"

	"tandem/node/bus"
	"tandem/node/store"
)

const (
	maxBacklogBytes   = 8 << 20               // at this backlog size, new work waits until the backlog is written
	flushPollInterval = 20 * time.Millisecond // time between checks for the end of a flush; a check is costly

	// The shards are divided into backlogTurns groups, and every turnInterval the next group is written to RocksDB.
	// Writing all shards at once would take the CPU from requests for tens of milliseconds.
	//
	// A longer rotation would save RocksDB inserts, because a merged batch updates the count of each bucket and user
	// group only once. But scans would wait for larger batches, and lookups would search more unwritten entries in
	// memory.
	backlogTurns = 24
	turnInterval = 80 * time.Millisecond
)

// RunRocksDB applies the writes that are in the WAL to RocksDB, with some delay. Meanwhile the replicas keep the
// unwritten entries in memory (replica.Overlay). It writes one shard at a time, so that a scan, which needs its shard's
// writes in RocksDB, seldom waits for other shards' writes. It reports its progress to the replicas through the WAL
// loop, so that its reports stay in order with the WAL loop's own.
//
// After an error, RunRocksDB writes nothing more. RunHealth times everything that this loop does, except waiting for
// work.
func RunRocksDB(storage *bus.Storage) {
	var (
		flushing uint64 // sequence number of the last batch in the current flush
		turn     int
		delay    <-chan time.Time // nil while no turn is scheduled
		resume   <-chan struct{}  // closed at the end of the current pause; nil if there is no pause
	)
	db := storage.DB
	pending := backlog{shards: map[int]shardBacklog{}}
	flushPoll := time.NewTimer(time.Hour)

	writer, err := store.StartWriter(db)
	if err != nil {
		storage.RocksDBFailed <- err
		rejectAllWork(storage, err)
	}

	for {
		var work bus.RocksDBWork
		poll := false

		if delay == nil && len(pending.shards) > 0 {
			delay = time.After(turnInterval)
		}

		storage.DiskHealth <- bus.DiskReport{Loop: bus.RocksDBLoop}
		select { // RunHealth does not time this select, so no case may touch RocksDB or a file
		case work = <-storage.RocksDB:
			pending = addParts(pending, work)
		case s := <-storage.Priority:
			pending.priority = append(pending.priority, s)
		case <-delay:
			turn = (turn + 1) % backlogTurns
			pending.due = dueInTurn(pending, turn)
			delay = nil
		case <-flushPoll.C:
			poll = true
		case <-resume:
			resume = nil
		}
		beginTurn(storage, bus.RocksDBLoop, len(pending.priority) > 0)

		if poll && store.Flushed(db) {
			storage.Flushed <- bus.Flush{Sequence: flushing, StoredBytes: store.StoredBytes(db)}
		} else if poll {
			flushPoll.Reset(flushPollInterval)
		}

		drain := work.Done != nil || pending.bytes >= maxBacklogBytes
		if drain {
			pending.due = allDue(pending)
		}
		if work.Flush {
			pending.due = append(allDue(pending), flushMarker)
			flushing = work.Sequence
			bus.Offer(storage.Flushing, struct{}{})
		}

		if drain && resume != nil { // the backlog must be written now, so wait for the pause to end
			<-resume
			resume = nil
		}

		for err == nil && (work.Pause != nil || resume == nil && shouldWrite(storage, pending, drain)) {
			// Time each shard separately, so that a long backlog does not look like one slow write.
			beginTurn(storage, bus.RocksDBLoop, len(pending.priority) > 0)

			var s int
			var next shardBacklog
			if work.Pause != nil {
				pending, next = takeShard(pending, work.Pause.Shard)
			} else {
				pending, s, next = takeNext(pending, len(storage.RocksDB) == 0)
			}

			switch {
			case s == flushMarker:
				flushPoll.Reset(flushPollInterval)
				err = store.Flush(db, false)
			case next.parts != nil:
				applied := store.AppliedPart(db, next.parts, next.sequence)

				var merged []byte
				merged, err = store.MergeParts(append(next.parts, applied))
				if err == nil {
					err = writeShard(storage, writer, merged, lastOfLog(next.parts))
				}
			}

			if work.Pause != nil {
				work.Pause.Paused <- err
				resume = work.Pause.Resume
				work.Pause = nil
			}
		}
		if err == nil && work.Batch != nil {
			err = store.WriteWith(writer, work.Batch)
		}

		if work.Done != nil {
			work.Done <- err
		} else if err != nil {
			storage.RocksDBFailed <- err
		}
		if err != nil {
			rejectAllWork(storage, err)
		}
	}
}

// shouldWrite reports whether to write another shard of the backlog now. Receiving new work normally comes first. If
// drain is set, the shards in b.due are written even while new work is waiting.
func shouldWrite(storage *bus.Storage, b backlog, drain bool) bool {
	if drain && len(b.due) > 0 {
		return true
	}

	return len(storage.RocksDB)+len(storage.Priority) == 0 && len(b.due)+len(b.priority) > 0
}

// lastOfLog returns the last of a shard's parts, but skips a witness's writes, which have no position in its own log.
func lastOfLog(parts []store.Part) store.Part {
	for len(parts) > 1 && parts[len(parts)-1].Suffix.Number > 0 {
		parts = parts[:len(parts)-1]
	}

	return parts[len(parts)-1]
}

// writeShard writes merged, the combined records of one shard from several WAL batches, to RocksDB. It then reports the
// LSN of last, the newest of those writes, as written.
func writeShard(storage *bus.Storage, writer store.Writer, merged []byte, last store.Part) error {
	err := store.WriteWith(writer, merged)
	if err == nil && !last.Raft {
		position := bus.StoredPosition{Shard: last.Shard, LSN: last.Last, InRocksDB: true, AlreadyReported: true}
		unreported, _ := bus.Poll(storage.Written)
		storage.Written <- append(unreported, position)
	}

	return err
}

// rejectAllWork discards all further work, and sends err to whoever waits for it. It never returns.
func rejectAllWork(storage *bus.Storage, err error) {
	for {
		switch work := <-storage.RocksDB; {
		case work.Done != nil:
			work.Done <- err
		case work.Pause != nil:
			work.Pause.Paused <- err
		}
	}
}
