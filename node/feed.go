package main

import (
	"math"
	"time"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/proc"
)

const (
	feedBatch = 512                 // entries of a piece of the log
	feedQueue = 4 * shard.MaxShards // what replicas may ask for and say of repairs, by two streams
	feedWait  = 5 * time.Second     // for a receiver that does not read
	feedIdle  = time.Second         // without a feed to do, after which the WAL is closed
)

// feed is what a replica asks for: that its backup be fed what it lacks, or that this is over.
type feed struct {
	shard   int
	fx      replica.Effect
	version uint64   // of the protocol on its stream
	ages    []uint64 // of the request ids, as replica.AgesOf returns them
	most    int      // bytes that its next piece may have, beside one user more (shard.NextPiece)
}

// feeding is the repairs of the backups at a node, and the piece that was sent last.
type feeding struct {
	repairs shard.Repairs
	feeds   []feed      // by shard: what was asked for last
	sent    []snapshot  // by shard: how far it was sent as a whole
	asks    chan logAsk // to the reader; nil while the log is closed
	began   int64       // when the last piece was sent, in ns on the node's clock
	size    int         // bytes of it
	stream  uint64      // that it was sent by
	piece   int         // how many bytes the next one may have
	held    int64       // when the hold on the WAL was renewed
}

// runFeeds is the loop that feeds the backups at a node: one piece at a time, of the log or of a whole shard, and the
// next when that is stored (shard.Repairs). Then it rests for as long as that took, and as the setting wants, so that
// it gives way to requests (rule R17).
func runFeeds(node *node, handles *handles, storage *storage, peers *peers, peer int) {
	link, rest, rested := peers.Links[peer], time.NewTimer(feedIdle), true
	k := feeding{sent: make([]snapshot, node.Layout.Shards), feeds: make([]feed, node.Layout.Shards)}
	for {
		var next shard.Repair
		due := false
		if len(link.Feeds) == 0 { // what is asked for at the same time is announced first
			k.repairs, next, due = shard.NextRepair(k.repairs, rested)
		}
		if due {
			k = sizePiece(k, link, next.Stream)
			f, began, size := k.feeds[next.Shard], proc.Clock(), 0
			f.most = k.piece
			if next.Whole {
				at := k.sent[next.Shard]
				if at.scan == nil {
					if at = openSnapshot(handles, f); at.scan == nil {
						continue // the replica is about to say that this repair is over
					}
					at.cursor, at.err = store.NewCursor(*at.scan)
				}
				if at.err == nil && !at.cursor.Done {
					at.records, at.cursor, at.err = store.ReadUsers(*at.scan, at.cursor, snapRecords, f.most)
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
		case f := <-link.Feeds:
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
func holdLog(storage *storage, k feeding, peer int, now int64) {
	hold := shard.LogHold{After: math.MaxUint64, Since: math.MaxInt64, Until: now + shard.HoldFor}

	for s, f := range k.feeds {
		switch {
		case k.sent[s].scan != nil: // RocksDB was a little behind the WAL when the scan was opened
			hold.Since = min(hold.Since, k.sent[s].opened-shard.KeepLogFor)
		case f.fx.Kind == replica.Feed:
			reply := make(chan uint64, 1)
			storage.Lookups <- indexAsk{s, f.fx.LSN, reply}
			hold.After = min(hold.After, <-reply)
		}
	}

	select {
	case storage.Holds <- peerHold{peer, hold}:
	default: // it is renewed in a second
	}
}

// sizePiece sets how large the next piece may be, by how long the last one has held up what follows it.
func sizePiece(k feeding, link *linkHandle, stream uint64) feeding {
	if k.stream != stream {
		k.stream, k.piece, k.size = stream, shard.PieceLeast, 0
	}
	select {
	case queued := <-link.Queued:
		k.piece = shard.NextPiece(k.piece, k.size, queued)
	default:
	}
	return k
}

// takeFeed notes what a replica asks for, or says of its repair.
func takeFeed(node *node, storage *storage, k feeding, f feed) feeding {
	if f.fx.Kind != replica.FeedNext { // what was requested before is over
		if scan := k.sent[f.shard].scan; scan != nil {
			store.CloseScan(*scan)
		}
		k.feeds[f.shard], k.sent[f.shard] = feed{}, snapshot{}
	}
	switch f.fx.Kind {
	case replica.FeedOver:
		k.repairs = shard.EndRepair(k.repairs, f.shard)
		return k
	case replica.Feed:
		if k.asks == nil {
			k.asks = make(chan logAsk, feedQueue)
			go runReader(node, storage, k.asks)
		}
		k.asks <- logAsk{shard: f.shard, first: f.fx.LSN}
		fallthrough
	case replica.FeedSnapshot:
		k.feeds[f.shard] = f
	}
	whole := f.fx.Kind != replica.Feed
	if whole && k.feeds[f.shard].fx.Kind != replica.FeedSnapshot { // all of it was sent
		return k
	}
	k.repairs = shard.AddRepair(k.repairs, shard.Repair{Shard: f.shard, Stream: f.fx.Stream, Whole: whole,
		AtOnce: f.fx.AtOnce, Urgent: f.fx.Urgent})
	return k
}

// feedLog sends a backup the next of what it lacks of the log, from fx.LSN up to at most fx.Applied, and reports how
// far it came. It returns how many bytes that were.
func feedLog(node *node, handles *handles, link *linkHandle, asks chan<- logAsk, f feed) (size int) {
	report, found := &replica.Event{Kind: replica.FeedFailed, Shard: f.shard, Stream: f.fx.Stream, Epoch: f.fx.Epoch},
		make(chan logAnswer, 1)
	if f.fx.AtOnce {
		f.most = 0 // no limit
	}
	asks <- logAsk{f.shard, f.fx.History, f.fx.LSN, f.fx.Applied, feedBatch, f.most, found}
	answer := <-found
	if answer.err != nil {
		node.Log.Info("the backup lacks writes that the log no longer has; it is sent the whole shard", "shard",
			f.shard, "reason", answer.err)
	} else {
		frames := []*wire.Message{}
		if f.version >= wire.Verifies {
			frames = append(frames, agesFrame(f))
		}
		for rest := answer.entries; len(rest) > 0; {
			m := &wire.Message{}
			rest = nextAppend(m, f.shard, f.fx.Epoch, 0, rest)
			frames = append(frames, m)
		}
		size = post(link, f.fx.Stream, frames)
		report.Kind, report.LSN = replica.FeedDone, f.fx.LSN+uint64(len(answer.entries))-1
	}
	handles.ByShard[f.shard].In <- []*replica.Event{report}
	return size
}

// agesFrame tells a backup when the request ids of the entries that follow expire.
func agesFrame(f feed) *wire.Message {
	return &wire.Message{Kind: wire.Ages, Shard: uint64(f.shard), Epoch: f.fx.Epoch, Expiry: f.ages}
}

// post sends frames of a repair, and behind them a ping that tells for how long they hold up what follows. It returns
// about how many bytes they have. A stream whose receiver does not read is ended: the next one begins with a
// comparison.
func post(link *linkHandle, stream uint64, frames []*wire.Message) (size int) {
	late := time.NewTimer(feedWait)
	defer late.Stop()
	for _, m := range append(frames, &wire.Message{Kind: wire.Ping, ID: uint64(proc.Clock())}) {
		select {
		case link.Out <- []outbound{{Stream: stream, Message: m}}:
		case <-late.C:
			breakLink(link, stream)
			return size
		}
		for i := range m.Entries {
			size += entrySize + len(m.Entries[i].ID) + len(m.Entries[i].Name) + len(m.Entries[i].Email)
		}
		for i := range m.Records {
			size += entrySize + len(m.Records[i].ID) + len(m.Records[i].Name) + len(m.Records[i].Email)
		}
	}
	return size
}

// paceOf returns how long so many bytes of a repair take at least.
func paceOf(c config, size int) time.Duration {
	return time.Duration(size) * time.Second / time.Duration(c.RepairMB<<20)
}
