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

// RunLease is the loop that owns the lease session with a neighbour: what the two promise each other, and what this
// node proposes. The replicas learn views and leases from it alone, so that what it has promised is known before they
// act (rules R3, R5).
func RunLease(node *bus.Node, handles *bus.Replicas, storage *bus.Storage, peers *bus.Peers, peer int, p lease.Session) {
	handle := peers.Leases[peer]
	handle.Contact <- bus.PeerContact{RespondedAt: p.LastHeard}
	tick := time.NewTimer(0)
	var out []lease.Effect
	held := int64(0)         // ns since when a loop of replicas has not taken what it was told
	for due := int64(0); ; { // when the next tick is
		list := []lease.Event{{Kind: lease.Ticked}}
		var conn *bus.Conn
		select {
		case <-tick.C:
			due = math.MaxInt64
		case note := <-handle.In:
			list[0], conn = note.Event, note.Conn
		case list = <-handle.Notices:
		case disk := <-handle.Disk:
			list[0] = lease.Event{Kind: lease.DiskChanged, Disk: disk}
		case reads := <-handle.Reads:
			list[0] = lease.Event{Kind: lease.ReadsChanged, Disk: reads}
		case reply := <-handle.PeerLeaving:
			reply <- p.PeerLeaves
			continue
		case kind := <-handle.Commands:
			list[0].Kind = kind
		case state := <-handle.States:
			list[0] = lease.Event{Kind: lease.ViewsLearnt, Views: state.Views, Store: state.Members[peer]}
		case <-handle.Elected:
			list[0].Kind = lease.RaftElected
		case <-handle.Probed:
			list[0].Kind = lease.Probed
		}
		for i := range list {
			list[i].Now = proc.Clock()
			held = shard.Since(held, slices.ContainsFunc(handles.Loops, isHeld), list[i].Now)
			list[i].Held, list[i].Elsewhere = held, heardElsewhere(peers, handle)
			p, out = lease.Step(p, &list[i], out[:0])
			<-handle.Contact
			handle.Contact <- bus.PeerContact{RespondedAt: lease.AnsweredAt(&p), Slack: time.Duration(p.Slack)}
			fulfil(node, handles, storage, peers, neighbour{peer, conn}, out)
			clear(out)
			if after := lease.TickAfter(&p, list[i].Now); list[i].Now+after < due {
				due = list[i].Now + after
				tick.Reset(time.Duration(after))
			}
		}
	}
}

// heardElsewhere returns the newest AnsweredAt of the sessions but for the one with this handle.
func heardElsewhere(peers *bus.Peers, handle *bus.LeaseLoop) (newest int64) {
	for _, other := range peers.Leases {
		if other != nil && other != handle {
			heard := <-other.Contact
			other.Contact <- heard
			newest = max(newest, heard.RespondedAt)
		}
	}
	return newest
}

// isHeld tells whether a loop of replicas has not taken all that it was told.
func isHeld(handle *bus.ReplicaLoop) bool { return len(handle.Leases) > 0 }

// neighbour is the node that a lease session is with.
type neighbour struct {
	peer int
	conn *bus.Conn // by which its ping came; nil for every other event
}

// fulfil does what a lease session wants. It waits only for loops of replicas, which never wait for it; pings and
// proposals that do not fit are dropped, and come again.
func fulfil(node *bus.Node, handles *bus.Replicas, storage *bus.Storage, peers *bus.Peers, with neighbour, effects []lease.Effect) {
	peer := with.peer
	var events []*replica.Event
	for i := range effects {
		fx := &effects[i]
		e := &replica.Event{Shard: fx.Shard, Epoch: fx.Epoch, Until: fx.Until}
		switch fx.Kind {
		case lease.SendPing:
			select {
			case peers.Links[peer].Urgent <- &wire.Message{Kind: wire.LeasePing, Start: fx.Start, At: fx.At,
				Lease: fx.Lease, State: framing.LeaseState(fx), Claims: framing.WireClaims(fx.Claims), LastEntries: framing.WireLastEntries(fx.LastEntries)}:
			default:
			}
			continue
		case lease.SendPong:
			bus.Deliver(with.conn, bus.Responses{Message: &wire.Message{Kind: wire.LeasePong, At: fx.At, State: framing.LeaseState(fx),
				Claims: framing.WireClaims(fx.Claims)}})
			continue
		case lease.Propose:
			node.Log.Debug("proposed", "peer", node.Members[peer].Name, "changes", fx.Proposals)
			select {
			case peers.Views.Proposals <- fx.Proposals:
			default:
			}
			continue
		case lease.Probe:
			storage.Probes <- peers.Leases[peer].Probed
			continue
		case lease.Outrun:
			select {
			case storage.PeerFaster <- struct{}{}:
			default:
			}
			continue
		case lease.DropsPeer:
			node.Log.Info("proposing to continue without a peer", "peer", node.Members[peer].Name, "shard", fx.Shard,
				"cause", string(fx.Cause))
			continue
		case lease.TooLong:
			node.Log.Warn("a node takes promises for longer than this one keeps them (--lease there, --grace here), "+
				"so it is promised nothing",
				"peer", node.Members[peer].Name, "lease", time.Duration(fx.Lease), "grace", node.Config.Grace)
			continue
		case lease.LogBehind:
			node.Log.Error("this backup lacks writes that its leader has, so it does not take over: its data was "+
				"damaged and dropped, or is of an older copy of its folder", "shard", fx.Shard, "leader", node.Members[peer].Name,
				"epoch", fx.LastEntry.At.Epoch, "lsn", fx.LastEntry.At.LSN)
			continue
		case lease.TellView:
			e.Kind, e.View = replica.ViewLearnt, fx.View
			e.FreeFrom, e.Restarted = fx.FreeFrom, fx.Restarted
			node.Log.Info("view", "shard", fx.Shard, "epoch", fx.View.Epoch, "leader",
				node.Members[fx.View.Leader].Name, "in sync", fx.View.InSync)
		case lease.TellLease:
			e.Kind = replica.LeaseCame
		case lease.TellDrain:
			e.Kind = replica.DrainAsked
			if fx.Until == 0 {
				e.Kind = replica.DrainOff
			}
		}
		events = append(events, e)
	}
	for _, handle := range handles.Loops {
		if mine := bus.EventsFor(handles, handle, events); len(mine) > 0 {
			handle.Leases <- mine
		}
	}
}
