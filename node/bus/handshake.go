package bus

import (
	"sync/atomic"

	"tandem/shard"
	"tandem/shard/views"
)

// Origin identifies the cluster that this node's store belongs to. Founders has the member ids of the stores that
// created the cluster, by node. Incarnation is a UUID that distinguishes clusters of the same name. Both are empty
// until Known is closed, and never change afterwards.
type Origin struct {
	Founders    []uint64
	Incarnation [16]byte
	Known       chan struct{}
}

// RecordOrigin copies the Origin from a cluster state into current, unless current already has a known Origin.
func RecordOrigin(current *atomic.Pointer[Origin], state views.State) {
	old := current.Load()
	if len(old.Founders) > 0 || len(state.Members) == 0 {
		return
	}

	origin := &Origin{Founders: views.Founders(state), Incarnation: state.Incarnation, Known: old.Known}
	if current.CompareAndSwap(old, origin) {
		close(origin.Known)
	}
}

// Handshake returns this node's current handshake.
func Handshake(node *Node) shard.Greeting {
	origin := node.Origin.Load()

	g := node.Handshake
	g.Incarnation = origin.Incarnation
	g.Founders = origin.Founders
	g.Member = node.Member
	g.Start = node.Start.Number
	g.Replaced = node.State.Load().Replaced
	g.Drained = Drained(node)
	if roster := node.Roster.Load(); roster.Revision > 0 {
		g.Roster = *roster
	}

	return g
}
