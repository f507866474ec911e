package replicas

import (
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
)

// finishIndexTask applies the result of a task, and appends the part that stores it. The task is dropped if the replica
// has changed too much since it began; the indexer then starts another.
func finishIndexTask(parts []store.Part, l shard.Layout, r *Replica, t *bus.IndexTask) []store.Part {
	var since []shard.Entry
	ok := replica.CanIndex(&r.state)
	if ok && t.Action == index.Fill {
		since, ok = replica.SubmittedAfter(&r.state, t.Seen)
	}
	if !ok {
		return parts
	}

	before := r.indexes
	var changes []index.Change
	r.indexes, changes = index.Finish(before, &t.Task, l, since, nil)
	if r.indexes.Progress == before.Progress {
		return parts
	}

	// The disk reports each part's LSN as stored, and scans wait for those reports.
	family := store.FamilyID(r.db, t.Shard)
	part := store.Part{Shard: t.Shard, Last: r.state.Log.Submitted}
	if t.Action == index.Clear {
		part = store.WithoutIndexes(part, family, t.Indexes)
	}
	part = store.WithIndexChanges(part, family, changes)

	return append(parts, store.WithProgress(part, family, r.indexes.Progress))
}
