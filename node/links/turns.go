package links

import (
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
)

// turns decides which shard sends a peer the next chunk, when, and how large. It cycles through three states:
//
//   - Ready: beginTurn chooses a repair as soon as one is waiting.
//   - In flight: that repair has sent its chunk. Its replica's next request tells that the peer has stored the chunk,
//     or that the catch-up is over.
//   - Paused: from then until pauseEnd fires.
//
// An urgent repair ignores the pause. One with AtOnce also ignores a chunk in flight, and leaves the state as it is.
type turns struct {
	queue    shard.Repairs // the repairs that wait for a turn, and the one whose chunk is in flight
	paused   bool
	pauseEnd *time.Timer // runs only while paused

	// The last chunk, from which the pause and the size limit of the next one follow.
	stream        uint64 // number of the data connection on which it was sent
	lastSentAt    int64  // in ns on the node's clock
	lastBytes     int
	maxChunkBytes int
}

// newTurns returns the state Ready, with an empty queue.
func newTurns() turns {
	pauseEnd := time.NewTimer(0)
	pauseEnd.Stop()

	return turns{pauseEnd: pauseEnd}
}

// hasChunkInFlight reports whether the session is waiting for the peer to store a chunk.
func hasChunkInFlight(c *catchUpSession) bool {
	const noStream = 0 // streams are numbered from 1
	inFlight := &c.turns.queue.Under

	return inFlight.Stream != noStream
}

// queueTurn has the catch-up of shard s wait for a turn, as fx asks.
func queueTurn(c *catchUpSession, s int, fx *replica.Effect) {
	c.turns.queue = shard.AddRepair(c.turns.queue, shard.Repair{
		Shard:  s,
		Stream: fx.Stream,
		Whole:  wantsSnapshot(c, s),
		AtOnce: fx.AtOnce,
		Urgent: fx.Urgent,
	})
}

// beginTurn returns the repair that may send a chunk now, if any. The caller must then call finishTurn, even if it
// sends nothing: otherwise the pause would be measured from an earlier turn.
func beginTurn(c *catchUpSession) (repair shard.Repair, due bool) {
	// All waiting requests come first, so that the WAL reader can serve their shards in one pass.
	if len(c.link.CatchUps) > 0 {
		return shard.Repair{}, false
	}

	c.turns.queue, repair, due = shard.NextRepair(c.turns.queue, !c.turns.paused)

	return repair, due
}

// nextChunkLimit sets and returns the size limit of the next chunk, based on how long the last chunk delayed other
// traffic on the connection. A new connection starts with the smallest limit.
func nextChunkLimit(c *catchUpSession, stream uint64) int {
	const smallestLimit = shard.PieceLeast

	t := &c.turns
	if t.stream != stream {
		t.stream = stream
		t.maxChunkBytes = smallestLimit
		t.lastBytes = 0
	}

	if delay, ok := bus.Poll(c.link.QueueDelay); ok {
		t.maxChunkBytes = shard.NextPiece(t.maxChunkBytes, t.lastBytes, delay) // halves, keeps or doubles it
	}

	return t.maxChunkBytes
}

// finishTurn records a chunk of size bytes, and renews the hold on the WAL if that is due.
func finishTurn(c *catchUpSession, repair shard.Repair, started int64, size int) {
	if started-c.holdRenewedAt > holdRenewInterval {
		c.holdRenewedAt = started
		renewHold(c, started)
	}

	if !repair.AtOnce { // a chunk that skips the queue causes no pause
		c.turns.lastSentAt = started
		c.turns.lastBytes = size
	}
}

// startPause begins the pause after a chunk. It is as long as the chunk took, or longer if the rate limit or the node's
// load requires it.
func startPause(c *catchUpSession) {
	took := time.Duration(host.Clock() - c.turns.lastSentAt)
	bytesPerSecond := c.node.Config.RepairMB << 20
	atRateLimit := time.Duration(c.turns.lastBytes) * time.Second / time.Duration(bytesPerSecond)

	c.turns.paused = true
	c.turns.pauseEnd.Reset(max(took, atRateLimit-took, bus.BulkPause(c.wiring.Pace, took)))
	c.idleCheck.Stop()
}

// endPause lets any waiting repair take a turn again.
func endPause(c *catchUpSession) {
	c.turns.paused = false
	c.idleCheck.Reset(idleTimeout)
}
