package bus

import (
	"tandem/shard"
	"tandem/shard/views"
)

// Origin is the cluster that this node's store belongs to: the member ids by node that it was bootstrapped with, and
// its incarnation; both are empty until they are known, when Known is closed. They never change after that.
type Origin struct {
	Founders    []uint64
	Incarnation [16]byte
	Known       chan struct{}
}

// LoadOrigin returns the origin in a one-slot channel, and puts it back.
func LoadOrigin(cell chan Origin) Origin {
	at := <-cell
	cell <- at
	return at
}

// RecordOrigin stores the origin from a cluster state, unless one is already known.
func RecordOrigin(cell chan Origin, b views.State) {
	at := <-cell
	if len(at.Founders) == 0 {
		at.Founders, at.Incarnation = views.Founders(b), b.Incarnation
		if len(at.Founders) > 0 {
			close(at.Known)
		}
	}
	cell <- at
}

// Handshake returns this node's current handshake.
func Handshake(node *Node) shard.Greeting {
	at := <-node.Origin
	node.Origin <- at
	g := node.Handshake
	g.Incarnation, g.Founders = at.Incarnation, at.Founders
	g.Member, g.Start = node.Member, node.Start.Number
	return g
}
