package replicas

import (
	"math"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/walk"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/host"
	"tandem/wire/peer"
)

// dispatch carries out an effect that is addressed to another loop of this node. It returns false if fx is a message
// for the network, which the caller must pass to queueFrames. If a request cannot be relayed, dispatch replaces fx with
// a rejection and returns false.
func dispatch(node *bus.Node, loops *bus.Replicas, storage *bus.Storage, peers *bus.Peers, box *outbox, r *Replica,
	fx *replica.Effect) bool {
	s := r.state.Shard

	// A replica sends only on connections that it was told are up, so link is not nil for any effect that uses one.
	link := peers.Links[fx.To].Load()

	switch fx.Kind {
	case replica.SetAlarm:
		r.wantsTick = true

	case replica.ReadUser:
		request := fx.Asked
		request.Began = request.Now
		request.Seen = fx.LSN
		box.fetches = append(box.fetches, bus.Fetch{Event: request, DB: r.db, Deadline: fetchDeadline(request)})

	case replica.TryReading:
		go retryRead(loops, fx.Asked)

	case replica.SendRepair, replica.SendSnapshot, replica.SendNextChunk, replica.HoldWAL, replica.ReleaseTurn:
		catchUp := bus.CatchUp{Shard: s, Effect: *fx, Version: uint64(r.versions[fx.To])}
		if fx.Kind == replica.SendRepair {
			catchUp.Ages = replica.AgesOf(r.state.Log.Window.Chunks, r.state.Log.Applied, host.Clock())
		}

		if !bus.Offer(link.CatchUps, catchUp) { // reconnect, which cancels the peer's catch-ups
			bus.BreakLink(link, r.state.Links[fx.To].Stream)
		}

	case replica.ScanShard:
		go walk.DigestShard(node, loops, s, store.OpenScan(r.db, s), r.indexes, *fx)

	case replica.ReadBack:
		flushed := make(chan struct{}, 1)
		box.parts = append(box.parts,
			store.Part{Shard: s, Change: store.FlushCopy, Staged: fx.Staged, AtOnce: true, Done: flushed})
		go readBack(node, loops, r.db, s, *fx, flushed)

	case replica.SendSuffix:
		go SendSuffix(node, loops, storage, s, *fx)

	case replica.ShareSuffix:
		go ShareSuffix(node, loops, storage, s, *fx)

	case replica.Relay:
		if !bus.Offer(link.Relays, bus.Relay{Stream: fx.Stream, Request: fx.Asked}) {
			busy := shard.Reply{Refusal: shard.Busy, Reason: "too many requests are being relayed to the leader by this backup"}
			*fx = replica.Effect{Kind: replica.Answer, Caller: fx.Asked.Caller, Reply: busy}
			return false
		}

	case replica.TakeBackRelayed:
		if link != nil {
			link.RelayEvents <- bus.RelayEvent{Kind: bus.BecameLeader, Shard: s}
		}

	case replica.MarkCorrupt:
		node.Log.Error("the data of a shard is damaged", "shard", s, "error", r.state.Damage.Reason)
		saveCorruptionMark(node, storage, r, r.state.Damage.Reason)

	case replica.BreakStream:
		bus.BreakLink(link, fx.Stream)

	case replica.Notify:
		box.notices = append(box.notices, lease.Event{
			Kind:   lease.NoticeGiven,
			Shard:  s,
			Epoch:  fx.Epoch,
			Notice: fx.Notice,
			Lacked: shard.Position{Epoch: fx.LastEpoch, LSN: fx.LSN},
			At:     fx.At,
		})

	default:
		return false
	}

	return true
}

// fetchDeadline returns the time by which the disk read for a request must have started.
func fetchDeadline(request *replica.Event) int64 {
	switch request.Kind {
	case replica.WriteAsked:
		return request.Deadline
	case replica.ReadDue: // a background retry of a failed read; no client waits for it
		return math.MaxInt64
	default:
		return request.Now + shard.ReadWithin
	}
}

