package catchup

import (
	"math"
	"time"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/framing"
	"tandem/node/store"
	"tandem/node/walreader"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/proc"
)

const (
	feedBatch = 512             // entries of a piece of the log
	feedWait  = 5 * time.Second // for a receiver that does not read
	feedIdle  = time.Second     // without a feed to do, after which the WAL is closed
)

// feeding is the repairs of the backups at a node, and the piece that was sent last.
type feeding struct {
	repairs shard.Repairs
	feeds   []bus.CatchUp          // by shard: what was asked for last
	sent    []snapshot             // by shard: how far it was sent as a whole
	asks    chan walreader.Request // to the reader; nil while the log is closed
	began   int64                  // when the last piece was sent, in ns on the node's clock
	size    int                    // bytes of it
	stream  uint64                 // that it was sent by
	piece   int                    // how many bytes the next one may have
	held    int64                  // when the hold on the WAL was renewed
}

// Run is the loop that feeds the backups at a node: one piece at a time, of the log or of a whole shard, and the
// next when that is stored (shard.Repairs). Then it rests for as long as that took, and as the setting wants, so that
// it gives way to requests (rule R17).
func Run(node *bus.Node, handles *bus.Replicas, storage *bus.Storage, peers *bus.Peers, peer int) {
	link, rest, rested := peers.Links[peer], time.NewTimer(feedIdle), true
	k := feeding{sent: make([]snapshot, node.Layout.Shards), feeds: make([]bus.CatchUp, node.Layout.Shards)}
	for {
		var next shard.Repair
		due := false
		if len(link.CatchUps) == 0 { // what is asked for at the same time is announced first
			k.repairs, next, due = shard.NextRepair(k.repairs, rested)
		}
		if due {
			k = sizePiece(k, link, next.Stream)
			f, began, size := k.feeds[next.Shard], proc.Clock(), 0
			f.MaxBytes = k.piece
			if next.Whole {
				at := k.sent[next.Shard]
				if at.scan == nil {
					if at = openSnapshot(handles, f); at.scan == nil {
						continue // the replica is about to say that this repair is over
					}
					at.cursor, at.err = store.NewCursor(*at.scan)
				}
				if at.err == nil && !at.cursor.Done {
					at.records, at.cursor, at.err = store.ReadUsers(*at.scan, at.cursor, snapRecords, f.MaxBytes)
				}
				k.sent[next.Shard], size = feedSnapshot(node, handles, link, f, at)
			} else {
				size = feedLog(node, handles, link, k.asks, f)
			}
			if began-k.held > int64(time.Second) {
				k.held = began
				holdLog(storage, k, peer, began)
			}
			if !next.AtOnce {
				k.began, k.size = began, size
			}
			continue
		}
		select {
		case f := <-link.CatchUps:
			busy := k.repairs.Under.Stream > 0
			k = takeFeed(node, storage, k, f)
			if busy && k.repairs.Under.Stream == 0 {
				took := time.Duration(proc.Clock() - k.began)
				rest.Reset(max(took, paceOf(node.Config, k.size)-took))
				rested = false
			}
		case <-rest.C:
			if rested && k.asks != nil && len(k.repairs.Waiting) == 0 {
				close(k.asks)
				k.asks = nil
			}
			rested = true
			rest.Reset(feedIdle)
		}
	}
}

// holdLog tells the pruning loop which part of the WAL these repairs need.
func holdLog(storage *bus.Storage, k feeding, peer int, now int64) {
	hold := shard.LogHold{After: math.MaxUint64, Since: math.MaxInt64, Until: now + shard.HoldFor}

	for s, f := range k.feeds {
		switch {
		case k.sent[s].scan != nil: // RocksDB was a little behind the WAL when the scan was opened
			hold.Since = min(hold.Since, k.sent[s].opened-shard.KeepLogFor)
		case f.Effect.Kind == replica.Feed:
			reply := make(chan uint64, 1)
			storage.IndexLookups <- bus.IndexLookup{Shard: s, LSN: f.Effect.LSN, Reply: reply}
			hold.After = min(hold.After, <-reply)
		}
	}

	select {
	case storage.WALHolds <- bus.WALHold{Peer: peer, Hold: hold}:
	default: // it is renewed in a second
	}
}

// sizePiece sets how large the next piece may be, by how long the last one has held up what follows it.
func sizePiece(k feeding, link *bus.Link, stream uint64) feeding {
	if k.stream != stream {
		k.stream, k.piece, k.size = stream, shard.PieceLeast, 0
	}
	select {
	case queued := <-link.QueueDelay:
		k.piece = shard.NextPiece(k.piece, k.size, queued)
	default:
	}
	return k
}

