package links

import (
	"math"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/space"
)

// holdRenewInterval is the time between two renewals of the hold on the WAL. It is well below space.HoldFor.
const holdRenewInterval = int64(time.Second)

// renewHold tells the pruning loop which WAL segments to keep for the running catch-ups. Such a hold expires after
// space.HoldFor, so it must be renewed.
func renewHold(c *catchUpSession, now int64) {
	hold := space.LogHold{After: math.MaxUint64, Since: math.MaxInt64, Until: now + space.HoldFor} // keeps nothing yet

	for s := range c.requests {
		fx := &c.requests[s].Effect
		switch {
		case c.snapshots[s].scan != nil:
			// The scan may lack the writes just before openedAt, so the WAL must keep those too.
			hold.Since = min(hold.Since, c.snapshots[s].openedAt-space.KeepLogFor)
		case readsWAL(fx):
			reply := make(chan uint64, 1)
			c.wiring.IndexLookups <- bus.IndexLookup{Shard: s, LSN: fx.LSN, Reply: reply}
			hold.After = min(hold.After, <-reply)
		}
	}

	// If the queue is full, the next renewal sends the hold again.
	bus.Offer(c.wiring.WALHolds, bus.WALHold{Peer: c.peer, Hold: hold})
}

// holdForReadBack keeps the WAL while the peer reads back the snapshot of shard s, which may take longer than one hold
// lasts. It also gives up the shard's turn to send, so that the repairs of other shards proceed meanwhile.
func holdForReadBack(c *catchUpSession, s int) {
	renewHold(c, host.Clock())
	c.turns.queue = shard.EndRepair(c.turns.queue, s)
}