// queueFrames encodes the message of effect fx, which event e caused, into the outbox. The type of fx.Caller decides
// where it goes: a *bus.Caller is a client, a *bus.Conn is the connection from the leader, and nil is this node's data
// connection to the peer. If fx.Caller is a channel, the reply is sent on it immediately instead.
func queueFrames(box *outbox, r *Replica, fx *replica.Effect, e *replica.Event) {
	m := box.scratch
	*m = wire.Message{Shard: uint64(r.state.Shard), Epoch: fx.Epoch, LSN: fx.LSN, Entries: m.Entries[:0]}
	conn, toLeader := fx.Caller.(*bus.Conn)
	client, toClient := fx.Caller.(*bus.Caller)

	switch fx.Kind {
	case replica.Answer:
		if !toClient {
			fx.Caller.(chan shard.Reply) <- fx.Reply // never blocks: the channel has a slot for each reply
			return
		}

		conn = client.Conn
		m.Kind = wire.Outcome
		m.ID = client.ID
		peer.SetOutcome(m, &fx.Reply)
		if e.Now-client.ReceivedAt >= minTimedResponse {
			m.Times = responseTimes(r, fx.Reply.Result, m.Record.LSN, e, client.ReceivedAt)
			box.waited = box.waited || e.Now-client.ReceivedAt >= admit.Waited
		}
		if fx.Reply.Refusal != 0 {
			m.Kind = wire.Error
			m.Code = bus.ErrorCodes[fx.Reply.Refusal]
			m.Text = fx.Reply.Reason
		}

	case replica.SendStored, replica.SendServing: // only a former replica gets the latter
		m.Kind = wire.Stored
		if fx.OfCopy {
			m.Kind = wire.Copied
		}

	case replica.SendStoredPiece:
		m.Kind = wire.StoredPiece
		m.LSN = 0

	case replica.SendPosition:
		m.Kind = wire.Position
		if fx.OfCopy {
			m.Kind = wire.CopyEnd
		}
		m.LastEpoch = fx.LastEpoch

	case replica.SendStreamError:
		m.Kind = wire.StreamError
		m.Code = bus.ErrorCodes[fx.Reply.Refusal]
		m.Text = fx.Reply.Reason

	case replica.SendAsk:
		m.Kind = wire.Ask
		m.Stream = fx.Stream

	case replica.SendApplied:
		m.Kind = wire.Applied

	case replica.SendFetch, replica.SendServingQuery: // only a leader gets the latter
		m.Kind = wire.Fetch

	case replica.SendScrub:
		m.Kind = wire.Scrub
		m.Phase = uint8(fx.Phase)
		m.Text = fx.Reply.Reason
		m.Users = fx.Digest.Users
		m.Checksum = fx.Digest.Checksum
	}

	if toLeader || toClient {
		buffer := connBuffer(box, conn)
		buffer.Frames = r.codec.As(conn.Codec.Version()).AppendFrame(buffer.Frames, bus.ForVersion(m, conn.Codec.Version()))
		if toClient {
			buffer.Count++
		}
		return
	}

	codec := r.codec.As(uint64(r.versions[fx.To]))
	if fx.Kind == replica.SendScrub && codec.Version() < wire.Verifies {
		// The peer has just been downgraded to a release that cannot compare replicas.
		return
	}

	buffer := streamBuffer(box, fx.To, fx.Stream)
	switch fx.Kind {
	case replica.SendAppend:
		for rest := fx.Entries; len(rest) > 0; {
			rest = bus.NextAppend(m, r.state.Shard, fx.Epoch, fx.Applied, rest)
			buffer.Frames = codec.AppendFrame(buffer.Frames, m)
		}

	case replica.SendToWitness:
		for sent, more := 0, true; more; sent, more = sent+len(m.Entries), m.More {
			bus.FillWitness(m, r.state.Shard, fx, sent)
			buffer.Frames = codec.AppendFrame(buffer.Frames, m)
		}

	default:
		buffer.Frames = codec.AppendFrame(buffer.Frames, m)
	}
}
