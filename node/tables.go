package main

import (
	"runtime"
	"slices"
	"time"

	"tandem/node/store"
)

const (
	writeTablesAt    = 1 << 20                // bytes of batches that wait, with which they are written to the tables
	writeTablesAfter = 500 * time.Millisecond // and after the first of them has waited for so long
	tablesQueue      = 16                     // batches that wait while others are written
	askFlushedEvery  = 20 * time.Millisecond  // it takes as long as some users' writes
)

// tablesWork is a batch of the WAL on its way into the tables, or asks that what is in their memory be moved into
// files.
type tablesWork struct {
	DB        store.DB // as it is from now on
	Batch     []byte
	Sequence  uint64 // of the batch
	Positions []storedPosition
	Done      chan<- error // told when the tables have it, which they get at once; nil if nobody waits
	Flush     bool
}

// gathered is what waits to be written to the tables.
type gathered struct {
	batches   [][]byte
	bytes     int
	positions []storedPosition
}

// runTables is the loop that writes to RocksDB, later than the log: what has come meanwhile goes into one batch, in the
// order of keys, with the last state of each. Until then the replicas have it in memory (replica.Overlay). Their loops
// hear of it by the disk's, in order with what is stored. A failure it tells once, and writes no more.
func runTables(storage *storage) {
	waiting, late, looks := gathered{}, time.NewTimer(time.Hour), time.NewTimer(time.Hour)
	// flushing: up to which batch memory is being moved into files
	db, flushing, failed := store.DB{}, uint64(0), error(nil)
	for hurried := 0; ; { // how many of the queue are taken before all is written at once
		due, work := false, tablesWork{}
		select {
		case work = <-storage.Tables:
			db, due, hurried = work.DB, hurried == 1, max(0, hurried-1)
		case <-storage.Hurry: // what it is about may still be in the queue
			hurried = len(storage.Tables)
			due = hurried == 0
		case <-late.C:
			due = true
		case <-looks.C:
			if failed == nil && !store.Flushed(db) {
				looks.Reset(askFlushedEvery)
			} else if failed == nil {
				storage.Flushed <- flushing
			}
			continue
		}
		if failed != nil {
			tellWritten(work.Done, failed)
			continue
		}
		if work.Batch != nil && work.Done == nil {
			if len(waiting.batches) == 0 {
				late.Reset(writeTablesAfter)
			}
			waiting = addWork(waiting, work)
		}
		if due || work.Done != nil || work.Flush || waiting.bytes >= writeTablesAt {
			var merged [][]byte
			if merged, failed = store.MergeBatches(waiting.batches); failed == nil {
				failed = writeMerged(storage, db, merged, waiting.positions)
			}
			waiting = gathered{}
		}
		if failed == nil && work.Done != nil && work.Batch != nil {
			failed = store.WriteBatch(db, work.Batch)
		}
		if failed == nil && work.Flush {
			flushing = work.Sequence
			looks.Reset(askFlushedEvery)
			failed = store.Flush(db, false)
		}
		if failed != nil && work.Done == nil { // else who waits hears it
			storage.TablesFailed <- failed
		}
		tellWritten(work.Done, failed)
	}
}

// tellWritten tells who waits for a batch what became of it, if somebody does.
func tellWritten(done chan<- error, err error) {
	if done != nil {
		done <- err
	}
}

// addWork adds a batch to what waits. Of each shard the newest position counts.
func addWork(waiting gathered, work tablesWork) gathered {
	waiting.batches, waiting.bytes = append(waiting.batches, work.Batch), waiting.bytes+len(work.Batch)
	for _, m := range work.Positions {
		m.InTables, m.Known = true, true
		at := slices.IndexFunc(waiting.positions, func(p storedPosition) bool { return p.Shard == m.Shard })
		if at < 0 {
			at, waiting.positions = len(waiting.positions), append(waiting.positions, m)
		}
		waiting.positions[at] = m
	}
	return waiting
}

// writeMerged writes batches to the tables, one by one, so that others run between them, and tells how far these are.
func writeMerged(storage *storage, db store.DB, merged [][]byte, positions []storedPosition) error {
	for _, batch := range merged {
		if err := store.WriteBatch(db, batch); err != nil {
			return err
		}
		runtime.Gosched() // the write may have held the only processor up
	}
	select {
	case before := <-storage.Written: // not taken yet
		positions = append(before, positions...)
	default:
	}
	storage.Written <- positions
	return nil
}

// hurryTables has what waits written to the tables at once.
func hurryTables(storage *storage) {
	select {
	case storage.Hurry <- struct{}{}:
	default:
	}
}
