package replicas

import (
	"math"
	"slices"

	"tandem/node/bus"
	"tandem/node/framing"
	"tandem/node/scrub"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/proc"
)

// framesAtOnce is the size in bytes beyond which frames go into another buffer: a large one would be copied each time
// that it grows.
const framesAtOnce = 64 << 10

// framesRoom is the size in bytes that such a buffer begins with: what most turns send.
const framesRoom = 1 << 10

// pileFor returns the piles with one that takes more for a connection, and its place.
func pileFor(piles []pile, conn *bus.Conn) ([]pile, int) {
	for i := len(piles) - 1; i >= 0; i-- {
		if piles[i].conn == conn && len(piles[i].answers.Frames) <= framesAtOnce {
			return piles, i
		}
	}
	return append(piles, pile{conn, bus.Responses{Frames: make([]byte, 0, framesRoom)}}), len(piles)
}

// fill puts the frame of what an effect of e sends into the outbox. A goroutine that collects the replies of several
// shards gets its reply at once.
func fill(box outbox, r *Replica, fx *replica.Effect, e *replica.Event) outbox {
	m := box.scratch
	*m = wire.Message{Shard: uint64(r.state.Shard), Epoch: fx.Epoch, LSN: fx.LSN, Entries: m.Entries[:0]}
	conn, toLeader := fx.Caller.(*bus.Conn)
	to, toGateway := fx.Caller.(*bus.Caller)
	switch fx.Kind {
	case replica.Answer:
		if !toGateway {
			fx.Caller.(chan shard.Reply) <- fx.Reply // made with a slot for each reply
			return box
		}
		conn, m.ID = to.Conn, to.ID
		m.Kind, m.Result = wire.Outcome, fx.Reply.Result
		m.Touched, m.Record = uint64(fx.Reply.Touched), wire.Record(fx.Reply.Record)
		if e.Now-to.ReceivedAt >= timesFrom {
			m.Times = timesOf(r, fx.Reply.Result, m.Record.LSN, e, to.ReceivedAt)
		}
		if fx.Reply.Refusal != 0 {
			m.Kind, m.Code, m.Text = wire.Error, framing.ErrorCodes[fx.Reply.Refusal], fx.Reply.Reason
		}
	case replica.SendStored:
		m.Kind = wire.Stored
	case replica.SendStoredPiece:
		m.Kind, m.LSN = wire.StoredPiece, 0
	case replica.SendPosition:
		m.Kind, m.LastEpoch = wire.Position, fx.LastEpoch
	case replica.SendStreamError:
		m.Kind, m.Code, m.Text = wire.StreamError, framing.ErrorCodes[fx.Reply.Refusal], fx.Reply.Reason
	case replica.SendAsk:
		m.Kind, m.Stream = wire.Ask, fx.Stream
	case replica.SendApplied:
		m.Kind = wire.Applied
	case replica.SendScrub:
		if !toLeader && r.codec.Version() < wire.Verifies { // the peer was downgraded a moment ago
			return box
		}
		m.Kind, m.Phase, m.Text = wire.Scrub, uint8(fx.Phase), fx.Reply.Reason
		m.Users, m.Checksum = fx.Digest.Users, fx.Digest.Checksum
	}
	if toLeader || toGateway {
		at := 0
		box.piles, at = pileFor(box.piles, conn)
		p := &box.piles[at].answers
		p.Frames = r.codec.As(conn.Codec.Version()).AppendFrame(p.Frames, m)
		if toGateway {
			p.Count++
		}
		return box
	}
	queued := &box.outbound[r.peer]
	if n := len(*queued); n == 0 || (*queued)[n-1].Stream != fx.Stream || len((*queued)[n-1].Frames) > framesAtOnce {
		*queued = append(*queued, bus.Outbound{Stream: fx.Stream, Frames: make([]byte, 0, framesRoom)})
	}
	last := &(*queued)[len(*queued)-1]
	if fx.Kind != replica.SendAppend {
		last.Frames = r.codec.AppendFrame(last.Frames, m)
		return box
	}
	for rest := fx.Entries; len(rest) > 0; {
		rest = framing.NextAppend(m, r.state.Shard, fx.Epoch, fx.Applied, rest)
		last.Frames = r.codec.AppendFrame(last.Frames, m)
	}
	return box
}

