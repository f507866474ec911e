package fake

import (
	"slices"
	"testing"

	"tandem/gateway/gatewaytest/ports"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
)

// StartNode starts another node of a store's cluster on loopback, and returns it with a slot that has the given status.
// The node stops when the test ends.
func StartNode(t testing.TB, store *Store, name string, status shard.SlotStatus) (*Node, shard.Slot) {
	t.Helper()
	n := &Node{Name: name, Store: store, Incarnation: [16]byte{1}}
	n.Listen(t, ports.Reserve(t))
	t.Cleanup(n.Stop)

	return n, shard.Slot{Name: name, Address: n.Listener.Addr().String(), Status: status}
}

// Replacing returns a function for SetViews that moves all replicas of one node (from) to another (to).
func Replacing(from, to int) func(s int, v shard.View) shard.View {
	return func(_ int, v shard.View) shard.View {
		switch from {
		case v.Leader:
			v.Leader = to
		case v.Backup:
			v.Backup = to
		}
		return v
	}
}

// SetSlots changes the store's nodes. It returns a topology in which no replica is moving or needs to move.
func (s *Store) SetSlots(revision uint64, slots []shard.Slot) shard.Topology {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	s.Slots = slices.Clone(slots)

	t := shard.Topology{Roster: shard.Roster{Revision: revision, Slots: slices.Clone(slots)}}
	for node, slot := range slots {
		if slot.Status != shard.SlotEmpty {
			t.Ring = append(t.Ring, node)
		}
	}
	for _, v := range s.Views {
		t.Targets = append(t.Targets, [2]int{v.Leader, v.Backup})
		t.Learners = append(t.Learners, shard.NoNode)
	}
	return t
}

// SendTopology sends a topology and then the store's views on all open connections of a node, and after each later
// handshake.
func (n *Node) SendTopology(t shard.Topology) {
	frame := peer.ClusterFrame(&t)
	n.Mutex.Lock()
	n.Cluster = frame
	n.Mutex.Unlock()

	n.Send(frame)
	n.SendViews(n.Store.Current())
}

// Without returns a function for SetViews that changes the views as the death of the given node would.
func Without(node int) func(s int, v shard.View) shard.View {
	return func(_ int, v shard.View) shard.View {
		if v.Leader == node {
			v.Leader, v.Backup = v.Backup, v.Leader
		}
		v.InSync = v.InSync && v.Backup != node
		return v
	}
}

// Swapped is a change for SetViews that makes every backup the leader.
func Swapped(_ int, v shard.View) shard.View {
	v.Leader, v.Backup = v.Backup, v.Leader
	return v
}

// Current returns the store's views in wire format.
func (s *Store) Current() []wire.View {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	return WireViews(s.Views)
}

// WireViews converts views to wire format.
func WireViews(views []shard.View) (all []wire.View) {
	for _, v := range views {
		all = append(all, wire.View{Epoch: v.Epoch, Leader: uint64(v.Leader), Backup: uint64(v.Backup), InSync: v.InSync})
	}
	return all
}

// SendViews sends views on all open connections of a node, and after each later handshake.
func (n *Node) SendViews(views []wire.View) {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	n.Views = slices.Clone(views)
	for _, conn := range n.Open {
		// Ignore write errors, because some of the connections may be closed.
		_, _ = conn.Write(wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Views, Views: views}))
	}
}
