package sim

import (
	"math/rand/v2"

	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
)

// allIndexes is the set of the indexes on email and group.
const allIndexes = shard.IndexSet(1<<shard.NumIndexes - 1)

// indexPlan is the part of a plan that concerns indexes. It is zero in runs without them. Durations are in nanoseconds.
type indexPlan struct {
	every   int64 // maximum time between two changes of the enabled set
	learn   int64 // maximum time until a node learns of a change
	read    int64 // maximum time between a task's scan and its arrival at the replica's loop
	buckets int   // maximum number of buckets in a Fill task
	dense   int   // number of changes of the enabled set before new indexes are sparse
}

// planIndexes gives a run indexes, if its options ask for them.
func planIndexes(o options, seed uint64, p plan) plan {
	if !o.has(withIndex) {
		return p
	}

	rng := rand.New(rand.NewPCG(seed, 61))
	p.index = indexPlan{
		every:   []int64{150 * ms, 600 * ms, 600 * ms, 2000 * ms}[rng.IntN(4)],
		learn:   []int64{2 * ms, 60 * ms, 300 * ms}[rng.IntN(3)],
		read:    []int64{ms, 15 * ms, 50 * ms}[rng.IntN(3)],
		buckets: []int{64, 160, 512}[rng.IntN(3)],
	}
	p.keys = 2 + rng.IntN(7)
	p.index.dense = rng.IntN(8)
	p.diverges = false // such runs plant users directly on disk, bypassing the indexes

	return p
}

func (w *simWorld) hasIndexes() bool { return w.plan.index != indexPlan{} }

func builtInOf(enabled index.Enabled) shard.IndexSet { return shard.IndexSet(enabled.Set) & allIndexes }

// changeIndexes acts as the operator until the load ends. The enabled set is not replicated by Raft here: each node
// just learns of a change after its own delay.
func (w *simWorld) changeIndexes() {
	if w.loadEnded {
		return
	}

	// Drop all indexes often. Only a leader without any index writes entries that lack the users' previous values. Such
	// an entry makes an index stale on a node that has already learned of a new index.
	lasts := w.delay(w.plan.index.every)
	builtIn := builtInOf(w.enabled)
	if builtIn != 0 && w.chance(40) {
		builtIn, lasts = 0, 1+lasts/4
	} else {
		builtIn = 1 + shard.IndexSet(w.rng.IntN(int(allIndexes)))
	}
	w.enabled = index.Enable(builtIn, w.changeFields(w.enabled.Fields))

	// The first changes stand for the dense indexes that an earlier release has stored.
	if w.indexChanges++; w.indexChanges > w.plan.index.dense {
		w.enabled.Sparse = index.SparseSlots(&w.enabled.Fields)
	}
	w.tracef("the enabled indexes are now %02b %q", builtIn, w.enabled.Fields[shard.NumIndexes:])

	for _, n := range w.nodes {
		w.announceIndexes(n)
	}
	if w.chance(20) {
		w.after(w.delay(lasts), w.rejectIndexes)
	}
	w.after(lasts, w.changeIndexes)
}

// announceIndexes lets a node learn the enabled set after a delay. It never goes back to an earlier set.
func (w *simWorld) announceIndexes(n *simNode) {
	enabled := w.enabled
	n.learnsAt = max(n.learnsAt, w.now+w.delay(w.plan.index.learn))
	w.after(n.learnsAt-w.now, func() { n.enabled = enabled })
}

// rejectIndexes declares some indexes of a replica wrong, as a scrub may.
func (w *simWorld) rejectIndexes() {
	n, s := w.nodes[w.rng.IntN(len(w.nodes))], w.rng.IntN(w.plan.layout.Shards)
	if n.up && n.replicas[s] != nil {
		all := index.Set(allIndexes) | n.enabled.Set
		wrong := 1 + index.Set(w.rng.IntN(int(all)))
		w.sendIndexTask(n, s, index.Task{Action: index.Reject, Indexes: wrong, Serial: n.indexes[s].Serial})
	}
}

// runIndexer starts the next task of each replica of a node, at random intervals. It does not wait for earlier tasks,
// so some are outdated when they arrive.
func (w *simWorld) runIndexer(n *simNode) {
	w.on(n, w.delay(20*ms), func() { w.runIndexer(n) })

	// A real indexer gets its scans from the replica loop, so it makes no progress while that loop hangs.
	if w.hangs(n) {
		return
	}

	for s, r := range n.replicas {
		task := index.NextTask(n.indexes[s], n.enabled)
		if r == nil || task.Action == index.Idle || !replica.CanIndex(r) || r.Log.DiskError != "" {
			continue
		}
		if n.disk.shards[s].corrupt {
			w.detectCorruption(n, s)
			continue
		}

		if t := &n.tables[s]; t.indexes.built == n.indexes[s].Built {
			task.Seen = r.Log.Overlay.Written
			if task.Action == index.Fill {
				task.End = min(task.End, task.First+1+int16(w.rng.IntN(w.plan.index.buckets)))
				task.Users = w.readUsers(t, task.First, task.End)
			}
			w.sendIndexTask(n, s, task)
		}
		if w.chance(50) { // write to RocksDB early only sometimes, as a busy node would
			w.writeTables(n, s)
		}
	}
}

