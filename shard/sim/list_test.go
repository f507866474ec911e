package sim

import (
	"cmp"
	"slices"
	"sort"

	"tandem/shard"
	"tandem/shard/replica"
)

// frameUsers is the maximum number of users in a simulated page.
const frameUsers = 2

// simCounts holds a shard's per-bucket counters: the number of users, including all writes submitted to the disk, and
// the LSN of the last write.
type simCounts struct{ users, last [256]uint64 }

// simBucket maps a shard's few ids to only two buckets, so that some pages start in the middle of a bucket.
func simBucket(id string) byte { return id[len(id)-1] & 1 }

func listKey(id string) string { return string(shard.AppendKey(nil, simBucket(id), id)) }

// inOrder returns the users in list order.
func inOrder(records map[string]shard.Record) []shard.Record {
	rows := make([]shard.Record, 0, len(records))
	for _, r := range usersOf(records) {
		rows = append(rows, r)
	}
	slices.SortFunc(rows, func(a, b shard.Record) int { return cmp.Compare(listKey(a.ID), listKey(b.ID)) })
	return rows
}

// countRows counts the users of each bucket.
func countRows(rows []shard.Record) (c simCounts) {
	for i := range rows {
		c.users[simBucket(rows[i].ID)]++
	}
	return c
}

// afterSubmit returns the counters after an effect is submitted to the disk. It updates them as a real node does.
func (c simCounts) afterSubmit(fx *replica.Effect) simCounts {
	switch fx.Kind {
	case replica.Persist:
		for i := range fx.Entries {
			bucket := simBucket(fx.Entries[i].ID)
			c.last[bucket] = fx.Entries[i].LSN
			switch e := &fx.Entries[i]; {
			case shard.IsReservation(e.ID):
			case e.Result == shard.Created:
				c.users[bucket]++
			case e.Result == shard.Deleted:
				c.users[bucket]--
			}
		}
	case replica.Wipe, replica.Drop:
		c = simCounts{}
	case replica.PersistRecords:
		c.users = addRows(c.users, fx.Records)
		c.last = all(shard.Unsettled)
	case replica.PersistHistory:
		c.last = all(fx.LSN)
	}
	return c
}

func addRows(users [256]uint64, rows []shard.Record) [256]uint64 {
	for i := range rows {
		users[simBucket(rows[i].ID)] += uint64(countUsers(rows[i : i+1]))
	}
	return users
}

// countUsers returns how many of some records are not reservations.
func countUsers(records []shard.Record) (users int) {
	for i := range records {
		if !shard.IsReservation(records[i].ID) {
			users++
		}
	}
	return users
}

func all(lsn uint64) (last [256]uint64) {
	for i := range last {
		last[i] = lsn
	}
	return last
}

// simList is a list request in progress at a node: its read view, the position of the next page, and the replica's
// reply.
type simList struct {
	attempt  *simAttempt
	view     []shard.Record
	from     string
	skip     int
	complete bool
	reply    *shard.Reply
}

// list waits until RocksDB has everything that was stored when the request arrived. It then opens a read view and, in
// the same loop iteration, asks the replica whether the view may be served. Pages are read from the view one by one.
func (w *simWorld) list(n *simNode, t *simAttempt, e *replica.Event) {
	from := replica.ScanFrom(n.replicas[t.op.shard])
	var open func()
	open = func() {
		if replica.LacksForScan(n.replicas[t.op.shard], from) {
			w.counters["list: waits for RocksDB"]++
			w.writeTables(n, t.op.shard) // a waiting list triggers the write early
			w.on(n, ms, open)
			return
		}
		w.openList(n, t, e)
	}
	open()
}

func (w *simWorld) openList(n *simNode, t *simAttempt, e *replica.Event) {
	s := t.op.shard
	c := &simList{attempt: t, view: inOrder(n.tables[s].records)}
	counts, stored := n.counts[s].users, countRows(c.view).users
	for _, bucket := range replica.BucketsAhead(n.replicas[s], &n.counts[s].last) {
		counts[bucket] = stored[bucket]
	}
	bucket, skip, users := shard.SkipBuckets(&counts, t.op.offset)
	t.users, c.from, c.skip = users, string([]byte{shard.UserPrefix, byte(min(bucket, 255))}), int(skip)
	e.Kind, e.Caller = replica.PageAsked, c
	w.step(n, e)
	w.readPage(n, c)
}

// readPage reads the next page of a list. The response is sent once all pages are read and the replica has replied.
func (w *simWorld) readPage(n *simNode, c *simList) {
	rows, op := c.view, c.attempt.op
	at := c.skip + sort.Search(len(rows), func(i int) bool { return listKey(rows[i].ID) >= c.from })
	rows = rows[min(at, len(rows)):]
	page := rows[:min(len(rows), frameUsers, int(op.limit)-len(c.attempt.page))]
	c.attempt.page = append(c.attempt.page, page...)
	if c.complete = len(page) == len(rows) || len(c.attempt.page) == int(op.limit); !c.complete {
		w.counters["list: several pages"]++
		c.from, c.skip = listKey(page[len(page)-1].ID)+"\x00", 0
	}
	w.on(n, w.delay(w.plan.read), func() {
		switch {
		case !c.complete:
			w.readPage(n, c)
		case c.reply != nil:
			w.reply(n, c.attempt, *c.reply)
		default:
			c.view = nil
		}
	})
}

// onListReply receives the replica's reply to a list request, and responds if all pages have been read.
func (w *simWorld) onListReply(n *simNode, c *simList, reply shard.Reply) {
	if c.reply = &reply; c.complete && c.view == nil {
		w.reply(n, c.attempt, reply)
	}
}

// listMatchesState reports whether state would produce a list response: the same page of users and the same total.
func listMatchesState(op *simOp, state map[string]shard.Record) bool {
	rows := inOrder(state)
	rows = rows[min(int(op.offset), len(rows)):]
	return op.users == uint64(len(state)) && slices.Equal(op.page, rows[:min(len(rows), int(op.limit))])
}
