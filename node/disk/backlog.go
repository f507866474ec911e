package disk

import (
	"slices"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/walcheck"
)

// shardDueBytes is the size at which a shard's backlog is queued to be written to RocksDB.
const shardDueBytes = 512 << 10

// flushMarker is a special entry in the queue backlog.due. When it reaches the front, RocksDB's memtables are flushed.
const flushMarker = -1

// backlog holds the writes that are in the WAL but not yet in RocksDB, grouped by shard.
type backlog struct {
	shards          map[int]shardBacklog // by shard; Raft's writes are under walcheck.RaftShard
	bytes           int
	due             []int // queue of shards to write to RocksDB
	priority        []int // queue of shards to write early, because a scan is waiting for their writes
	lastWasPriority bool
}

// shardBacklog is one shard's share of the backlog.
type shardBacklog struct {
	parts    []store.Part
	bytes    int
	sequence uint64 // sequence number of the WAL batch that contains the last of the parts
}

// addParts adds a WAL batch to the backlog. Each part of the batch holds the writes of one shard, or of Raft.
func addParts(b backlog, work bus.RocksDBWork) backlog {
	for _, part := range work.Parts {
		if (part.Wiped || part.Dropped) && len(part.Bytes) == 0 {
			// The part only reports a drop that changeFamily has already done, so there is nothing to write.
			continue
		}

		s := part.Shard
		if part.Raft {
			s = walcheck.RaftShard
		}

		own := b.shards[s]
		own.parts = append(own.parts, part)
		own.bytes += len(part.Bytes)
		own.sequence = work.Sequence
		b.shards[s] = own
		b.bytes += len(part.Bytes)

		if own.bytes >= shardDueBytes && !slices.Contains(b.due, s) {
			b.due = append(b.due, s)
		}
	}

	return b
}

// allDue returns the queue b.due, extended by all other shards that have a backlog.
func allDue(b backlog) []int {
	for s := range b.shards {
		if !slices.Contains(b.due, s) {
			b.due = append(b.due, s)
		}
	}

	return b.due
}

// dueInTurn returns the queue b.due, extended by the shards that have a backlog and whose turn it is. Shards are
// written to RocksDB in rotation; see backlogTurns.
func dueInTurn(b backlog, turn int) []int {
	for s := range b.shards {
		if s%backlogTurns == turn && !slices.Contains(b.due, s) {
			b.due = append(b.due, s)
		}
	}

	return b.due
}

// takeNext removes the next shard to write from the backlog, alternating between the priority queue and the due queue.
// inputEmpty tells whether the RocksDB loop's input channel is empty. If it is not, the due queue goes first, because
// the writes that a scan waits for may still be in that channel.
func takeNext(b backlog, inputEmpty bool) (rest backlog, s int, taken shardBacklog) {
	priorityIsNext := inputEmpty && len(b.priority) > 0 && !b.lastWasPriority
	b.lastWasPriority = priorityIsNext || len(b.due) == 0
	if b.lastWasPriority {
		s = b.priority[0]
		b.priority = b.priority[1:]
	} else {
		s = b.due[0]
		b.due = b.due[1:]
	}

	b, taken = takeShard(b, s)

	return b, s, taken
}

// takeShard removes a shard's parts from the backlog.
func takeShard(b backlog, s int) (rest backlog, taken shardBacklog) {
	taken = b.shards[s]
	delete(b.shards, s)
	b.bytes -= taken.bytes

	return b, taken
}
