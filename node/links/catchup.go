package links

import (
	"math"
	"time"

	"tandem/node/bus"
	"tandem/node/disk"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/host"
)

const (
	idleTimeout       = time.Second // the WAL reader is closed after this long without work
	holdRenewInterval = int64(time.Second)
)

// catchUpSession is the state of all catch-ups of one peer.
type catchUpSession struct {
	repairs   shard.Repairs
	requests  []bus.CatchUp        // by shard: the catch-up in progress, if any
	snapshots []snapshot           // by shard
	reader    chan disk.WALRequest // nil while the WAL reader is closed

	stream        uint64 // number of the data connection on which the last chunk was sent
	lastSentAt    int64  // when the last chunk was sent, in ns on the node's clock
	lastBytes     int
	maxChunkBytes int // size limit of the next chunk
	holdRenewedAt int64
}

// RunCatchUp sends WAL entries or snapshots to a peer, one chunk at a time, in the order that shard.Repairs decides.
// After the peer has stored a chunk, it pauses for as long as the chunk took, or longer if the rate limit or
// bus.BulkPause requires it. The pause leaves capacity for client requests (rule R17).
func RunCatchUp(node *bus.Node, loops *bus.Replicas, storage *bus.Storage, peers *bus.Peers, peer int) {
	link := peers.Links[peer].Load()
	c := catchUpSession{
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
				c = handleCatchUp(node, storage, c, request)

				if wasInFlight && c.repairs.Under.Stream == 0 {
					took := time.Duration(host.Clock() - c.lastSentAt)
					atRateLimit := time.Duration(c.lastBytes) * time.Second / time.Duration(node.Config.RepairMB<<20)
					timer.Reset(max(took, atRateLimit-took, bus.BulkPause(node, took)))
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
		started := host.Clock()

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

// handleCatchUp starts, continues or ends a shard's catch-up.
func handleCatchUp(node *bus.Node, storage *bus.Storage, c catchUpSession, request bus.CatchUp) catchUpSession {
	s := request.Shard
	fx := &request.Effect

	// The peer is reading a snapshot back, which may take longer than a hold lasts.
	ends := c.snapshots[s].ends
	allSent := ends != nil && len(ends) == 0
	if fx.Kind == replica.HoldWAL || (allSent && fx.Kind == replica.SendNextChunk) {
		renewHold(storage, c, fx.To, host.Clock())
		c.repairs = shard.EndRepair(c.repairs, s)
		return c
	}

	// SendNextChunk continues a snapshot; any other kind replaces the shard's previous request.
	if fx.Kind != replica.SendNextChunk {
		if scan := c.snapshots[s].scan; scan != nil {
			store.CloseScan(*scan)
		}
		c.requests[s] = bus.CatchUp{}
		c.snapshots[s] = snapshot{}
	}

	switch fx.Kind {
	case replica.ReleaseTurn:
		c.repairs = shard.EndRepair(c.repairs, s)
		return c

	case replica.SendRepair:
		c.requests[s] = request
		if len(fx.Entries) > 0 {
			break
		}
		if c.reader == nil {
			c.reader = make(chan disk.WALRequest, bus.CatchUpQueueSize)
			go disk.RunWALReader(node, storage, c.reader)
		}
		c.reader <- disk.WALRequest{Shard: s, First: fx.LSN}

	case replica.SendSnapshot:
		c.requests[s] = request
	}

	isSnapshot := fx.Kind != replica.SendRepair
	if isSnapshot && c.requests[s].Effect.Kind != replica.SendSnapshot { // the snapshot was already cancelled
		return c
	}

	repair := shard.Repair{Shard: s, Stream: fx.Stream, Whole: isSnapshot, AtOnce: fx.AtOnce, Urgent: fx.Urgent}
	c.repairs = shard.AddRepair(c.repairs, repair)

	return c
}

// adjustChunkSize sets the size limit of the next chunk, based on how long the last chunk delayed other traffic on the
// connection. A new connection starts with the minimum size.
func adjustChunkSize(c catchUpSession, link *bus.Link, stream uint64) catchUpSession {
	if c.stream != stream {
		c.stream = stream
		c.maxChunkBytes = shard.PieceLeast
		c.lastBytes = 0
	}

	if delay, ok := bus.Poll(link.QueueDelay); ok {
		c.maxChunkBytes = shard.NextPiece(c.maxChunkBytes, c.lastBytes, delay)
	}

	return c
}

// renewHold tells the pruning loop which WAL segments to keep for the running catch-ups. Such a hold expires after
// shard.HoldFor, so it must be renewed.
func renewHold(storage *bus.Storage, c catchUpSession, peer int, now int64) {
	hold := shard.LogHold{After: math.MaxUint64, Since: math.MaxInt64, Until: now + shard.HoldFor}

	for s, request := range c.requests {
		switch {
		case c.snapshots[s].scan != nil:
			// The scan may lack the writes just before openedAt, so the WAL must keep those too.
			hold.Since = min(hold.Since, c.snapshots[s].openedAt-shard.KeepLogFor)
		case request.Effect.Kind == replica.SendRepair && len(request.Effect.Entries) == 0:
			reply := make(chan uint64, 1)
			storage.IndexLookups <- bus.IndexLookup{Shard: s, LSN: request.Effect.LSN, Reply: reply}
			hold.After = min(hold.After, <-reply)
		}
	}

	// If the queue is full, the next renewal sends the hold again.
	bus.Offer(storage.WALHolds, bus.WALHold{Peer: peer, Hold: hold})
}

const (
	maxChunkEntries = 512
	sendTimeout     = 5 * time.Second
)

// sendEntries sends the next entries that a backup is missing, from request.Effect.LSN up to at most
// request.Effect.Applied, and reports the outcome to the replica. It returns the chunk's size in bytes.
func sendEntries(node *bus.Node, loops *bus.Replicas, link *bus.Link, reader chan<- disk.WALRequest,
	request bus.CatchUp) int {
	s := request.Shard
	fx := &request.Effect
	if fx.AtOnce {
		request.MaxBytes = 0 // no limit
	}

	entries, err := nextEntries(reader, request)
	if err != nil {
		node.Log.Info("the WAL no longer has the writes that the backup is missing; using the witness, or else a snapshot",
			"shard", s, "reason", err)
		loops.ByShard[s].In <- chunkOutcome(request, replica.RepairFailed, 0)
		return 0
	}

	var frames []*wire.Message
	if request.Version >= wire.Verifies {
		frames = append(frames, agesFrame(request))
	}
	for rest := entries; len(rest) > 0; {
		m := &wire.Message{}
		rest = bus.NextAppend(m, s, fx.Epoch, 0, rest)
		frames = append(frames, m)
	}

	size := sendChunk(link, fx.Stream, frames)
	last := fx.LSN + uint64(len(entries)) - 1
	loops.ByShard[s].In <- chunkOutcome(request, replica.RepairSent, last)

	return size
}

// nextEntries returns the entries of the next chunk. They come from the WAL, unless the request has entries from the
// witness. A MaxBytes of 0 means no limit.
func nextEntries(reader chan<- disk.WALRequest, request bus.CatchUp) ([]shard.Entry, error) {
	fx := &request.Effect
	if len(fx.Entries) > 0 {
		n := 0
		for size := 0; n < min(len(fx.Entries), maxChunkEntries) && (request.MaxBytes == 0 || size < request.MaxBytes); n++ {
			size += shard.ChangeSize(&fx.Entries[n])
		}
		return fx.Entries[:n], nil
	}

	reply := make(chan disk.WALResponse, 1)
	reader <- disk.WALRequest{
		Shard:      request.Shard,
		History:    fx.History,
		First:      fx.LSN,
		Last:       fx.Applied,
		MaxEntries: maxChunkEntries,
		MaxBytes:   request.MaxBytes,
		Reply:      reply,
	}
	response := <-reply

	return response.Entries, response.Err
}

// chunkOutcome returns the event that tells a replica how its catch-up request ended.
func chunkOutcome(request bus.CatchUp, kind replica.EventKind, lsn uint64) []*replica.Event {
	fx := &request.Effect

	return []*replica.Event{{Kind: kind, Shard: request.Shard, Node: fx.To, Stream: fx.Stream, Epoch: fx.Epoch,
		LSN: lsn}}
}

// agesFrame returns the frame that tells a backup the expiry times of the request ids in the entries sent next.
func agesFrame(request bus.CatchUp) *wire.Message {
	m := newChunkFrame(wire.Ages, request)
	m.Expiry = request.Ages

	return m
}

// newChunkFrame returns a frame with the shard and the epoch of a request.
func newChunkFrame(kind wire.Kind, request bus.CatchUp) *wire.Message {
	return &wire.Message{Kind: kind, Shard: uint64(request.Shard), Epoch: request.Effect.Epoch}
}

// sendChunk queues the frames of a chunk, followed by a ping that measures how long the chunk delays other traffic. It
// returns the frames' approximate size in bytes. If the peer does not read them in time, send closes the connection.
// After reconnecting, the replicas compare their log positions and continue from there.
func sendChunk(link *bus.Link, stream uint64, frames []*wire.Message) int {
	timeout := time.After(sendTimeout)

	ping := &wire.Message{Kind: wire.Ping, ID: uint64(host.Clock())}
	size := 0
	for _, m := range append(frames, ping) {
		select {
		case link.Out <- []bus.Outbound{{Stream: stream, Message: m}}:
		case <-timeout:
			bus.BreakLink(link, stream)
			return size
		}

		for i := range m.Entries {
			size += shard.ChangeSize((*shard.Entry)(&m.Entries[i]))
		}
		size += bus.RecordsSize(m.Records)
	}

	return size
}
