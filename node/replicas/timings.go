package replicas

import (
	"log/slog"
	"time"

	"github.com/google/uuid"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
)

const (
	slowLogInterval  = int64(time.Second)           // minimum time between a replica's slow-write log messages
	minTimedResponse = int64(10 * time.Millisecond) // only responses that took this long carry timings, to save space
)

// writeTimings records the progress of a leader's pending writes, in ns on the node's clock. The arrays are indexed by
// LSN modulo replica.MaxPending.
type writeTimings struct {
	sequencedAt  [replica.MaxPending]int64
	replicatedAt [replica.MaxPending]int64 // when the backup reported the write as stored
	readTime     [replica.MaxPending]int64 // time spent reading the user from disk
	loggedAt     int64                     // when a slow write was last logged
}

// recordTimings records the progress of a leader's writes, and must be called before the event is passed to
// replica.Step. If the oldest pending write was slow, it logs how long each stage took. Later pending writes are not
// logged, because they waited for the same cause.
func recordTimings(log *slog.Logger, slow bus.LatestInt[time.Duration], r *Replica, e *replica.Event, now int64) {
	t := r.timings
	state := &r.state

	switch e.Kind {
	case replica.WriteAsked:
		if len(state.Leading.Pending) >= replica.MaxPending { // every slot is in use
			return
		}

		slot := (state.Leading.Sequenced + 1) % replica.MaxPending // if the write is accepted, it gets the next LSN
		t.sequencedAt[slot] = now
		t.readTime[slot] = 0
		if e.Began > 0 {
			t.readTime[slot] = now - e.Began
		}

	case replica.PeerStored:
		first := max(state.Stream.PeerStored, state.Log.Applied) + 1
		last := min(e.LSN, state.Leading.Sequenced)
		for lsn := first; lsn <= last; lsn++ {
			t.replicatedAt[lsn%replica.MaxPending] = now
		}

	case replica.DiskStored:
		if len(state.Leading.Pending) == 0 || state.Leading.Pending[0].Entry.LSN > e.LSN {
			return
		}

		oldest := state.Leading.Pending[0].Entry
		slot := oldest.LSN % replica.MaxPending
		sequenced := t.sequencedAt[slot]
		took := time.Duration(now - sequenced)
		if now-t.loggedAt < slowLogInterval || took < slow.Load() {
			return
		}

		// Without a backup nothing updates replicatedAt, so the slot may hold the time of an earlier write.
		replicated := max(t.replicatedAt[slot], sequenced)
		t.loggedAt = now
		log.Warn("a write was slow", "write", uuid.UUID(oldest.Request), "shard", state.Shard, "took", took,
			"backup", time.Duration(replicated-sequenced), "disk", time.Duration(now-replicated))
	}
}

// responseTimes splits the time since a request was received into the stages of wire.Message.Times, in µs: queueing,
// reading the user, waiting for the backup, and writing to disk. e is the event that produced the response. For a
// write, lsn is its LSN, which selects its slot in r.timings. That slot may still hold the times of an earlier write,
// so they are clamped to the interval from received to e.Now.
func responseTimes(r *Replica, result shard.Result, lsn uint64, e *replica.Event, received int64) []uint64 {
	sequenced, replicated := e.Now, e.Now
	var read int64

	isWrite := result == shard.Created || result == shard.Updated || result == shard.Deleted
	if isWrite && r.timings != nil {
		slot := lsn % replica.MaxPending
		sequenced = min(max(r.timings.sequencedAt[slot], received), e.Now)
		replicated = min(max(r.timings.replicatedAt[slot], sequenced), e.Now)
		read = r.timings.readTime[slot]
	} else if e.Kind == replica.GetAsked && e.Began > 0 {
		read = e.Now - e.Began
	}
	read = min(read, sequenced-received)

	return []uint64{
		wire.TimeOfQueue:  microseconds(sequenced - received - read),
		wire.TimeOfRead:   microseconds(read),
		wire.TimeOfBackup: microseconds(replicated - sequenced),
		wire.TimeOfDisk:   microseconds(e.Now - replicated),
	}
}

func microseconds(ns int64) uint64 { return uint64(ns) / uint64(time.Microsecond) }
