package bus

import (
	"math/rand/v2"
	"sync/atomic"

	"tandem/internal/proc"
	"tandem/node/config"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire/peer"
)

// Origin identifies the cluster that this node's store belongs to. Founders has the member ids of the stores that
// created the cluster, by node. Incarnation is a UUID that distinguishes clusters of the same name. Both are empty
// until Known is closed, and never change afterwards.
type Origin struct {
	Founders    []uint64
	Incarnation [16]byte
	Recovered   uint64 // the epoch of the latest recovery; 0 if there has been none
	Known       chan struct{}
}

// RecordOrigin copies the Origin from a cluster state into current, unless current already has a known Origin.
func RecordOrigin(current *atomic.Pointer[Origin], state views.State) {
	old := current.Load()
	if len(old.Founders) > 0 || len(state.Members) == 0 {
		return
	}

	origin := &Origin{Founders: views.Founders(state), Incarnation: state.Incarnation, Known: old.Known,
		Recovered: views.RecoveredIn(&state, state.Index)}
	if current.CompareAndSwap(old, origin) {
		close(origin.Known)
	}
}

// Handshake returns this node's current handshake.
func Handshake(node *Node) shard.Greeting {
	origin := node.Origin.Load()
	state := node.State.Load()

	g := node.Handshake
	g.Incarnation = origin.Incarnation
	g.Founders = origin.Founders
	g.Recovered = origin.Recovered
	g.Member = node.Member
	g.Start = node.Start.Number
	g.Replaced = state.Replaced
	g.Drained = isDrainedIn(node, state)
	if roster := node.Roster.Load(); roster.Revision > 0 {
		g.Roster = *roster
	}

	return g
}

// constantHandshake returns the part of the handshake that follows from the settings and the binary.
func constantHandshake(node *Node) shard.Greeting {
	c := &node.Config

	hello := peer.FirstGreeting(shard.RoleNode, c.Cluster, c.Name, node.Members, node.Layout.Shards)
	hello.Lease = int64(c.Lease)
	hello.Grace = int64(c.Grace)
	hello.Nonce = rand.Uint64()
	hello.Build = proc.Build()
	hello.Ring = shard.RingHash(hello.Names)
	if config.Joins(*c) {
		hello.Ring = shard.JoiningRing
	}

	return hello
}
