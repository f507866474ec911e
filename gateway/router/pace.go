package router

import (
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/host"
)

// adjustPace returns a link's pace after a batch of responses, and publishes it if it has changed.
func adjustPace(link *Link, before admit.Pace, pending map[uint64]request, batch []*wire.Message) admit.Pace {
	pace := before
	for _, m := range batch {
		// wire.Busy does not count: it can concern one shard, or only large writes.
		overdue := m.Kind == wire.Error && m.Code == wire.Overdue
		if overdue || (m.Kind == wire.Outcome && pace != admit.Pace{}) {
			pace = admit.Adjust(pace, pending[m.ID].written, host.Clock(), overdue)
		}
	}

	if pace != before {
		link.pace.Store(new(pace))
	}
	return pace
}

// paceOf returns the pace of the link that carries a node's first attempts, or nil.
func paceOf(node *Node) *admit.Pace {
	if node.Links == nil {
		return nil
	}
	return node.Links[0].pace.Load()
}
