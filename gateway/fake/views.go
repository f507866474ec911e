package fake

import (
	"slices"

	"tandem/shard"
	"tandem/wire"
)

// Without is the change of views after a node has died.
func Without(node int) func(s int, v shard.View) shard.View {
	return func(_ int, v shard.View) shard.View {
		if v.Leader == node {
			v.Leader, v.Backup = v.Backup, v.Leader
		}
		v.InSync = v.InSync && v.Backup != node
		return v
	}
}

// Swapped is the change that lets all backups lead.
func Swapped(_ int, v shard.View) shard.View {
	v.Leader, v.Backup = v.Backup, v.Leader
	return v
}

// Current is the views that the nodes act by, as they are told.
func (s *Store) Current() []wire.View {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	return WireViews(s.Views)
}

// WireViews is what a frame says of views.
func WireViews(views []shard.View) (all []wire.View) {
	for _, v := range views {
		all = append(all, wire.View{Epoch: v.Epoch, Leader: uint64(v.Leader), Backup: uint64(v.Backup), InSync: v.InSync})
	}
	return all
}

// SendViews sends views on all open connections of a node, and after each welcome from now on.
func (n *Node) SendViews(views []wire.View) {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	n.Views = slices.Clone(views)
	for _, conn := range n.Open {
		// some have been closed
		_, _ = conn.Write(wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Views, Views: views}))
	}
}

// SetDeaf makes a node deaf, or hear again.
func (n *Node) SetDeaf(deaf bool) {
	n.Mutex.Lock()
	defer n.Mutex.Unlock()
	n.deaf = deaf
}
