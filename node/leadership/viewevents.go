package leadership

import (
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/views"
)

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
