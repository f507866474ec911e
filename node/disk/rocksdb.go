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

// rocksDBLoop is the state of RunRocksDB.
type rocksDBLoop struct {
	wiring   *RocksDBWiring
	pending  backlog
	draining bool // the shards in pending.due must be written before any new work is received

	turn     int              // the group of shards that was last made due
	nextTurn <-chan time.Time // nil while no turn is scheduled

	flushing  uint64      // sequence number of the last batch in the current flush
	flushPoll *time.Timer // fires when it is time to check whether that flush has ended

	pause  *bus.RocksDBPause // a pause that begins once its shard is written, or nil
	resume <-chan struct{}   // closed at the end of the current pause; nil if there is none
}

// RunRocksDB applies the writes that are in the WAL to RocksDB, with some delay. Meanwhile the replicas keep the
// unwritten entries in memory (replica.Overlay). It writes one shard at a time, so that a scan, which needs its shard's
// writes in RocksDB, seldom waits for other shards' writes. It reports its progress to the replicas through the WAL
// loop, so that its reports stay in order with the WAL loop's own.
//
// After an error, RunRocksDB writes nothing more. RunHealth times everything that this loop does, except waiting for
// work.
func RunRocksDB(wiring *RocksDBWiring) {
	r := &rocksDBLoop{
		wiring:    wiring,
		pending:   backlog{shards: map[int]shardBacklog{}},
		flushPoll: time.NewTimer(time.Hour), // each flush resets it
	}
	writer, err := store.StartWriter(wiring.DB)
	if err != nil {
		wiring.RocksDBFailed <- err
	}

	for err == nil {
		work, pollDue := awaitRocksDBWork(r)
		beginTurn(wiring.DiskHealth, bus.RocksDBLoop, len(r.pending.priority) > 0)
		if pollDue {
			pollFlush(r)
		}
		scheduleWrites(r, &work)

		for err == nil && shouldWrite(r) {
			// Time each shard separately, so that a long backlog does not look like one slow write.
			beginTurn(wiring.DiskHealth, bus.RocksDBLoop, len(r.pending.priority) > 0)

			switch s, next := takeWrites(r); {
			case s == flushMarker:
				r.flushPoll.Reset(flushPollInterval)
				err = store.Flush(wiring.DB, false)
			case next.parts != nil:
				applied := store.AppliedPart(wiring.DB, next.parts, next.sequence)

				var merged []byte
				merged, err = store.MergeParts(append(next.parts, applied))
				if err == nil {
					err = writeShard(wiring, writer, merged, lastOfLog(next.parts))
				}
			}
			if r.pause != nil {
				beginPause(r, err)
			}
		}
		if err == nil && work.Batch != nil {
			store.NoteRangeDeletions(wiring.DB, work.Batch)
			err = store.WriteWith(writer, work.Batch)
		}

		if work.Done != nil {
			work.Done <- err
		} else if err != nil {
			wiring.RocksDBFailed <- err
		}
	}

	rejectAllWork(wiring, err)
}

// awaitRocksDBWork waits for one event, and adds its writes to the backlog. pollDue means that flushPoll has fired.
// RunHealth does not time this function, so it must not touch RocksDB or a file.
func awaitRocksDBWork(r *rocksDBLoop) (work bus.RocksDBWork, pollDue bool) {
	if r.nextTurn == nil && len(r.pending.shards) > 0 {
		r.nextTurn = time.After(turnInterval)
	}

	r.wiring.DiskHealth <- bus.DiskReport{Loop: bus.RocksDBLoop}
	select {
	case work = <-r.wiring.RocksDB:
		r.pending = addParts(r.pending, work)
	case s := <-r.wiring.Priority:
		r.pending.priority = append(r.pending.priority, s)
	case <-r.nextTurn:
		r.turn = (r.turn + 1) % backlogTurns
		r.pending.due = dueInTurn(r.pending, r.turn)
		r.nextTurn = nil
	case <-r.flushPoll.C:
		pollDue = true
	case <-r.resume:
		r.resume = nil
	}

	return work, pollDue
}

// pollFlush tells the WAL loop if the current flush has ended, and otherwise schedules another check.
func pollFlush(r *rocksDBLoop) {
	if !store.Flushed(r.wiring.DB) {
		r.flushPoll.Reset(flushPollInterval)
		return
	}

	r.wiring.Flushed <- bus.Flush{Sequence: r.flushing, StoredBytes: store.StoredBytes(r.wiring.DB)}
}

// scheduleWrites makes due the writes that work depends on. If they cannot be put off, it waits for a pause to end.
func scheduleWrites(r *rocksDBLoop, work *bus.RocksDBWork) {
	r.pause = work.Pause
	r.draining = work.Done != nil || r.pending.bytes >= maxBacklogBytes
	if r.draining {
		r.pending.due = allDue(r.pending)
	}

	// The WAL is pruned up to a flush's batch, so the flush must follow every write in the backlog.
	if work.Flush {
		r.pending.due = append(allDue(r.pending), flushMarker)
		r.flushing = work.Sequence
		bus.Offer(r.wiring.Flushing, struct{}{})
	}

	if r.draining && r.resume != nil {
		<-r.resume
		r.resume = nil
	}
}

// shouldWrite reports whether to write another shard of the backlog now. Receiving new work normally comes first.
func shouldWrite(r *rocksDBLoop) bool {
	switch {
	case r.pause != nil:
		return true
	case r.resume != nil:
		return false
	case r.draining && len(r.pending.due) > 0:
		return true
	}

	workWaits := len(r.wiring.RocksDB) > 0 || len(r.wiring.Priority) > 0
	shardWaits := len(r.pending.due) > 0 || len(r.pending.priority) > 0

	return shardWaits && !workWaits
}

// takeWrites removes the shard to write next from the backlog. s may be flushMarker instead, and next may be empty.
func takeWrites(r *rocksDBLoop) (s int, next shardBacklog) {
	if r.pause != nil {
		r.pending, next = takeShard(r.pending, r.pause.Shard)
		return r.pause.Shard, next
	}

	r.pending, s, next = takeNext(r.pending, len(r.wiring.RocksDB) == 0)

	return s, next
}

// beginPause reports the result of writing the shard that r.pause names, and stops writing until the pause ends.
func beginPause(r *rocksDBLoop, result error) {
	r.pause.Paused <- result
	r.resume = r.pause.Resume
	r.pause = nil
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
func writeShard(wiring *RocksDBWiring, writer store.Writer, merged []byte, last store.Part) error {
	err := store.WriteWith(writer, merged)
	if err == nil && !last.Raft {
		position := bus.StoredPosition{Shard: last.Shard, LSN: last.Last, InRocksDB: true, AlreadyReported: true}
		unreported, _ := bus.Poll(wiring.Written)
		wiring.Written <- append(unreported, position)
	}

	return err
}

// rejectAllWork discards all further work, and sends err to whoever waits for it. It never returns.
func rejectAllWork(wiring *RocksDBWiring, err error) {
	for {
		switch work := <-wiring.RocksDB; {
		case work.Done != nil:
			work.Done <- err
		case work.Pause != nil:
			work.Pause.Paused <- err
		}
	}
}
