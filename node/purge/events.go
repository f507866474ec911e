package purge

import (
	"errors"
	"math"
	"sort"
	"sync/atomic"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/space"
)

// trimsPerFlush is the number of trims of an event log after which its memtable is flushed. Each trim is a range
// deletion. These ranges all overlap, so RocksDB's cost of indexing them in the memtable grows with the square of their
// number.
const trimsPerFlush = 64

// eventLog is what RunReclaim remembers about a replica's event log.
type eventLog struct {
	first  uint64 // LSN of the oldest retained event, or of the next write if there is none; 0 before the first trim
	oldest int64  // that event's time, in ms since 1970; 0 if there is none
	bytes  uint64 // size of the retained events in table files
	trims  int    // since the last flush; see trimsPerFlush
	dueAt  int64  // time of the next trim, in ns on the node's clock
}

// expireEvents trims the expired events at the front of a replica's event log, and updates log.
func expireEvents(node *bus.Node, log *eventLog, info bus.ReplicaInfo, front store.EventFront) error {
	s := info.State.Shard

	if front.Expired > 0 {
		if err := store.TrimEvents(info.DB, s, front.Expired); err != nil {
			return err
		}
		log.trims++
	}

	if log.trims >= trimsPerFlush && store.CheckSpace(node.Config.Data, store.Reserve) == nil {
		log.trims = 0
		if err := store.FlushShard(info.DB, s); err != nil {
			return err
		}
	}

	log.first, log.oldest = front.First, front.Time
	if front.First == 0 {
		log.first = max(front.Expired, info.State.Log.Overlay.Written) + 1
	}

	sizes, err := store.EventSpaceOf(info.DB, s, log.first)
	log.bytes = sizes.Live

	return err
}

// capEvents trims the oldest events until the rest takes at most maxBytes in table files.
func capEvents(log *eventLog, info bus.ReplicaInfo, maxBytes uint64) error {
	if log.bytes <= maxBytes {
		return nil
	}

	s := info.State.Shard
	end := info.State.Log.Applied + 1
	retained := end - min(log.first, end)

	// Find the smallest number of events whose removal is enough.
	var err error
	excess := sort.Search(int(retained), func(i int) bool {
		sizes, sizeErr := store.EventSpaceOf(info.DB, s, log.first+uint64(i))
		err = errors.Join(err, sizeErr)
		return sizes.Live <= maxBytes
	})
	if err != nil || excess == 0 {
		return err
	}

	log.trims++
	log.first += uint64(excess)
	log.bytes = maxBytes // an estimate, until the size is next measured

	return store.TrimEvents(info.DB, s, log.first-1)
}

// firstRetained returns the LSN of the oldest event that a replica keeps. All earlier events are trimmed.
func firstRetained(retention space.Retention, log *eventLog) uint64 {
	if retention.For == 0 { // retention is off, so start-up has discarded all events
		return math.MaxUint64
	}

	return log.first
}

// publishEventLogs makes the state of the event logs available to metrics and text commands.
func publishEventLogs(published *atomic.Pointer[[]bus.EventLog], replicas []reclaimState) {
	var logs []bus.EventLog
	for s := range replicas {
		if log := &replicas[s].events; log.first > 0 {
			logs = append(logs, bus.EventLog{Shard: s, Oldest: log.oldest, Bytes: log.bytes})
		}
	}

	published.Store(&logs)
}
