package router

import (
	"tandem/internal/host"
	"tandem/shard/admit"
	"tandem/wire"
)

// adjustPace returns a link's pace after a batch of responses, and publishes it if it has changed.
func adjustPace(link *Link, before admit.Pace, pending map[uint64]request, batch []*wire.Message) admit.Pace {
	pace := before
	for _, m := range batch {
		// wire.Busy does not count: it can concern one shard, or only large writes.
		overdue := m.Kind == wire.Error && m.Code == wire.Overdue
		if overdue || (m.Kind == wire.Outcome && isPaced(pace)) {
			pace = admit.Adjust(pace, pending[m.ID].written, host.Clock(), overdue)
		}
	}

	if pace != before {
		link.pace.Store(new(pace))
	}
	return pace
}

// isPaced reports whether a pace is in force.
func isPaced(pace admit.Pace) bool { return pace != admit.Pace{} }

// pacedTime returns when an attempt that is ready at the given time may be sent to a node. That is later only if the
// link that carries the node's first attempts has a pace.
func pacedTime(node *Node, ready int64) int64 {
	if node.Links == nil {
		return ready
	}
	return admit.NextBurst(node.Links[0].pace.Load(), ready)
}
