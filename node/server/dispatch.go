package server

import (
	"math"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/host"
	"tandem/wire/peer"
)

// admitFrame reports whether a frame can be handled. For a request, it first waits until the connection is below its
// limit of requests in flight.
func admitFrame(conn *bus.Conn, m *wire.Message) bool {
	if m.Kind == wire.Get || m.Kind == wire.Write || m.Kind == wire.Count || m.Kind == wire.List ||
		m.Kind == wire.Changes || m.Kind == wire.CountBy || m.Kind == wire.ListBy || m.Kind == wire.Search {
		select { // back-pressure: stop reading while too many requests are in flight
		case conn.Slots <- struct{}{}:
		case <-conn.Done:
			return false
		}
	}

	return true
}

// dispatch converts a frame to an event for a replica. It returns nil for a frame that needs no event, because it is
// handled here or by forwardControl.
func dispatch(wiring *bus.Wiring, from bus.Caller, m *wire.Message) *replica.Event {
	node := &wiring.Node
	replicas := &wiring.Replicas
	clients := &wiring.Clients
	conn := from.Conn

	// One struct holds both the event and its bus.Caller, which saves an allocation.
	both := &struct {
		event replica.Event
		from  bus.Caller
	}{from: from}
	e := &both.event
	e.Shard = int(m.Shard)
	e.Relayed = conn.Peer >= 0
	e.Caller = conn
	e.Epoch = m.Epoch
	e.LSN = m.LSN

	switch m.Kind {
	case wire.LeasePing, wire.Raft: // handled by forwardControl
		return nil
	case wire.Count:
		request := *m
		go countShards(replicas, conn, &request)
		return nil
	case wire.CountBy:
		request := *m
		go countFiltered(node, replicas, clients, conn, &request)
		return nil
	case wire.List, wire.ListBy:
		request := *m
		go serveList(node, replicas, clients, conn, &request)
		return nil
	case wire.Search:
		request := *m
		go serveSearch(node, replicas, clients, conn, &request)
		return nil
	case wire.Changes:
		request := *m
		go serveChanges(wiring, conn, &request)
		return nil
	case wire.Get:
		e.Kind = replica.GetAsked
		e.Caller = &both.from
		e.Change.ID, e.Change.Revision = m.Record.ID, m.Revision
	case wire.Write:
		e.Kind = replica.WriteAsked
		e.Caller = &both.from
		e.Deadline = m.Deadline
		e.Change = peer.ChangeOf(m)
		if conn.Codec.Version() < wire.Attributes {
			e.Change.Fields = m.Fields&(wire.HasName|wire.HasEmail|wire.HasGroup) | shard.OldClient
		}
		if conn.Codec.Version() < shard.PrivateSince { // the leader may know of private attributes before this node
			e.Change.Fields |= shard.NoPrivate
		}
		if conn.Codec.Version() < wire.Unique && m.Op != wire.Delete && len(node.State.Load().Constraints.List) > 0 {
			go writeForOldGateway(wiring, from, e)
			return nil
		}
	case wire.Ask:
		e.Kind = replica.PositionAsked
		e.Stream = m.Stream
	case wire.Append:
		e.Kind = replica.EntriesCame
		e.Applied = m.Applied
		e.Entries = bus.EntriesOf(m)
	case wire.Witness:
		e.Kind = replica.WitnessAsked
		e.LastEpoch = m.LastEpoch
		e.Applied = m.Applied
		e.Partial = m.More
		e.Entries = bus.EntriesOf(m)
	case wire.Fetch:
		e.Kind = replica.FetchAsked
	case wire.Applied:
		e.Kind = replica.LeaderTold
	case wire.SnapBegin:
		e.Kind = replica.SnapshotBegun
		e.Snapshot = &replica.SnapshotPart{Bytes: int64(min(m.Bytes, math.MaxInt64/2))}
	case wire.SnapData:
		e.Kind = replica.SnapshotCame
		e.Snapshot = &replica.SnapshotPart{Records: bus.RecordsOf(m)}
	case wire.SnapEvents:
		e.Kind = replica.SnapshotCame
		e.Snapshot = &replica.SnapshotPart{}
		e.Entries = bus.EntriesOf(m)
	case wire.SnapEnd:
		e.Kind = replica.SnapshotEnded
		e.Entries = bus.EntriesOf(m)
		e.Snapshot = &replica.SnapshotPart{History: bus.HistoryOf(m), Summed: conn.Codec.Version() >= wire.Verifies}
	case wire.SnapSum:
		e.Kind = replica.SnapshotSummed
		e.Digest = shard.Digest{Users: m.Users, Checksum: m.Checksum}
	case wire.Ages:
		e.Kind = replica.AgesCame
		e.Ages = m.Expiry
	case wire.Scrub:
		e.Kind = replica.ScrubCame
		e.Phase = replica.Phase(m.Phase)
		e.Reason = m.Text
		e.Digest = shard.Digest{Users: m.Users, Checksum: m.Checksum}
	}

	return e
}

// forwardControl passes a peer's control frames to the lease session and the view service. A frame is dropped if the
// receiver's queue is full, because the peer repeats it.
func forwardControl(node *bus.Node, peers *bus.Peers, conn *bus.Conn, m *wire.Message) {
	if m.Kind == wire.Raft || m.Kind == wire.LeasePing {
		if process, ok := bus.Poll(conn.Unconfirmed); ok {
			peers.Views.Joins <- process
		}
	}

	switch {
	case m.Kind == wire.Ping && node.Started:
		// Report the peer's store to the view service, because it may be a new store that must join Raft.
		bus.Offer(peers.Views.Joins, bus.PeerProcess{Member: conn.Store})
		peers.CalledAt[conn.Peer].Store(new(host.Clock()))
	case m.Kind == wire.LeasePing:
		ping := lease.Event{
			Kind:        lease.PingReceived,
			Store:       conn.Store,
			Start:       m.Start,
			At:          m.At,
			Lease:       m.Lease,
			Claims:      bus.ClaimsOf(m.Claims),
			LastEntries: bus.LastEntriesOf(m.LastEntries),
			Unhealthy:   m.State&wire.IsUnhealthy != 0,
			Leaving:     m.State&wire.IsLeaving != 0,
			Compares:    m.State&wire.IsComparing != 0,
			Stalled:     m.State&wire.IsStalled != 0,
			Faster:      m.State&wire.IsFaster != 0,
		}
		bus.Offer(peers.Leases.In, bus.LeaseEvent{Peer: conn.Peer, Event: ping, Conn: conn})
	case m.Kind == wire.Raft:
		bus.Offer(peers.Views.In, m.Data)
	}
}
