package index

import (
	"slices"

	"tandem/shard"
)

// Action is the kind of a task.
type Action uint8

// The actions.
const (
	Idle    Action = iota
	Clear          // delete all records of the task's indexes
	Fill           // index the users in the buckets from First up to, but excluding, End
	Publish        // let the indexes serve queries
	Reject         // mark the indexes as Stale, because they were found to differ from the users
)

// Task is the next step in building or removing a replica's indexes.
type Task struct {
	Action  Action
	Indexes shard.IndexSet
	Serial  uint64 // State.Serial when the task was created; Finish ignores the task if that has changed

	// For Fill: the range of buckets, and their users. The goroutine that runs the task may lower End to scan fewer
	// buckets. It sets Rows from a scan that includes all writes up to the LSN Seen, and possibly later ones.
	First, End int16
	Rows       []Row
	Seen       uint64
}

// NextTask returns the next task that builds an enabled index, or removes a disabled or stale one.
//
// The caller must not start the task until the batch that stored s.Progress has reached RocksDB. Otherwise Publish
// could expose an incomplete index to queries, and a backfill could produce records faster than the disk takes them.
func NextTask(s State, enabled shard.IndexSet) Task {
	remove := Task{Action: Clear, Serial: s.Serial}
	publish := Task{Action: Publish, Serial: s.Serial}
	fill := Task{Action: Fill, Serial: s.Serial, First: Complete, End: Complete}

	for i := range shard.NumIndexes {
		bit := shard.IndexBit(i)

		switch buckets := s.Progress[i]; {
		case buckets == Stale, buckets > 0 && enabled&bit == 0:
			remove.Indexes |= bit
		case enabled&bit == 0, s.Ready&bit != 0:
		case buckets == Complete:
			publish.Indexes |= bit
		case buckets < fill.First: // fill the index that is behind first, so that both can then share one scan
			fill = Task{Action: Fill, Indexes: bit, Serial: s.Serial, First: buckets, End: fill.First}
		case buckets == fill.First:
			fill.Indexes |= bit
		default:
			fill.End = min(fill.End, buckets)
		}
	}

	for _, task := range [...]Task{remove, publish, fill} {
		if task.Indexes != 0 {
			return task
		}
	}

	return Task{}
}

// Finish applies the result of a task, unless the state has changed since the task began. For Fill, it appends to out
// the index records that must be stored together with the new progress.
//
// since must hold the entries after t.Seen that were submitted to the disk. They override t.Rows, because the scan may
// have missed them and Maintain has skipped them (rule R55).
func Finish(s State, t *Task, l shard.Layout, since []shard.Entry, out []Change) (State, []Change) {
	if t.Serial != s.Serial {
		return s, out
	}

	rows := t.Rows
	if t.Action == Fill {
		written := make(map[string]bool, len(since))
		var latest []Row
		for _, e := range slices.Backward(since) {
			_, bucket := shard.ShardOf(l, e.ID)
			isUser := e.Result != shard.Deleted && !shard.IsReservation(e.ID)
			if !written[e.ID] && isUser && t.First <= int16(bucket) && int16(bucket) < t.End {
				latest = append(latest, Row{ID: e.ID, Bucket: bucket, EmailHash: shard.EmailHash(e.Email), Group: e.Group})
			}
			written[e.ID] = true
		}

		rows = slices.DeleteFunc(rows, func(row Row) bool { return written[row.ID] })
		rows = append(rows, latest...)
	}

	for i := range shard.NumIndexes {
		switch {
		case !shard.HasIndex(t.Indexes, i):
		case t.Action == Reject:
			s = Invalidate(s, i)
			s.Faults++
		case t.Action == Publish:
			s.Ready |= shard.IndexBit(i)
		case t.Action == Clear:
			s.Progress[i] = 0
			s.Ready &^= shard.IndexBit(i)
			s.Serial++
			s.Clears++
		case t.Action == Fill:
			s.Progress[i] = t.End
			s.Serial++
			for n := range rows {
				if isIndexed(i, &rows[n]) {
					out = append(out, Change{Index: i, Row: rows[n]})
				}
			}
		}
	}

	return s, out
}
