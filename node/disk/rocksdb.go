package disk

import (
	"runtime"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
)

const (
	writeShardAt     = 192 << 10              // bytes of a shard's parts that wait, with which they are due for the tables
	writeAllAt       = 8 << 20                // bytes of all, with which no more are taken until they are written
	writeTablesAfter = 500 * time.Millisecond // after which all that waits is due
	askFlushedEvery  = 20 * time.Millisecond  // it takes as long as some users' writes
)

// backlog is what waits to be written to the tables.
type backlog struct {
	shards     map[int]shardBacklog // Raft's is that of shard.RaftShard
	bytes      int
	due        []int // the shards that are written next, in order; flushNext stands for a flush
	hurried    []int // those that lists wait for, in order
	wasHurried bool  // the last one that was written
}

// shardBacklog is what waits of one shard.
type shardBacklog struct {
	parts    []store.Part
	bytes    int
	sequence uint64 // of the last batch with one of them
}

// flushNext is no shard: all that was due before it is moved into files.
const flushNext = -1

// RunRocksDB is the loop that writes to RocksDB, later than the log and one shard at a time, so that a list waits for
// little but its own. Until then the replicas have the writes in memory (replica.Overlay). Their loops hear of it by
// the disk's, in order with what is stored. A failure it tells once, and writes no more.
//
// Everything but its select is watched by RunHealth.
func RunRocksDB(storage *bus.Storage) {
	b, late, looks := backlog{shards: map[int]shardBacklog{}}, time.NewTimer(time.Hour), time.NewTimer(time.Hour)
	// flushing: up to which batch memory is being moved into files
	db, flushing, rings := store.DB{}, uint64(0), false
	for {
		work, err := bus.RocksDBWork{}, error(nil)
		poll := false

		storage.DiskHealth <- bus.DiskReport{Loop: bus.RocksDBLoop}
		select { // not watched: no case may touch RocksDB or a file
		case work = <-storage.RocksDB:
			if db, b = work.DB, addParts(b, work); !rings {
				rings, _ = true, late.Reset(writeTablesAfter)
			}
		case s := <-storage.Priority:
			b.hurried = append(b.hurried, s)
		case <-late.C:
			b.due, rings = allDue(b), false
		case <-looks.C:
			poll = true
		}
		beginTurn(storage, bus.RocksDBLoop, len(b.hurried) > 0)

		if poll && store.Flushed(db) {
			storage.Flushed <- flushing
		} else if poll {
			looks.Reset(askFlushedEvery)
		}

		atOnce := work.Done != nil || b.bytes >= writeAllAt
		if atOnce {
			b.due = allDue(b)
		}
		if work.Flush {
			b.due, flushing = append(allDue(b), flushNext), work.Sequence
		}
		for err == nil && (atOnce && len(b.due) > 0 || isIdle(storage) && len(b.due)+len(b.hurried) > 0) {
			beginTurn(storage, bus.RocksDBLoop, len(b.hurried) > 0) // a long backlog is not one slow write
			s, own := 0, shardBacklog{}
			if b, s, own = takeNext(b, len(storage.RocksDB) == 0); s == flushNext {
				looks.Reset(askFlushedEvery)
				err = store.Flush(db, false)
			} else if own.parts != nil {
				merged, bad := store.MergeParts(append(own.parts, store.AppliedPart(db, own.parts, own.sequence)))
				if err = bad; err == nil {
					err = writeShard(storage, db, merged, own.parts[len(own.parts)-1])
				}
			}
		}
		if err == nil && work.Batch != nil {
			err = store.WriteBatch(db, work.Batch)
		}
		tellOutcome(storage, work, err)
	}
}

// tellOutcome tells who waits for some work what became of it. After an error it never returns, and tells all that wait
// later the same.
func tellOutcome(storage *bus.Storage, work bus.RocksDBWork, err error) {
	if work.Done == nil && err != nil {
		storage.RocksDBFailed <- err
	}
	for ; ; work = <-storage.RocksDB {
		if work.Done != nil {
			work.Done <- err
		}
		if err == nil {
			return
		}
	}
}

// isIdle tells whether the tables' loop has taken all that it was given.
func isIdle(storage *bus.Storage) bool { return len(storage.RocksDB)+len(storage.Priority) == 0 }

// takeNext takes the shard that is written next off the backlog, with what waits of it. Those that are hurried and
// those that are due take turns. A hurry counts only once the queue is drained: it may be about what is still in there.
func takeNext(b backlog, drained bool) (rest backlog, s int, own shardBacklog) {
	b.wasHurried = len(b.due) == 0 || drained && len(b.hurried) > 0 && !b.wasHurried
	if b.wasHurried {
		s, b.hurried = b.hurried[0], b.hurried[1:]
	} else {
		s, b.due = b.due[0], b.due[1:]
	}
	own = b.shards[s]
	delete(b.shards, s)
	b.bytes -= own.bytes
	return b, s, own
}

// addParts adds the parts of a batch to what waits. A shard of which much waits becomes due.
func addParts(b backlog, work bus.RocksDBWork) backlog {
	for _, p := range work.Parts {
		s := p.Shard
		if p.Raft {
			s = shard.RaftShard
		}
		before := b.shards[s]
		now := shardBacklog{append(before.parts, p), before.bytes + len(p.Bytes), work.Sequence}
		b.shards[s], b.bytes = now, b.bytes+len(p.Bytes)
		if now.bytes >= writeShardAt && !slices.Contains(b.due, s) {
			b.due = append(b.due, s)
		}
	}
	return b
}

// allDue returns the shards that are due, and behind them all others of which something waits.
func allDue(b backlog) []int {
	for s := range b.shards {
		if !slices.Contains(b.due, s) {
			b.due = append(b.due, s)
		}
	}
	return b.due
}

// writeShard writes a shard's merged parts to the tables, and tells that they have all up to the last of these. Error:
// ErrStore.
func writeShard(storage *bus.Storage, db store.DB, merged []byte, last store.Part) error {
	err := store.WriteBatch(db, merged)
	if err == nil && !last.Raft {
		at := bus.StoredPosition{Shard: last.Shard, LSN: last.Last, InRocksDB: true, AlreadyReported: true}
		storage.Written <- append(takeWritten(storage), at)
	}
	runtime.Gosched() // the write may have held the only processor up
	return err
}
