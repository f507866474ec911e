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
	Indexes Set
	Serial  uint64 // State.Serial when the task was created; Finish ignores the task if that has changed

	// For Fill: the range of buckets, and their users. The goroutine that runs the task may lower End to scan fewer
	// buckets. It sets Users from a scan that includes all writes up to the LSN Seen, and possibly later ones.
	First, End int16
	Users      []shard.Record
	Seen       uint64
	Fields     Fields // the cluster's
	Sparse     Set    // those of Indexes that are sparse
}

// NextTask returns the next task that builds an enabled index, or removes a disabled or stale one.
//
// The caller must not start the task until the batch that stored s.Progress has reached RocksDB. Otherwise Publish
// could expose an incomplete index to queries, and a backfill could produce records faster than the disk takes them.
func NextTask(s State, enabled Enabled) Task {
	remove := Task{Action: Clear, Serial: s.Serial}
	publish := Task{Action: Publish, Serial: s.Serial}
	fill := Task{Action: Fill, Serial: s.Serial, First: Complete, End: Complete, Fields: enabled.Fields}

	for i := range Slots {
		bit := Bit(i)
		isWanted := Has(enabled.Set, i) && s.Fields[i] == enabled.Fields[i] // a slot may have passed to another field

		switch buckets := s.Progress[i]; {
		case buckets == Stale, buckets > 0 && !isWanted:
			remove.Indexes |= bit
		case !Has(enabled.Set, i), Has(s.Ready, i): // nothing is left to do
		case buckets == Complete:
			publish.Indexes |= bit
		case buckets < fill.First: // fill an index that is behind others first, so that it can then share their scan
			fill.Indexes, fill.End = bit, fill.First
			fill.First = buckets
		case buckets == fill.First:
			fill.Indexes |= bit
		default: // stop where an index that is ahead can join the scan
			fill.End = min(fill.End, buckets)
		}
	}

	// The buckets that are done may predate the cluster's sparse indexes, and the others must match them (rule R111).
	fill.Sparse = fill.Indexes & s.Sparse
	if fill.First == 0 {
		fill.Sparse = fill.Indexes & enabled.Sparse
	}

	for _, task := range [...]Task{remove, publish, fill} {
		if task.Indexes != 0 {
			return task
		}
	}

	return Task{}
}

// Finish applies the result of a task, unless the state has changed since the task began. For Fill, the records of
// UsersToFill must be stored together with the new progress.
func Finish(s State, t *Task) State {
	if t.Serial != s.Serial {
		return s
	}

	for i := range Slots {
		switch {
		case !Has(t.Indexes, i):
		case t.Action == Reject:
			s = Invalidate(s, i)
			s.Faults++
		case t.Action == Publish:
			s.Ready |= Bit(i)
		case t.Action == Clear:
			s.Progress[i], s.Fields[i] = 0, ""
			s.Ready &^= Bit(i)
			s.Sparse &^= Bit(i)
			s.Serial++
			s.Clears++
		case t.Action == Fill:
			s.Progress[i], s.Fields[i] = t.End, t.Fields[i]
			s.Serial++
			s.Sparse |= t.Sparse & Bit(i)
		}
	}

	return s
}

// UsersToFill returns the arguments of Derive for the records that a Fill adds.
//
// since must hold the entries after t.Seen that were submitted to the disk. They override t.Users, because the scan may
// have missed them and Maintain has skipped them (rule R55).
func UsersToFill(t *Task, l shard.Layout, since []shard.Entry) (filled Built, users []shard.Record) {
	filled.Sparse = t.Sparse
	for i := range Slots {
		if Has(t.Indexes, i) {
			filled.Progress[i], filled.Fields[i] = t.End, t.Fields[i]
		}
	}

	written := make(map[string]bool, len(since))
	var latest []shard.Record
	for _, e := range slices.Backward(since) {
		_, bucket := shard.ShardOf(l, e.ID)
		isUser := e.Result != shard.Deleted && !shard.IsReservation(e.ID)
		isInTask := t.First <= int16(bucket) && int16(bucket) < t.End
		if !written[e.ID] && isUser && isInTask {
			latest = append(latest, shard.RecordOf(&e))
		}
		written[e.ID] = true
	}
	users = slices.DeleteFunc(t.Users, func(u shard.Record) bool { return written[u.ID] })

	return filled, append(users, latest...)
}
