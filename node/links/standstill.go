package links

import (
	"log/slog"
	"sync/atomic"
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/lease"
	"tandem/wire"
)

// compareClocks reports to RunStandstills if a pong shows that the peer's clock has leapt since the previous one.
func compareClocks(e *endpoint, pong *wire.Message, now int64) {
	sample := shard.ClockSample{Process: uint32(e.conn.Theirs.Nonce), At: now, Least: pong.Clock - now,
		Most: pong.Clock - int64(pong.ID)} // a ping's id is its send time

	if before := e.link.Clock.Swap(&sample); before != nil {
		if by := lease.LeapBetween(*before, sample); by > 0 {
			bus.Offer(e.wiring.Leaps, lease.Leap{Peer: e.other, At: now, By: by})
		}
	}
}

// RunStandstills logs and publishes each standstill of this machine's clock.
func RunStandstills(log *slog.Logger, leaps <-chan lease.Leap, standstill *atomic.Pointer[lease.Leap]) {
	var previous lease.Leap

	for leap := range leaps {
		lasted := lease.Standstill(previous, leap)
		if lasted == 0 {
			previous = leap
			continue
		}

		previous = lease.Leap{}
		standstill.Store(&lease.Leap{At: leap.At, By: lasted})
		log.Error("this machine's clock stood still, as in a paused virtual machine; reads just afterwards may "+
			"have been stale", "for", time.Duration(lasted).Round(time.Millisecond))
	}
}
