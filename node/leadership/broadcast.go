package leadership

import (
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/watch"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire"
	"tandem/wire/proc"
)

// RunBroadcast is the loop that tells the gateways the views: when they have greeted, and at every change. Whoever watches
// is told the changes. It also counts the time on one replica.
func RunBroadcast(node *bus.Node, clients *bus.Clients, states <-chan views.State) {
	watchers, before := map[*bus.Conn]bool{}, []shard.View(nil)
	var frame *wire.Message
	oneReplica, since := shard.OneReplica{}, time.Now()

	for {
		select {
		case reply := <-node.OneReplica:
			reply <- describeOneReplica(shard.OneReplicaAt(oneReplica, proc.Clock()), since)
		case w := <-clients.ViewSubscriptions:
			if w.Cancel {
				delete(watchers, w.Conn)
				continue
			}
			watchers[w.Conn] = true
			if frame != nil {
				bus.Deliver(w.Conn, bus.Responses{Message: frame})
			}
		case state := <-states:
			if len(before) == 0 {
				since = time.Now()
			}
			oneReplica = shard.OneReplicaAfter(oneReplica, state.Views, node.Self, proc.Clock())

			watch.Publish(&node.Events, changedViews(node, before, state.Views)...)
			before = slices.Clone(state.Views)
			bus.RecordOrigin(node.Origin, state) // a store that joined learns it from its first cluster state
			frame = &wire.Message{Kind: wire.Views}
			for _, v := range state.Views {
				frame.Views = append(frame.Views, wire.View{Epoch: v.Epoch, Leader: uint64(v.Leader),
					Backup: uint64(v.Backup), InSync: v.InSync})
			}
			for conn := range watchers {
				bus.Deliver(conn, bus.Responses{Message: frame})
			}
		}
	}
}

// describeOneReplica converts counters that began at a time.
func describeOneReplica(c shard.OneReplica, since time.Time) bus.OneReplicaStatus {
	return bus.OneReplicaStatus{
		Since:           since.UTC(),
		ObservedSeconds: time.Duration(c.Observed).Seconds(),
		Seconds:         time.Duration(c.Any).Seconds(),
		LedShardSeconds: c.Led,
	}
}

// viewEvent is a new view of a shard. Role is what this node is to it, Was what it was before; "" is nothing.
type viewEvent struct {
	watch.Header
	Shard  int    `json:"shard"`
	Change string `json:"change"`
	Epoch  uint64 `json:"epoch"`
	Leader string `json:"leader"`
	Backup string `json:"backup"`
	InSync bool   `json:"inSync"`
	Role   string `json:"role,omitempty"`
	Was    string `json:"was,omitempty"`
}

// changedViews returns the views that differ from those before; of none there were before it returns nothing.
func changedViews(node *bus.Node, before, after []shard.View) []watch.Event {
	list := []watch.Event{}
	role := func(v shard.View) string {
		if v.Leader != node.Self && v.Backup != node.Self {
			return ""
		}
		return bus.RoleNames[v.Leader == node.Self]
	}
	for s := range min(len(before), len(after)) {
		was, is := before[s], after[s]
		if is.Epoch == was.Epoch {
			continue
		}
		change := shard.ChangeNames[shard.ChangeOf(node.Layout, s, was, is)]
		list = append(list, watch.Event{Shard: s, ID: "", Line: viewEvent{watch.Header{At: time.Now(), Event: "view"}, s, change, is.Epoch,
			node.Members[is.Leader].Name, node.Members[is.Backup].Name, is.InSync, role(is), role(was)}})
	}
	return list
}
