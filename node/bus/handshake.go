package bus

import (
	"tandem/shard"
	"tandem/shard/views"
)

// Origin identifies the cluster that this node's store belongs to: its founding member ids, by node, and its
// incarnation. Both are empty until Known is closed, and never change afterwards.
type Origin struct {
	Founders    []uint64
	Incarnation [16]byte
	Known       chan struct{}
}

// LoadOrigin returns the current origin from its cell.
func LoadOrigin(cell chan Origin) Origin {
	origin := <-cell
	cell <- origin
	return origin
}

// RecordOrigin stores the origin from a cluster state, unless one is already known.
func RecordOrigin(cell chan Origin, state views.State) {
	origin := <-cell
	if len(origin.Founders) == 0 {
		origin.Founders = views.Founders(state)
		origin.Incarnation = state.Incarnation
		if len(origin.Founders) > 0 {
			close(origin.Known)
		}
	}
	cell <- origin
}

// Handshake returns this node's current handshake.
func Handshake(node *Node) shard.Greeting {
	origin := <-node.Origin
	node.Origin <- origin

	g := node.Handshake
	g.Incarnation = origin.Incarnation
	g.Founders = origin.Founders
	g.Member = node.Member
	g.Start = node.Start.Number

	return g
}