// prompt carries out an effect that sends no frame by itself, or says that it is none.
func prompt(node *bus.Node, handles *bus.Replicas, peers *bus.Peers, box outbox, r *Replica, fx *replica.Effect) (outbox, bool) {
	s := r.state.Shard
	switch fx.Kind {
	case replica.SetAlarm:
		r.rings = true
	case replica.ReadUser:
		fx.Asked.Began, fx.Asked.Seen = fx.Asked.Now, fx.LSN
		until := fx.Asked.Now + shard.ReadWithin
		switch fx.Asked.Kind {
		case replica.WriteAsked:
			until = fx.Asked.Deadline
		case replica.ReadDue:
			until = math.MaxInt64
		}
		box.fetches = append(box.fetches, bus.Fetch{Event: fx.Asked, DB: r.db, Deadline: until})
	case replica.TryReading:
		go tryReading(handles, fx.Asked)
	case replica.Feed, replica.FeedSnapshot, replica.FeedNext, replica.FeedOver:
		f := bus.CatchUp{Shard: s, Effect: *fx, Version: r.codec.Version()}
		if fx.Kind == replica.Feed {
			f.Ages = replica.AgesOf(r.state.Log.Window.Chunks, r.state.Log.Applied, proc.Clock())
		}
		select {
		case peers.Links[r.peer].CatchUps <- f:
		default: // the link takes nothing; a later stream gives back what this one has under way
			bus.BreakLink(peers.Links[r.peer], r.state.Stream.Number)
		}
	case replica.ScanShard:
		go scrub.DigestShard(node, handles, s, store.OpenScan(r.db, s), *fx)
	case replica.Relay:
		select {
		case peers.Links[r.peer].Relays <- bus.Relay{Stream: fx.Stream, Request: fx.Asked}:
		default:
			*fx = *crowded(fx.Asked)
			return box, false
		}
	case replica.TakeBackRelayed:
		peers.Links[r.peer].RelayEvents <- bus.RelayEvent{Kind: bus.BecameLeader, Shard: s}
	case replica.BreakStream:
		bus.BreakLink(peers.Links[r.peer], fx.Stream)
	case replica.Notify:
		box.wants[r.peer] = append(box.wants[r.peer], lease.Event{Kind: lease.NoticeGiven, Shard: s,
			Epoch: fx.Epoch, Notice: fx.Notice, Lacked: shard.Position{Epoch: fx.LastEpoch, LSN: fx.LSN}})
	default:
		return box, false
	}
	return box, true
}

// empty sends what the outbox holds. A link whose queue is full has a peer that does not read, and is broken. What a
// busy lease session does not take is kept for the next time.
func empty(storage *bus.Storage, peers *bus.Peers, box outbox) outbox {
	if len(box.parts) > 0 {
		storage.Disk <- slices.Clone(box.parts)
	}
	if len(box.fetches) > 0 {
		storage.Fetches <- box.fetches
	}
	for peer, batch := range box.outbound {
		if len(batch) == 0 {
			continue
		}
		select {
		case peers.Links[peer].Out <- batch:
		default:
			bus.BreakLink(peers.Links[peer], batch[0].Stream)
		}
		box.outbound[peer] = nil
	}
	for peer, wants := range box.wants {
		if len(wants) == 0 {
			continue
		}
		select {
		case peers.Leases[peer].Notices <- wants:
			box.wants[peer] = nil
		default:
		}
	}
	for _, p := range box.piles {
		bus.Deliver(p.conn, p.answers)
	}
	clear(box.piles)
	clear(box.parts)
	box.parts, box.fetches, box.piles = box.parts[:0], nil, box.piles[:0]
	return box
}

// crowded refuses a request that cannot be passed on because too many are.
func crowded(e *replica.Event) *replica.Effect {
	return &replica.Effect{Kind: replica.Answer, Caller: e.Caller, Reply: shard.Reply{Refusal: shard.Busy,
		Reason: "too many requests are being passed on to the leader"}}
}
