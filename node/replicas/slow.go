package replicas

import (
	"time"

	"github.com/google/uuid"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
)

// stages are when a leader's pending writes were sequenced, and when its backup had stored them, by their LSN, in ns on
// the node's clock; and for how many ns their users were read from files. No more are pending.
type stages struct {
	sequenced, backed, read [replica.MaxPending]int64
	logged                  int64 // when a slow write was written to the log last
}

// slowLogEvery is the time in ns between two lines of a replica about slow writes.
const slowLogEvery = int64(time.Second)

// noteStage notes how far the writes of a leader have come, before the core is told. When the disk has stored the
// oldest one late, the log says where its time went; those that waited with it waited for the same.
func noteStage(node *bus.Node, r *Replica, e *replica.Event, now int64) {
	s, state := r.stages, &r.state
	switch e.Kind {
	case replica.WriteAsked: // it gets this LSN if it is sequenced
		if at := (state.Leading.Next + 1) % replica.MaxPending; len(state.Leading.Pending) < replica.MaxPending {
			s.sequenced[at], s.read[at] = now, 0
			if e.Began > 0 {
				s.read[at] = now - e.Began
			}
		}
	case replica.PeerStored:
		for lsn := max(state.Stream.PeerStored, state.Log.Applied) + 1; lsn <= min(e.LSN, state.Leading.Next); lsn++ {
			s.backed[lsn%replica.MaxPending] = now
		}
	case replica.DiskStored:
		if len(state.Leading.Pending) == 0 || state.Leading.Pending[0].Entry.LSN > e.LSN {
			return
		}
		first := state.Leading.Pending[0].Entry
		sequenced := s.sequenced[first.LSN%replica.MaxPending]
		took := now - sequenced
		if now-s.logged < slowLogEvery || took < int64(bus.SlowRequestThreshold(node)) {
			return
		}
		backed := max(s.backed[first.LSN%replica.MaxPending], sequenced) // alone it waits for no backup
		s.logged = now
		node.Log.Warn("a write was slow", "write", uuid.UUID(first.Request), "shard", state.Shard, "took",
			time.Duration(took), "backup", time.Duration(backed-sequenced), "disk", time.Duration(now-backed))
	}
}

// timesFrom is how many ns an answer takes at least that tells where they went: quick ones are not made longer by it.
const timesFrom = int64(10 * time.Millisecond)

// timesOf returns where the time of an answer went since its request came, in µs, as wire.Message has it. lsn is that
// of the user in it, e the event that led to it. What was noted of a write may be of an earlier one, or of another
// leader: then it is passed over.
func timesOf(r *Replica, result shard.Result, lsn uint64, e *replica.Event, came int64) []uint64 {
	sequenced, backed, read := e.Now, e.Now, int64(0)
	if result >= shard.Created && result <= shard.Deleted && r.stages != nil {
		at := lsn % replica.MaxPending
		sequenced = min(max(r.stages.sequenced[at], came), e.Now)
		backed, read = min(max(r.stages.backed[at], sequenced), e.Now), r.stages.read[at]
	} else if e.Kind == replica.GetAsked && e.Began > 0 {
		read = e.Now - e.Began
	}
	read = min(read, sequenced-came)
	return []uint64{wire.TimeOfQueue: uint64(sequenced-came-read) / 1000, wire.TimeOfRead: uint64(read) / 1000,
		wire.TimeOfBackup: uint64(backed-sequenced) / 1000, wire.TimeOfDisk: uint64(e.Now-backed) / 1000}
}
