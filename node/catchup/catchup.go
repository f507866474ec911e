package catchup

import (
	"math"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/walreader"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/proc"
)

const (
	idleTimeout       = time.Second // the WAL reader is closed after this long without work
	holdRenewInterval = int64(time.Second)
)

// session is the state of all catch-ups of one peer.
type session struct {
	repairs   shard.Repairs
	requests  []bus.CatchUp          // by shard: the catch-up in progress, if any
	snapshots []snapshot             // by shard
	reader    chan walreader.Request // nil while the WAL reader is closed

	stream        uint64 // number of the data connection on which the last chunk was sent
	lastSentAt    int64  // when the last chunk was sent, in ns on the node's clock
	lastBytes     int
	maxChunkBytes int // size limit of the next chunk
	holdRenewedAt int64
}

// Run sends WAL entries or snapshots to a peer, one chunk at a time, in the order that shard.Repairs decides. After the
// peer has stored a chunk, Run pauses for as long as the chunk took, or longer if the rate limit requires it. The pause
// leaves capacity for client requests (rule R17).
func Run(node *bus.Node, loops *bus.Replicas, storage *bus.Storage, peers *bus.Peers, peer int) {
	link := peers.Links[peer].Load()
	c := session{
		requests:  make([]bus.CatchUp, node.Layout.Shards),
		snapshots: make([]snapshot, node.Layout.Shards),
	}
	timer := time.NewTimer(idleTimeout)
	paused := false

	for {
		// Take all waiting requests first, so that the WAL reader can serve their shards in one pass.
		var next shard.Repair
		due := false
		if len(link.CatchUps) == 0 {
			c.repairs, next, due = shard.NextRepair(c.repairs, !paused)
		}

		if !due {
			select {
			case request := <-link.CatchUps:
				wasInFlight := c.repairs.Under.Stream > 0
				c = handleRequest(node, storage, c, request)

				if wasInFlight && c.repairs.Under.Stream == 0 {
					took := time.Duration(proc.Clock() - c.lastSentAt)
					atRateLimit := time.Duration(c.lastBytes) * time.Second / time.Duration(node.Config.RepairMB<<20)
					timer.Reset(max(took, atRateLimit-took))
					paused = true
				}

			case <-timer.C:
				if !paused && c.reader != nil && len(c.repairs.Waiting) == 0 {
					close(c.reader)
					c.reader = nil
				}

				paused = false
				timer.Reset(idleTimeout)
			}
			continue
		}

		c = adjustChunkSize(c, link, next.Stream)
		request := c.requests[next.Shard]
		request.MaxBytes = c.maxChunkBytes
		started := proc.Clock()

		var size int
		if next.Whole {
			snap := c.snapshots[next.Shard]
			if snap.scan == nil {
				snap = openSnapshot(loops, request)
				if snap.scan == nil {
					continue // the epoch changed or the replica is corrupt; the replica will cancel this catch-up
				}
				snap.bytes = roomNeeded(node, storage.DB, next.Shard, snap.window)
				snap.cursor, snap.err = store.NewCursor(*snap.scan)
			}

			var users []shard.Record
			if snap.err == nil && !snap.cursor.Done {
				users, snap.cursor, snap.err = store.ReadUsers(*snap.scan, snap.cursor, maxChunkUsers, request.MaxBytes)
			}

			var events []shard.Entry
			if snap.err == nil && len(users) == 0 && snap.ends == nil && request.Version >= wire.Verifies {
				events, snap.err = store.ReadEvents(*snap.scan, snap.lastEvent, snap.cursor.Last, maxChunkEvents,
					request.MaxBytes)
			}

			if snap.err == nil {
				snap, size = sendSnapshotChunk(node, loops, link, request, snap, users, events)
			} else {
				reportSnapshotError(node, loops, request, snap)
			}
			c.snapshots[next.Shard] = snap
		} else {
			size = sendEntries(node, loops, link, c.reader, request)
		}

		if started-c.holdRenewedAt > holdRenewInterval {
			c.holdRenewedAt = started
			renewHold(storage, c, peer, started)
		}
		if !next.AtOnce {
			c.lastSentAt = started
			c.lastBytes = size
		}
	}
}

// handleRequest starts, continues or ends a shard's catch-up.
func handleRequest(node *bus.Node, storage *bus.Storage, c session, request bus.CatchUp) session {
	s := request.Shard
	fx := &request.Effect

	// FeedNext continues a snapshot; any other kind replaces the shard's previous request.
	if fx.Kind != replica.FeedNext {
		if scan := c.snapshots[s].scan; scan != nil {
			store.CloseScan(*scan)
		}
		c.requests[s] = bus.CatchUp{}
		c.snapshots[s] = snapshot{}
	}

	switch fx.Kind {
	case replica.FeedOver:
		c.repairs = shard.EndRepair(c.repairs, s)
		return c

	case replica.Feed:
		c.requests[s] = request
		if len(fx.Entries) > 0 {
			break
		}
		if c.reader == nil {
			c.reader = make(chan walreader.Request, bus.CatchUpQueueSize)
			go walreader.Run(node, storage, c.reader)
		}
		c.reader <- walreader.Request{Shard: s, First: fx.LSN}

	case replica.FeedSnapshot:
		c.requests[s] = request
	}

	isSnapshot := fx.Kind != replica.Feed
	if isSnapshot && c.requests[s].Effect.Kind != replica.FeedSnapshot { // the snapshot was already cancelled
		return c
	}

	repair := shard.Repair{Shard: s, Stream: fx.Stream, Whole: isSnapshot, AtOnce: fx.AtOnce, Urgent: fx.Urgent}
	c.repairs = shard.AddRepair(c.repairs, repair)

	return c
}

// adjustChunkSize sets the size limit of the next chunk, based on how long the last chunk delayed other traffic on the
// connection. A new connection starts with the minimum size.
func adjustChunkSize(c session, link *bus.Link, stream uint64) session {
	if c.stream != stream {
		c.stream = stream
		c.maxChunkBytes = shard.PieceLeast
		c.lastBytes = 0
	}

	select {
	case delay := <-link.QueueDelay:
		c.maxChunkBytes = shard.NextPiece(c.maxChunkBytes, c.lastBytes, delay)
	default:
	}

	return c
}

// renewHold tells the pruning loop which WAL segments to keep for the running catch-ups. Such a hold expires after
// shard.HoldFor, so it must be renewed.
func renewHold(storage *bus.Storage, c session, peer int, now int64) {
	hold := shard.LogHold{After: math.MaxUint64, Since: math.MaxInt64, Until: now + shard.HoldFor}

	for s, request := range c.requests {
		switch {
		case c.snapshots[s].scan != nil:
			// The scan may lack the writes just before openedAt, so the WAL must keep those too.
			hold.Since = min(hold.Since, c.snapshots[s].openedAt-shard.KeepLogFor)
		case request.Effect.Kind == replica.Feed && len(request.Effect.Entries) == 0:
			reply := make(chan uint64, 1)
			storage.IndexLookups <- bus.IndexLookup{Shard: s, LSN: request.Effect.LSN, Reply: reply}
			hold.After = min(hold.After, <-reply)
		}
	}

	select {
	case storage.WALHolds <- bus.WALHold{Peer: peer, Hold: hold}:
	default: // the queue is full; the next renewal sends the hold again
	}
}
