package main

import (
	"slices"
	"time"

	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire"
	"tandem/wire/proc"
)

// watcher is a gateway's connection that is to be told the views, or no longer.
type watcher struct {
	Conn *conn
	Shut bool
}

// runViews is the loop that tells the gateways the views: when they have greeted, and at every change. Whoever watches
// is told the changes. It also counts the time on one replica.
func runViews(node *node, clients *clients, states <-chan views.State) {
	watchers, before := map[*conn]bool{}, []shard.View(nil)
	var frame *wire.Message
	oneReplica, since := shard.OneReplica{}, time.Now()

	for {
		select {
		case reply := <-node.Events.OneReplica:
			reply <- describeOneReplica(shard.OneReplicaAt(oneReplica, proc.Clock()), since)
		case w := <-clients.Watch:
			if w.Shut {
				delete(watchers, w.Conn)
				continue
			}
			watchers[w.Conn] = true
			if frame != nil {
				deliver(w.Conn, answers{Message: frame})
			}
		case state := <-states:
			if len(before) == 0 {
				since = time.Now()
			}
			oneReplica = shard.OneReplicaAfter(oneReplica, state.Views, node.Self, proc.Clock())

			tell(&node.Events, changedViews(node, before, state.Views)...)
			before = slices.Clone(state.Views)
			noteOrigin(node.Origin, state) // a store that joined learns it from its first cluster state
			frame = &wire.Message{Kind: wire.Views}
			for _, v := range state.Views {
				frame.Views = append(frame.Views, wire.View{Epoch: v.Epoch, Leader: uint64(v.Leader),
					Backup: uint64(v.Backup), InSync: v.InSync})
			}
			for conn := range watchers {
				deliver(conn, answers{Message: frame})
			}
		}
	}
}
