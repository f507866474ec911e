package sim

import (
	"maps"

	"tandem/shard"
	"tandem/shard/replica"
)

// simTables is a shard's data in RocksDB. It lags behind the log, and catches up when a process starts.
type simTables struct {
	records   map[string]shard.Record
	last      uint64
	unwritten []shard.Entry // logged entries after last
}

// tablesOf returns RocksDB's contents when it has caught up with the log. That is the case after a start, and after any
// write other than log entries, since those go to RocksDB immediately.
func tablesOf(s *simShard) simTables { return simTables{records: maps.Clone(s.records), last: s.last} }

// queueForRocksDB records logged entries that have not reached RocksDB. After a delay they are written, together with
// any that have arrived since, and the replica is notified.
func (w *simWorld) queueForRocksDB(n *simNode, s int, entries []shard.Entry) {
	t := &n.tables[s]
	first := len(t.unwritten) == 0
	t.unwritten = append(t.unwritten, entries...)
	if first {
		w.on(n, w.delay(w.plan.tables), func() { w.writeTables(n, s) })
	}
}

func (w *simWorld) writeTables(n *simNode, s int) {
	t := &n.tables[s]
	if len(t.unwritten) == 0 { // a later immediate write has already brought RocksDB up to date
		return
	}
	for i := range t.unwritten {
		e := &t.unwritten[i]
		delete(t.records, e.ID)
		if e.Result != shard.Deleted {
			t.records[e.ID] = shard.Record{ID: e.ID, Name: e.Name, Email: e.Email, Group: e.Group, Epoch: e.Epoch, LSN: e.LSN}
		}
		t.last = e.LSN
	}
	t.unwritten = nil
	w.report(n, func() { w.step(n, &replica.Event{Kind: replica.TablesWritten, Shard: s, Written: t.last}) })
}

// report delivers a notification from the WAL or RocksDB to a node's loops. Notifications arrive in order.
func (w *simWorld) report(n *simNode, run func()) {
	n.reported = max(n.reported+1, w.now+w.delay(ms/2))
	w.on(n, n.reported-w.now, run)
}

// lookUp reads a user as a real node does: from the replica's row cache, then from its writes that may not have reached
// RocksDB, and finally from RocksDB.
func (w *simWorld) lookUp(n *simNode, s int, id string) (shard.Record, bool) {
	if row := replica.Cached(n.replicas[s], id); row != nil {
		w.counters["read: from the row cache"]++
		return *row, true
	}
	if current, exists, known := replica.Unwritten(n.replicas[s], id); known {
		return current, exists
	}
	r, exists := n.tables[s].records[id]
	return r, exists
}
