package links

import (
	"math"
	"time"

	"tandem/node/bus"
	"tandem/node/disk"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire/host"
)

const (
	idleTimeout       = time.Second        // the WAL reader is closed after this long without work
	holdRenewInterval = int64(time.Second) // well below shard.HoldFor
)

// catchUpSession is the state of all catch-ups of one peer. Its times are in ns on the node's clock.
type catchUpSession struct {
	node    *bus.Node
	loops   *bus.Replicas
	storage *bus.Storage
	link    *bus.Link
	peer    int

	repairs       shard.Repairs
	requests      []bus.CatchUp        // by shard: the catch-up in progress, if any
	snapshots     []snapshot           // by shard
	reader        chan disk.WALRequest // nil while the WAL reader is closed
	holdRenewedAt int64

	// The last chunk, from which the pause and the size limit of the next one follow.
	stream        uint64 // number of the data connection on which it was sent
	lastSentAt    int64
	lastBytes     int
	maxChunkBytes int

	paused bool
	timer  *time.Timer // ends the pause, or else fires every idleTimeout
}

// RunCatchUp sends WAL entries or snapshots to a peer, one chunk at a time, in the order that shard.Repairs decides.
// It pauses between chunks, to leave capacity for client requests (rule R17).
func RunCatchUp(node *bus.Node, loops *bus.Replicas, storage *bus.Storage, peers *bus.Peers, peer int) {
	c := &catchUpSession{
		node:      node,
		loops:     loops,
		storage:   storage,
		link:      peers.Links[peer].Load(),
		peer:      peer,
		requests:  make([]bus.CatchUp, node.Layout.Shards),
		snapshots: make([]snapshot, node.Layout.Shards),
		timer:     time.NewTimer(idleTimeout),
	}

	for {
		repair := awaitTurn(c)
		adjustChunkSize(c, repair.Stream)
		request := c.requests[repair.Shard]
		request.MaxBytes = c.maxChunkBytes
		started := host.Clock()

		if !repair.Whole {
			size := sendEntries(c, request)
			finishTurn(c, repair, started, size)
			continue
		}

		// A snapshot reads all its chunks from one scan, which its first turn opens.
		snap := &c.snapshots[repair.Shard]
		if snap.scan == nil {
			*snap = openSnapshot(loops, request)
			if snap.scan == nil { // the epoch changed or the replica is corrupt, so it will cancel this catch-up
				finishTurn(c, repair, started, 0)
				continue
			}
			snap.bytes = roomNeeded(node, storage.DB, repair.Shard, snap.window)
			snap.cursor, snap.err = store.NewCursor(*snap.scan)
		}

		// It consists of the users, then the event log, and then the closing frames.
		users := readUsers(snap, request)
		var events []shard.Entry
		if len(users) == 0 && mayHaveEvents(snap, request) {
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

// awaitTurn handles the replicas' requests until a repair may send a chunk, and returns that repair.
func awaitTurn(c *catchUpSession) shard.Repair {
	for {
		// Take all waiting requests first, so that the WAL reader can serve their shards in one pass.
		if len(c.link.CatchUps) == 0 {
			rest, next, due := shard.NextRepair(c.repairs, !c.paused)
			c.repairs = rest
			if due {
				return next
			}
		}

		select {
		case request := <-c.link.CatchUps:
			wasInFlight := hasChunkInFlight(c)
			handleRequest(c, request)
			if wasInFlight && !hasChunkInFlight(c) {
				startPause(c)
			}

		case <-c.timer.C:
			isIdle := !c.paused && len(c.repairs.Waiting) == 0
			if isIdle && c.reader != nil {
				close(c.reader)
				c.reader = nil
			}
			c.paused = false
			c.timer.Reset(idleTimeout)
		}
	}
}

// hasChunkInFlight reports whether the session is waiting for the peer to store a chunk.
func hasChunkInFlight(c *catchUpSession) bool { return c.repairs.Under.Stream > 0 }

// startPause begins the pause after a chunk. It is as long as the chunk took, or longer if the rate limit or the node's
// load requires it.
func startPause(c *catchUpSession) {
	took := time.Duration(host.Clock() - c.lastSentAt)
	bytesPerSecond := c.node.Config.RepairMB << 20
	atRateLimit := time.Duration(c.lastBytes) * time.Second / time.Duration(bytesPerSecond)

	c.paused = true
	c.timer.Reset(max(took, atRateLimit-took, bus.BulkPause(c.node, took)))
}

// handleRequest starts, continues or ends a shard's catch-up.
func handleRequest(c *catchUpSession, request bus.CatchUp) {
	s := request.Shard
	fx := &request.Effect

	// The peer reads a whole snapshot back, which may take longer than a hold lasts. Other shards may send meanwhile.
	storedAll := fx.Kind == replica.SendNextChunk && isAllSent(&c.snapshots[s])
	if storedAll || fx.Kind == replica.HoldWAL {
		renewHold(c, host.Clock())
		c.repairs = shard.EndRepair(c.repairs, s)
		return
	}

	// SendNextChunk continues a snapshot. Any other request cancels the shard's previous one.
	if fx.Kind != replica.SendNextChunk {
		if scan := c.snapshots[s].scan; scan != nil {
			store.CloseScan(*scan)
		}
		c.snapshots[s] = snapshot{}
		c.requests[s] = bus.CatchUp{}
	}

	isSnapshot := fx.Kind != replica.SendRepair
	repair := shard.Repair{Shard: s, Stream: fx.Stream, Whole: isSnapshot, AtOnce: fx.AtOnce, Urgent: fx.Urgent}

	switch fx.Kind {
	case replica.SendRepair, replica.SendSnapshot:
		c.requests[s] = request
		c.repairs = shard.AddRepair(c.repairs, repair)
		if readsWAL(fx) {
			announceRead(c, s, fx.LSN)
		}

	case replica.SendNextChunk:
		if c.requests[s].Effect.Kind == replica.SendSnapshot { // otherwise the snapshot was cancelled
			c.repairs = shard.AddRepair(c.repairs, repair)
		}

	case replica.ReleaseTurn:
		c.repairs = shard.EndRepair(c.repairs, s)
	}
}

// readsWAL reports whether an effect asks for entries from the WAL, rather than bringing them from the witness.
func readsWAL(fx *replica.Effect) bool { return fx.Kind == replica.SendRepair && len(fx.Entries) == 0 }

// announceRead tells the WAL reader that the entries of shard s will be needed from the LSN first on. It starts the
// reader if necessary.
func announceRead(c *catchUpSession, s int, first uint64) {
	if c.reader == nil {
		c.reader = make(chan disk.WALRequest, bus.CatchUpQueueSize)
		go disk.RunWALReader(c.node, c.storage, c.reader)
	}
	c.reader <- disk.WALRequest{Shard: s, First: first}
}

// adjustChunkSize sets the size limit of the next chunk, based on how long the last chunk delayed other traffic on the
// connection. A new connection starts with the minimum size.
func adjustChunkSize(c *catchUpSession, stream uint64) {
	if c.stream != stream {
		c.stream = stream
		c.maxChunkBytes = shard.PieceLeast
		c.lastBytes = 0
	}

	if delay, ok := bus.Poll(c.link.QueueDelay); ok {
		c.maxChunkBytes = shard.NextPiece(c.maxChunkBytes, c.lastBytes, delay)
	}
}

// finishTurn records a chunk of size bytes, and renews the hold on the WAL if that is due.
func finishTurn(c *catchUpSession, repair shard.Repair, started int64, size int) {
	if started-c.holdRenewedAt > holdRenewInterval {
		c.holdRenewedAt = started
		renewHold(c, started)
	}

	if !repair.AtOnce { // a chunk that skips the queue causes no pause
		c.lastSentAt = started
		c.lastBytes = size
	}
}

// renewHold tells the pruning loop which WAL segments to keep for the running catch-ups. Such a hold expires after
// shard.HoldFor, so it must be renewed.
func renewHold(c *catchUpSession, now int64) {
	hold := shard.LogHold{After: math.MaxUint64, Since: math.MaxInt64, Until: now + shard.HoldFor} // keeps nothing yet

	for s := range c.requests {
		fx := &c.requests[s].Effect
		switch {
		case c.snapshots[s].scan != nil:
			// The scan may lack the writes just before openedAt, so the WAL must keep those too.
			hold.Since = min(hold.Since, c.snapshots[s].openedAt-shard.KeepLogFor)
		case readsWAL(fx):
			reply := make(chan uint64, 1)
			c.storage.IndexLookups <- bus.IndexLookup{Shard: s, LSN: fx.LSN, Reply: reply}
			hold.After = min(hold.After, <-reply)
		}
	}

	// If the queue is full, the next renewal sends the hold again.
	bus.Offer(c.storage.WALHolds, bus.WALHold{Peer: c.peer, Hold: hold})
}
