package sim

import (
	"maps"

	"tandem/shard"
	"tandem/shard/replica"
)

// simTables is what RocksDB has of a shard. It is written later than the log, and a process that starts brings it up to
// that.
type simTables struct {
	records map[string]shard.Record
	last    uint64
	lacking []shard.Entry // what the log has beyond that
}

// tablesOf is what a process that starts, or a part that is written at once, leaves in RocksDB.
func tablesOf(s *simShard) simTables { return simTables{records: maps.Clone(s.records), last: s.last} }

// behind notes that RocksDB lacks entries that the log has. It gets them a while later, with all that has come by then,
// and the replica hears of it.
func (w *simWorld) behind(n *simNode, s int, entries []shard.Entry) {
	t := &n.tables[s]
	first := len(t.lacking) == 0
	t.lacking = append(t.lacking, entries...)
	if first {
		w.on(n, w.delay(w.plan.tables), func() { w.writeTables(n, s) })
	}
}

func (w *simWorld) writeTables(n *simNode, s int) {
	t := &n.tables[s]
	if len(t.lacking) == 0 { // they were written at once, with what came behind them
		return
	}
	for i := range t.lacking {
		e := &t.lacking[i]
		delete(t.records, e.ID)
		if e.Result != shard.Deleted {
			t.records[e.ID] = shard.Record{ID: e.ID, Name: e.Name, Email: e.Email, Group: e.Group, Epoch: e.Epoch, LSN: e.LSN}
		}
		t.last = e.LSN
	}
	t.lacking = nil
	w.report(n, func() { w.step(n, &replica.Event{Kind: replica.TablesWritten, Shard: s, Written: t.last}) })
}

// report tells a node's loops something of its log or its tables; all that arrives in order.
func (w *simWorld) report(n *simNode, run func()) {
	n.reported = max(n.reported+1, w.now+w.delay(ms/2))
	w.on(n, n.reported-w.now, run)
}

// lookUp reads a user as the shell does: the replica has some cached, and what RocksDB may lack.
func (w *simWorld) lookUp(n *simNode, s int, id string) (shard.Record, bool) {
	if row := replica.Cached(n.replicas[s], id); row != nil {
		w.seen["read: from the row cache"]++
		return *row, true
	}
	if current, exists, known := replica.Unwritten(n.replicas[s], id); known {
		return current, exists
	}
	r, exists := n.tables[s].records[id]
	return r, exists
}