// readUsers returns the users that RocksDB has in the buckets from first up to end.
func (w *simWorld) readUsers(t *simTables, first, end int16) (users []shard.Record) {
	for _, u := range inOrder(t.records) {
		if _, bucket := shard.ShardOf(w.plan.layout, u.ID); first <= int16(bucket) && int16(bucket) < end {
			users = append(users, u)
		}
	}

	return users
}

// sendIndexTask hands a task's result to the replica's loop after a delay, during which the loop handles other events.
func (w *simWorld) sendIndexTask(n *simNode, s int, task index.Task) {
	w.on(n, w.delay(w.plan.index.read), func() {
		w.inLoop(n, func() { w.finishIndexTask(n, s, &task) })
	})
}

// inLoop calls run on a node's replica loop: immediately, or once the loop no longer hangs.
func (w *simWorld) inLoop(n *simNode, run func()) {
	if w.hangs(n) {
		w.on(n, ms, func() { w.inLoop(n, run) })
		return
	}

	run()
}

var actionNames = [...]string{index.Clear: "clear", index.Fill: "fill", index.Publish: "publish", index.Reject: "reject"}

// finishIndexTask applies the result of a task and submits it to the disk, as a real node does (rule R55).
func (w *simWorld) finishIndexTask(n *simNode, s int, task *index.Task) {
	r := n.replicas[s]
	var since []shard.Entry
	ok := replica.CanIndex(r)
	if ok && task.Action == index.Fill {
		since, ok = replica.SubmittedAfter(r, task.Seen)
	}
	if !ok {
		w.counters["index: a task is dropped"]++
		return
	}

	before := n.indexes[s]
	after := index.Finish(before, task)
	n.indexes[s] = after
	if after == before {
		w.counters["index: a task is outdated"]++
		return
	}

	w.counters["index: task "+actionNames[task.Action]]++
	if len(since) > 0 {
		w.counters["index: entries follow a backfill's scan"]++
	}
	if w.only < 0 || w.only == s {
		w.tracef("node %d shard %d: %s indexes %02b, scanned at LSN %d, %d entries since: %+v", n.number, s,
			actionNames[task.Action], task.Indexes, task.Seen, len(since), after)
	}
	if after.Progress == before.Progress {
		return
	}

	write := &indexWrite{task: true, built: &after.Built}
	switch task.Action {
	case index.Clear:
		write.cleared = task.Indexes
		w.countPassedSlots(n, &before, task.Indexes)
	case index.Fill:
		filled, users := index.UsersToFill(task, w.plan.layout, since)
		write.changes = index.Derive(&filled, w.plan.layout, users, nil)
	}
	w.write(n, simPart{shard: s, effect: replica.Effect{LSN: r.Log.Submitted}, index: write})
}

// stageIndexes is maintainIndexes for an effect that concerns a staged copy.
func (w *simWorld) stageIndexes(n *simNode, s int, fx *replica.Effect) *indexWrite {
	built := index.Emptied(n.indexes[s], n.staged[s].indexes)

	switch {
	case fx.Kind == replica.PersistRecords:
		changes := index.Derive(&built.Built, w.plan.layout, fx.Records, nil)
		w.countDerived(changes)
		return &indexWrite{changes: changes}
	case fx.Kind == replica.PersistHistory:
		return &indexWrite{built: &built.Built}
	case fx.Kind == replica.Swap && fx.LSN == 0:
		n.indexes[s] = index.Emptied(built, index.Enabled{})
	case fx.Kind == replica.Swap:
		n.indexes[s] = built
	}

	return nil
}

func (w *simWorld) countDerived(changes []index.Change) {
	for _, c := range changes {
		if c.Index < shard.NumIndexes {
			w.counters["index: record derived from a snapshot"]++
		} else {
			w.counters["field index: record derived from a snapshot"]++
		}
	}
}

// maintainIndexes updates a replica's index.State for an effect that it submits to the disk, and returns what is stored
// with the effect, as a real node does (rule R54).
func (w *simWorld) maintainIndexes(n *simNode, s int, fx *replica.Effect) *indexWrite {
	before := n.indexes[s]
	after, write := before, &indexWrite{}

	switch fx.Kind {
	case replica.Persist:
		after, write.changes = index.Maintain(before, w.plan.layout, fx.Entries, nil)
		if after.Progress != before.Progress {
			w.counters["index: an entry without the old values makes it stale"]++
			if index.Rejected(after)&^index.Rejected(before) > index.Set(allIndexes) {
				w.counters["field index: an entry that does not name it makes it stale"]++
			}
			write.built = &after.Built
		}
	case replica.PersistRecords:
		write.changes = index.Derive(&before.Built, w.plan.layout, fx.Records, nil)
		w.countDerived(write.changes)
	case replica.Wipe:
		after = index.Emptied(before, n.enabled)
		write.built = &after.Built
	case replica.Drop:
		after = index.Emptied(before, index.Enabled{})
	}
	n.indexes[s] = after

	return write
}
