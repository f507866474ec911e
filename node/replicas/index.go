package replicas

import (
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
)

// taskHandler applies the result of an index task to a replica, and appends the WAL part that stores the change to
// parts. The caller must have checked replica.CanIndex.
type taskHandler func(parts []store.Part, l shard.Layout, r *Replica, t *index.Task) []store.Part

// taskHandlers has the handler of each kind of index task.
var taskHandlers = map[index.Action]taskHandler{
	index.Fill:    finishFill,
	index.Clear:   finishChange,
	index.Publish: finishChange,
	index.Reject:  finishChange,
}

// finishFill adds the index records for the buckets that the task has read, adjusted for the writes since its scan. If
// those writes are no longer in memory, it discards the task, and the indexer starts another.
func finishFill(parts []store.Part, l shard.Layout, r *Replica, t *index.Task) []store.Part {
	since, ok := replica.SubmittedAfter(&r.state, t.Seen)
	if !ok {
		return parts
	}

	before := r.indexes.Progress
	r.indexes = index.Finish(r.indexes, t)
	if r.indexes.Progress == before {
		return parts
	}

	filled, users := index.UsersToFill(t, l, since)
	family := store.FamilyID(r.db, r.state.Shard)
	part := store.WithIndexChanges(emptyPart(r), family, index.Derive(&filled, l, users, nil))

	return append(parts, store.WithProgress(part, family, &r.indexes.Built))
}

// finishChange applies a task that affects whole indexes: it clears them, makes them ready for queries, or rejects them
// as wrong.
func finishChange(parts []store.Part, _ shard.Layout, r *Replica, t *index.Task) []store.Part {
	before := r.indexes.Progress
	r.indexes = index.Finish(r.indexes, t)
	if r.indexes.Progress == before {
		return parts
	}

	family := store.FamilyID(r.db, r.state.Shard)
	part := emptyPart(r)
	if t.Action == index.Clear {
		part = store.WithoutIndexes(part, family, t.Indexes)
	}

	return append(parts, store.WithProgress(part, family, &r.indexes.Built))
}

// emptyPart returns a WAL part without entries, to which index changes can be added. The part repeats the shard's last
// LSN, because the disk loops report each part's LSN as the stored position, and scans wait for those reports.
func emptyPart(r *Replica) store.Part {
	return store.Part{Shard: r.state.Shard, Last: r.state.Log.Submitted}
}
