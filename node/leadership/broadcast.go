package leadership

import (
	"slices"
	"time"

	"tandem/internal/capability"
	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/views"
	"tandem/wire"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

// RunBroadcast sends the views and the topology (the nodes and the placement of shards) to each gateway when it
// subscribes, and after every change. It also publishes the changes as WATCH events, and counts the time that shards
// spend without an in-sync backup.
func RunBroadcast(node *bus.Node, wiring *BroadcastWiring) {
	var (
		current    []shard.View
		latest     *views.State  // nil until the views are known
		cluster    *wire.Message // the frame with the current topology; nil if the cluster's nodes have never changed
		oneReplica shard.OneReplica
	)
	subscribers := map[*bus.Conn]bool{}
	countingSince := time.Now()

	for {
		select {
		case reply := <-wiring.OneReplica:
			counters := shard.OneReplicaAt(oneReplica, host.Clock())
			reply <- oneReplicaStatus(counters, countingSince)

		case subscription := <-wiring.Subscriptions:
			if subscription.Cancel {
				delete(subscribers, subscription.Conn)
				continue
			}

			subscribers[subscription.Conn] = true
			sendViews(subscription.Conn, cluster, latest)

		case state := <-wiring.States:
			if len(current) == 0 {
				countingSince = time.Now()
			}
			oneReplica = shard.OneReplicaAfter(oneReplica, state.Views, node.Self, host.Clock())

			bus.Publish(wiring.Events, viewEvents(node, current, &state)...)
			current = slices.Clone(state.Views)
			bus.RecordOrigin(wiring.Origin, state) // a newly joined store learns here which cluster it belongs to

			var changed *wire.Message
			if t := state.Topology; t.Revision > 0 && (cluster == nil || t.Revision > cluster.Revision) {
				t.Roster = shard.Disinherit(t.Roster, *wiring.OwnSince.Load(), nil)
				cluster = peer.ClusterFrame(&t)
				changed = cluster
			}

			latest = &state
			for conn := range subscribers {
				sendViews(conn, changed, latest)
			}
		}
	}
}

// sendViews sends a gateway the frame with the topology, and the views of a state. Either may be nil. If the gateway's
// protocol version is too old for the topology frame, the gateway is disconnected instead, and its next handshake tells
// it why.
func sendViews(conn *bus.Conn, cluster *wire.Message, state *views.State) {
	if cluster != nil && conn.Codec.Version() < capability.ClusterFrame {
		conn.Raw.Close()
		return
	}

	if cluster != nil {
		bus.Deliver(conn, bus.Responses{Message: cluster})
	}
	if state != nil {
		bus.Deliver(conn, bus.Responses{Message: viewsFrame(state, conn.Codec.Version())})
	}
}

func viewsFrame(state *views.State, version uint64) *wire.Message {
	frame := &wire.Message{
		Kind:          wire.Views,
		Revision:      state.Constraints.Revision,
		Constraints:   bus.ConstraintsFor(&state.Constraints, version),
		Indexed:       index.FieldNames(state.IndexedFields),
		IndexRevision: state.IndexRevision,
	}
	for _, v := range state.Views {
		view := wire.View{Epoch: v.Epoch, Leader: uint64(v.Leader), Backup: uint64(v.Backup), InSync: v.InSync}
		frame.Views = append(frame.Views, view)
	}

	return frame
}

func oneReplicaStatus(counters shard.OneReplica, since time.Time) textapi.OneReplica {
	return textapi.OneReplica{
		Since:           since.UTC(),
		ObservedSeconds: time.Duration(counters.Observed).Seconds(),
		Seconds:         time.Duration(counters.Any).Seconds(),
		LedShardSeconds: counters.Led,
	}
}

// viewEvent is the watch event for a shard's new view.
type viewEvent struct {
	bus.WatchHeader
	Shard  int    `json:"shard"`
	Change string `json:"change"`
	Epoch  uint64 `json:"epoch"`
	Leader string `json:"leader"`
	Backup string `json:"backup"`
	InSync bool   `json:"inSync"`
	Role   string `json:"role,omitempty"` // this node's role in the new view
	Was    string `json:"was,omitempty"`  // this node's role in the previous view
}

// viewEvents returns an event for each shard whose view has changed. A shard's first view is not a change.
func viewEvents(node *bus.Node, before []shard.View, state *views.State) []bus.WatchEvent {
	var events []bus.WatchEvent
	for s := range min(len(before), len(state.Views)) {
		old, view := before[s], state.Views[s]
		if view.Epoch == old.Epoch {
			continue
		}

		first := shard.TargetOf(node.Layout, &state.Topology, s)[0]
		events = append(events, bus.WatchEvent{Shard: s, Line: viewEvent{
			WatchHeader: bus.WatchHeader{At: time.Now(), Event: "view"},
			Shard:       s,
			Change:      shard.ViewChangeNames[shard.ChangeToward(first, old, view)],
			Epoch:       view.Epoch,
			Leader:      bus.NodeName(node, view.Leader),
			Backup:      bus.NodeName(node, view.Backup),
			InSync:      view.InSync,
			Role:        roleName(view, node.Self),
			Was:         roleName(old, node.Self),
		}})
	}

	return events
}

// roleName returns a node's role in a view, or "" if it has none.
func roleName(view shard.View, node int) string {
	switch node {
	case view.Leader:
		return bus.RoleLeader
	case view.Backup:
		return bus.RoleBackup
	default:
		return ""
	}
}
