package links

import (
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/disk"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

// idleTimeout is how long the WAL reader stays open without work.
const idleTimeout = time.Second

// catchUpSession is the state of all catch-ups of one peer. Its times are in ns on the node's clock.
type catchUpSession struct {
	node   *bus.Node
	loops  *bus.Replicas
	wiring *CatchUpWiring
	link   *bus.Link
	peer   int

	requests      []bus.CatchUp // by shard: the catch-up in progress, if any
	snapshots     []snapshot    // by shard
	turns         turns
	holdRenewedAt int64 // when the hold on the WAL was last renewed after a chunk

	reader    chan disk.WALRequest // nil while the WAL reader is closed
	idleCheck *time.Ticker         // closes an idle reader; stopped during a pause, because work follows it
}

// RunCatchUp sends WAL entries or snapshots to a peer. The shards take turns, of one chunk each, and a pause follows
// each chunk to leave capacity for client requests (rule R17).
func RunCatchUp(node *bus.Node, loops *bus.Replicas, wiring *CatchUpWiring, peer int) {
	c := &catchUpSession{
		node:      node,
		loops:     loops,
		wiring:    wiring,
		link:      wiring.Link,
		peer:      peer,
		requests:  make([]bus.CatchUp, node.Layout.Shards),
		snapshots: make([]snapshot, node.Layout.Shards),
		turns:     newTurns(),
		idleCheck: time.NewTicker(idleTimeout),
	}

	for {
		repair, due := beginTurn(c)
		if !due {
			if request, ok := awaitRequest(c); ok {
				handleRequest(c, request)
			}
			continue
		}

		request := c.requests[repair.Shard]
		request.MaxBytes = nextChunkLimit(c, repair.Stream)
		started := host.Clock()

		if !repair.Whole { // the backup needs only the entries that it has missed
			size := sendEntries(c, request)
			finishTurn(c, repair, started, size)
			continue
		}

		// A snapshot reads all its chunks from one scan, which its first turn opens.
		snap := &c.snapshots[repair.Shard]
		if snap.scan == nil {
			*snap = openSnapshot(c, request)
			if snap.scan == nil { // the epoch changed or the replica is corrupt, so it will cancel this catch-up
				finishTurn(c, repair, started, 0)
				continue
			}
			snap.cursor, snap.err = store.NewCursor(*snap.scan)
		}

		// It consists of the users, then the event log, and then the closing frames.
		users := readUsers(snap, request)
		var events []shard.Entry
		if len(users) == 0 && mayHaveEvents(snap) {
			events, snap.err = store.ReadEvents(*snap.scan, snap.lastEvent, snap.cursor.Last, maxChunkEvents,
				request.MaxBytes)
		}

		var size int
		switch {
		case snap.err != nil:
			reportSnapshotError(c, request, snap)
		case len(users) > 0:
			size = sendUsers(c, request, snap, users)
		case len(events) > 0:
			size = sendEvents(c, request, snap, events)
		default:
			size = sendClosingFrame(c, request, snap)
		}
		finishTurn(c, repair, started, size)
	}
}

// awaitRequest waits for a replica's request. It returns false if a timer fires first, after which a turn may be due.
func awaitRequest(c *catchUpSession) (request bus.CatchUp, ok bool) {
	select {
	case request = <-c.link.CatchUps:
		return request, true

	case <-c.turns.pauseEnd.C:
		endPause(c)

	case <-c.idleCheck.C:
		if c.reader != nil && len(c.turns.queue.Waiting) == 0 {
			close(c.reader)
			c.reader = nil
		}
	}

	return bus.CatchUp{}, false
}

// handleRequest starts, continues or ends a shard's catch-up. If that ends the wait for a chunk, the pause begins.
func handleRequest(c *catchUpSession, request bus.CatchUp) {
	s := request.Shard
	fx := &request.Effect
	wasInFlight := hasChunkInFlight(c)

	switch fx.Kind {
	case replica.SendRepair, replica.SendSnapshot:
		cancelCatchUp(c, s)
		c.requests[s] = request
		queueTurn(c, s, fx)
		if readsWAL(fx) {
			announceRead(c, s, fx.LSN)
		}

	case replica.SendNextChunk:
		if isAllSent(&c.snapshots[s]) {
			holdForReadBack(c, s)
		} else if wantsSnapshot(c, s) { // otherwise it was cancelled
			queueTurn(c, s, fx)
		}

	case replica.HoldWAL:
		holdForReadBack(c, s)

	case replica.ReleaseTurn:
		cancelCatchUp(c, s)
		c.turns.queue = shard.EndRepair(c.turns.queue, s)
	}

	if wasInFlight && !hasChunkInFlight(c) {
		startPause(c)
	}
}

// cancelCatchUp forgets the catch-up of shard s, if it has one, and closes its scan.
func cancelCatchUp(c *catchUpSession, s int) {
	if scan := c.snapshots[s].scan; scan != nil {
		store.CloseScan(*scan)
	}
	c.snapshots[s] = snapshot{}
	c.requests[s] = bus.CatchUp{}
}

// wantsSnapshot reports whether shard s has a catch-up that sends a snapshot.
func wantsSnapshot(c *catchUpSession, s int) bool {
	return c.requests[s].Effect.Kind == replica.SendSnapshot
}

// readsWAL reports whether an effect asks for entries from the WAL, rather than bringing them from the witness.
func readsWAL(fx *replica.Effect) bool { return fx.Kind == replica.SendRepair && len(fx.Entries) == 0 }

// announceRead tells the WAL reader that the entries of shard s will be needed from the LSN first on. It starts the
// reader if necessary.
func announceRead(c *catchUpSession, s int, first uint64) {
	if c.reader == nil {
		c.reader = make(chan disk.WALRequest, bus.CatchUpQueueSize)
		go disk.RunWALReader(c.node, c.wiring.DB, c.wiring.IndexLookups, c.reader)
	}
	c.reader <- disk.WALRequest{Shard: s, First: first}
}