// takeFeed notes what a replica asks for, or says of its repair.
func takeFeed(node *bus.Node, storage *bus.Storage, k feeding, f bus.CatchUp) feeding {
	if f.Effect.Kind != replica.FeedNext { // what was requested before is over
		if scan := k.sent[f.Shard].scan; scan != nil {
			store.CloseScan(*scan)
		}
		k.feeds[f.Shard], k.sent[f.Shard] = bus.CatchUp{}, snapshot{}
	}
	switch f.Effect.Kind {
	case replica.FeedOver:
		k.repairs = shard.EndRepair(k.repairs, f.Shard)
		return k
	case replica.Feed:
		if k.asks == nil {
			k.asks = make(chan walreader.Request, bus.CatchUpQueueSize)
			go walreader.Run(node, storage, k.asks)
		}
		k.asks <- walreader.Request{Shard: f.Shard, First: f.Effect.LSN}
		fallthrough
	case replica.FeedSnapshot:
		k.feeds[f.Shard] = f
	}
	whole := f.Effect.Kind != replica.Feed
	if whole && k.feeds[f.Shard].Effect.Kind != replica.FeedSnapshot { // all of it was sent
		return k
	}
	k.repairs = shard.AddRepair(k.repairs, shard.Repair{Shard: f.Shard, Stream: f.Effect.Stream, Whole: whole,
		AtOnce: f.Effect.AtOnce, Urgent: f.Effect.Urgent})
	return k
}

// feedLog sends a backup the next of what it lacks of the log, from fx.LSN up to at most fx.Applied, and reports how
// far it came. It returns how many bytes that were.
func feedLog(node *bus.Node, handles *bus.Replicas, link *bus.Link, asks chan<- walreader.Request, f bus.CatchUp) (size int) {
	report, found := &replica.Event{Kind: replica.FeedFailed, Shard: f.Shard, Stream: f.Effect.Stream, Epoch: f.Effect.Epoch},
		make(chan walreader.Response, 1)
	if f.Effect.AtOnce {
		f.MaxBytes = 0 // no limit
	}
	asks <- walreader.Request{Shard: f.Shard, History: f.Effect.History, First: f.Effect.LSN, Last: f.Effect.Applied, MaxEntries: feedBatch, MaxBytes: f.MaxBytes, Reply: found}
	answer := <-found
	if answer.Err != nil {
		node.Log.Info("the backup lacks writes that the log no longer has; it is sent the whole shard", "shard",
			f.Shard, "reason", answer.Err)
	} else {
		frames := []*wire.Message{}
		if f.Version >= wire.Verifies {
			frames = append(frames, agesFrame(f))
		}
		for rest := answer.Entries; len(rest) > 0; {
			m := &wire.Message{}
			rest = framing.NextAppend(m, f.Shard, f.Effect.Epoch, 0, rest)
			frames = append(frames, m)
		}
		size = post(link, f.Effect.Stream, frames)
		report.Kind, report.LSN = replica.FeedDone, f.Effect.LSN+uint64(len(answer.Entries))-1
	}
	handles.ByShard[f.Shard].In <- []*replica.Event{report}
	return size
}

// agesFrame tells a backup when the request ids of the entries that follow expire.
func agesFrame(f bus.CatchUp) *wire.Message {
	return &wire.Message{Kind: wire.Ages, Shard: uint64(f.Shard), Epoch: f.Effect.Epoch, Expiry: f.Ages}
}

// post sends frames of a repair, and behind them a ping that tells for how long they hold up what follows. It returns
// about how many bytes they have. A stream whose receiver does not read is ended: the next one begins with a
// comparison.
func post(link *bus.Link, stream uint64, frames []*wire.Message) (size int) {
	late := time.NewTimer(feedWait)
	defer late.Stop()
	for _, m := range append(frames, &wire.Message{Kind: wire.Ping, ID: uint64(proc.Clock())}) {
		select {
		case link.Out <- []bus.Outbound{{Stream: stream, Message: m}}:
		case <-late.C:
			bus.BreakLink(link, stream)
			return size
		}
		for i := range m.Entries {
			size += framing.EntryOverhead + len(m.Entries[i].ID) + len(m.Entries[i].Name) + len(m.Entries[i].Email)
		}
		for i := range m.Records {
			size += framing.EntryOverhead + len(m.Records[i].ID) + len(m.Records[i].Name) + len(m.Records[i].Email)
		}
	}
	return size
}

// paceOf returns how long so many bytes of a repair take at least.
func paceOf(c config.Config, size int) time.Duration {
	return time.Duration(size) * time.Second / time.Duration(c.RepairMB<<20)
}
