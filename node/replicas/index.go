package replicas

import (
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
)

// taskHandler applies the result of an index task to a replica that CanIndex, and appends the part that stores it.
type taskHandler func(parts []store.Part, l shard.Layout, r *Replica, t *index.Task) []store.Part

// taskHandlers has the handler of each kind of index task.
var taskHandlers = map[index.Action]taskHandler{
	index.Fill:    finishFill,
	index.Clear:   finishChange,
	index.Publish: finishChange,
	index.Reject:  finishChange,
}

// finishFill adds the records of further buckets. It drops the task if the writes since its scan are no longer known;
// the indexer then starts another.
func finishFill(parts []store.Part, l shard.Layout, r *Replica, t *index.Task) []store.Part {
	since, ok := replica.SubmittedAfter(&r.state, t.Seen)
	if !ok {
		return parts
	}

	before := r.indexes.Progress
	var changes []index.Change
	r.indexes, changes = index.Finish(r.indexes, t, l, since, nil)
	if r.indexes.Progress == before {
		return parts
	}

	family := store.FamilyID(r.db, r.state.Shard)
	part := store.WithIndexChanges(emptyPart(r), family, changes)

	return append(parts, store.WithProgress(part, family, r.indexes.Progress))
}

// finishChange clears, publishes or rejects whole indexes.
func finishChange(parts []store.Part, l shard.Layout, r *Replica, t *index.Task) []store.Part {
	before := r.indexes.Progress
	r.indexes, _ = index.Finish(r.indexes, t, l, nil, nil)
	if r.indexes.Progress == before {
		return parts
	}

	family := store.FamilyID(r.db, r.state.Shard)
	part := emptyPart(r)
	if t.Action == index.Clear {
		part = store.WithoutIndexes(part, family, t.Indexes)
	}

	return append(parts, store.WithProgress(part, family, r.indexes.Progress))
}

// emptyPart returns a part without entries. It repeats the last LSN, because the disk reports each part's LSN as stored
// and scans wait for those reports.
func emptyPart(r *Replica) store.Part {
	return store.Part{Shard: r.state.Shard, Last: r.state.Log.Submitted}
}
