package leadership

import (
	"fmt"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire/proc"
)

// RunViewService is the loop that owns what this node knows of the agreement on the views. It hands what is to be
// stored to the disk's loop, whose queue has room for it, and never waits for anybody else. While the disk is unhealthy
// the node stays out of Raft (rule R12).
func RunViewService(node *bus.Node, storage *bus.Storage, d *bus.ViewService) {
	c := d.Initial
	var out []views.Effect
	var unhealthy string // why the node stays out of Raft
	var judged chan<- struct{}
	tick := time.NewTimer(0)
	for {
		e := views.Event{Kind: views.Ticked}
		select {
		case <-tick.C:
		case e.Data = <-d.In:
			e.Kind = views.MessageReceived
		case e.Proposals = <-d.Proposals:
			e.Kind = views.ProposalAsked
		case h := <-d.Joins:
			if e.Kind, e.Member, e.Start = views.JoinAsked, h.Member, h.Start; h.Participates {
				e.Kind = views.StartHeard
			}
		case g := <-d.Connections:
			e.Kind, e.To, e.Start = views.PeerGreeted, g.Node, g.Known
			if judged = g.Checked; !g.Up {
				e.Kind = views.PeerParted
			}
		case <-d.Saved:
			e.Kind = views.Saved
		case unhealthy = <-d.Unhealthy:
			e.Kind, e.Unhealthy = views.DiskChanged, unhealthy != ""
		case reply := <-d.Inspect:
			s := bus.ViewsReport{State: c.State, Member: c.Self, Lead: c.Lead, Term: c.Term, Unhealthy: unhealthy}
			for _, member := range c.State.Members {
				s.Known = append(s.Known, views.KnownStart(c, member))
			}
			reply <- s
			continue
		}
		e.Now = proc.Clock()
		c, out = views.Step(c, &e, out[:0])
		if judged != nil && !c.Over { // before the disk has anything to do, which may hold up the only processor
			close(judged)
		}
		judged = nil
		for i := range out {
			if out[i].Kind == views.Save {
				storage.Disk <- []store.Part{store.SavedPart(store.RaftFamilyID(storage.DB), out[i].Entries, d.Saved)}
			}
		}
		carry(node, d, out)
		clear(out)
		if e.Kind == views.Ticked {
			tick.Reset(time.Duration(views.TickAfter(&c, e.Now)))
		}
	}
}

// carry does what else the view service wants. Nobody is waited for: mail that does not fit is dropped, and of cluster
// states only the newest counts.
func carry(node *bus.Node, d *bus.ViewService, effects []views.Effect) {
	for i := range effects {
		switch e := &effects[i]; e.Kind {
		case views.SendMessage:
			if e.To < 0 || e.To >= len(d.Out) {
				continue
			}
			select {
			case d.Out[e.To] <- e.Data:
			default:
			}
		case views.StateChanged:
			for _, follower := range d.States {
				select {
				case <-follower:
				default:
				}
				follower <- e.State
			}
		case views.Elected:
			node.Log.Info("a Raft leader was elected", "leader", bus.NodeName(node, shard.NodeOf(e.Member)))
			for _, follower := range d.Elected {
				select {
				case follower <- struct{}{}:
				default:
				}
			}
		case views.Note:
			node.Log.Warn(e.Text)
		case views.Halt:
			// the last effect that a view service has
			node.Fatal <- bus.Fatal{Incompatible: fmt.Errorf("%w: %s", views.ErrVersion, e.Text)}
		case views.Outdated:
			node.Fatal <- bus.Fatal{StaleCopy: fmt.Errorf("%w: %s", store.ErrOldCopy, e.Text)}
		}
	}
}
