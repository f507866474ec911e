package leadership

import (
	"math"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/framing"
	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/proc"
)

// RunLease owns the lease session with one neighbour: the promises that the two nodes exchange, and the views that this
// node proposes. Replicas learn of views and leases only through this loop, so a replica never acts on a view before
// this node's outstanding promises are taken into account (rules R3, R5).
func RunLease(node *bus.Node, loops *bus.Replicas, storage *bus.Storage, peers *bus.Peers, peer int,
	session lease.Session) {
	loop := peers.Leases[peer]
	loop.Contact.Store(&bus.PeerContact{RespondedAt: session.LastHeard})

	var (
		effects      []lease.Effect
		nextTick     int64 // when the timer will fire, in ns on the node's clock
		backlogSince int64 // time at which lease events began to queue at a replica loop; 0 if none are queued
	)
	timer := time.NewTimer(0)

	for {
		events := []lease.Event{{Kind: lease.Ticked}}
		var conn *bus.Conn // if the event is a ping, the connection on which it arrived

		select {
		case <-timer.C:
			nextTick = math.MaxInt64
		case received := <-loop.In:
			events[0] = received.Event
			conn = received.Conn
		case events = <-loop.Notices:
		case state := <-loop.Disk:
			events[0] = lease.Event{Kind: lease.DiskChanged, Disk: state}
		case state := <-loop.Reads:
			events[0] = lease.Event{Kind: lease.ReadsChanged, Disk: state}
		case reply := <-loop.PeerLeaving:
			reply <- session.PeerLeaves
			continue
		case command := <-loop.Commands:
			events[0].Kind = command
		case state := <-loop.States:
			events[0] = lease.Event{Kind: lease.ViewsLearnt, Views: state.Views, Store: state.Members[peer]}
		case <-loop.Elected:
			events[0].Kind = lease.RaftElected
		case <-loop.Probed:
			events[0].Kind = lease.Probed
		}

		for i := range events {
			e := &events[i]
			e.Now = proc.Clock()
			backlogSince = shard.Since(backlogSince, slices.ContainsFunc(loops.Loops, hasLeaseBacklog), e.Now)
			e.Held = backlogSince
			e.Elsewhere = lastResponseElsewhere(peers, loop)

			session, effects = lease.Step(session, e, effects[:0])

			loop.Contact.Store(&bus.PeerContact{
				RespondedAt: lease.AnsweredAt(&session),
				Slack:       time.Duration(session.Slack),
			})

			notifyReplicas(loops, applyLeaseEffects(node, storage, peers, peer, conn, effects))
			clear(effects)

			if delay := lease.TickAfter(&session, e.Now); e.Now+delay < nextTick {
				nextTick = e.Now + delay
				timer.Reset(time.Duration(delay))
			}
		}
	}
}

// hasLeaseBacklog reports whether a replica loop has unread events from a lease loop.
func hasLeaseBacklog(loop *bus.ReplicaLoop) bool { return len(loop.Leases) > 0 }

// lastResponseElsewhere returns the latest time at which a neighbour responded to any lease loop except own.
func lastResponseElsewhere(peers *bus.Peers, own *bus.LeaseLoop) int64 {
	var latest int64
	for _, other := range peers.Leases {
		if other != nil && other != own {
			latest = max(latest, other.Contact.Load().RespondedAt)
		}
	}

	return latest
}

// applyLeaseEffects carries out a session's effects. Effects that are addressed to the replicas are returned as events
// instead. If a ping caused the effects, conn is the connection on which it arrived. Pings and proposals are dropped if
// their queue is full, because the session repeats them.
func applyLeaseEffects(node *bus.Node, storage *bus.Storage, peers *bus.Peers, peer int, conn *bus.Conn,
	effects []lease.Effect) []*replica.Event {
	var events []*replica.Event

	for i := range effects {
		switch fx := &effects[i]; fx.Kind {
		case lease.SendPing:
			select {
			case peers.Links[peer].Urgent <- pingFrame(fx):
			default:
			}

		case lease.SendPong:
			bus.Deliver(conn, bus.Responses{Message: pongFrame(fx)})

		case lease.Propose:
			node.Log.Debug("proposed", "peer", node.Members[peer].Name, "changes", fx.Proposals)
			select {
			case peers.Views.Proposals <- fx.Proposals:
			default:
			}

		case lease.Probe:
			storage.Probes <- peers.Leases[peer].Probed

		case lease.Outrun:
			select {
			case storage.PeerFaster <- struct{}{}:
			default:
			}

		case lease.DropsPeer:
			node.Log.Info("proposing to lead a shard without its other replica",
				"peer", node.Members[peer].Name, "shard", fx.Shard, "cause", string(fx.Cause))

		case lease.TooLong:
			node.Log.Warn("granting no leases to a peer: its --lease is too long for this node's --grace",
				"peer", node.Members[peer].Name, "lease", time.Duration(fx.Lease), "grace", node.Config.Grace)

		case lease.LogBehind:
			node.Log.Error("this backup will not take over: it is missing writes that its leader has, because its "+
				"data was dropped as corrupt or comes from an old copy of the data directory",
				"shard", fx.Shard, "leader", node.Members[peer].Name,
				"epoch", fx.LastEntry.At.Epoch, "lsn", fx.LastEntry.At.LSN)

		case lease.TellView:
			node.Log.Info("view", "shard", fx.Shard, "epoch", fx.View.Epoch,
				"leader", node.Members[fx.View.Leader].Name, "in sync", fx.View.InSync)

			e := replicaEvent(replica.ViewLearnt, fx)
			e.View = fx.View
			e.FreeFrom = fx.FreeFrom
			e.Restarted = fx.Restarted
			events = append(events, e)

		case lease.TellLease:
			events = append(events, replicaEvent(replica.LeaseCame, fx))

		case lease.TellDrain:
			kind := replica.DrainAsked
			if fx.Until == 0 {
				kind = replica.DrainOff
			}
			events = append(events, replicaEvent(kind, fx))
		}
	}

	return events
}

func replicaEvent(kind replica.EventKind, fx *lease.Effect) *replica.Event {
	return &replica.Event{Kind: kind, Shard: fx.Shard, Epoch: fx.Epoch, Until: fx.Until}
}

func pingFrame(fx *lease.Effect) *wire.Message {
	return &wire.Message{
		Kind:        wire.LeasePing,
		Start:       fx.Start,
		At:          fx.At,
		Lease:       fx.Lease,
		State:       framing.LeaseState(fx),
		Claims:      framing.WireClaims(fx.Claims),
		LastEntries: framing.WireLastEntries(fx.LastEntries),
	}
}

func pongFrame(fx *lease.Effect) *wire.Message {
	return &wire.Message{
		Kind:   wire.LeasePong,
		At:     fx.At,
		State:  framing.LeaseState(fx),
		Claims: framing.WireClaims(fx.Claims),
	}
}

// notifyReplicas sends each replica loop its events. Blocking is safe, because replica loops never wait for a lease
// loop.
func notifyReplicas(loops *bus.Replicas, events []*replica.Event) {
	for _, loop := range loops.Loops {
		if own := bus.EventsFor(loops, loop, events); len(own) > 0 {
			loop.Leases <- own
		}
	}
}
