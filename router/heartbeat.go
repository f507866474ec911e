package router

import (
	"cmp"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
)

// A link measures how long its node has been silent by counting the heartbeat ticks that it has processed. Unlike
// elapsed time, that count does not grow while the gateway is paused.
//
// With the default settings, the link closes a silent connection 80 to 100 ms after a response was due, and dials
// again. Waiting for TCP to retransmit a lost packet, after 200 ms, would use up the request's deadline (rule R19).
const (
	// silenceTicks is the number of ticks in Config.Silence (--node-timeout). A silent connection is closed after
	// quietTicks + pongTicks ticks. silenceTicks is one less, because the first of those ticks can come almost
	// immediately after the request.
	silenceTicks = 4

	pingTicks  = 10 // ticks between pings, even when idle; the pongs report the node's clock
	quietTicks = 2  // while a request is pending, the link pings after this many ticks without a frame
	pongTicks  = 3  // the link closes the connection if no frame arrives for this many ticks after a ping

	maxSkippedTicks = 3 // the most consecutive ticks that are ignored for having been processed late
)

// heartbeat decides when to ping a node and when to give up on a connection. All fields count ticks.
type heartbeat struct {
	sinceFrame int // ticks since the last frame arrived, or a part of a large one
	sincePing  int // ticks since the last ping was sent
	awaiting   int // ticks since an unanswered ping, counted from 1; 0 if a frame has arrived since the last ping
	skipped    int // consecutive ticks that were ignored for being late
	slack      int // added to pongTicks
}

// advanceHeartbeat counts a tick. late says whether the tick was processed late, and responseDue whether any request is
// pending. It reports whether to send a ping, and whether the connection is dead.
func advanceHeartbeat(h *heartbeat, late, responseDue bool) (ping, dead bool) {
	// Ignore a late tick: this process was paused, and may not yet have read what the node sent. Ignore only a few in a
	// row, so that a process that is always late still detects a dead node.
	if late && h.skipped < maxSkippedTicks {
		h.skipped++
		return false, false
	}
	h.skipped = 0
	h.sinceFrame++
	h.sincePing++

	switch {
	case h.awaiting >= pongTicks+h.slack:
		return false, true
	case h.awaiting > 0:
		h.awaiting++
		return false, false
	}
	isTooQuiet := responseDue && h.sinceFrame >= quietTicks
	return h.sincePing >= pingTicks || isTooQuiet, false
}

// leaseRenewals returns a channel that says when to ping a node in order to keep the lease. It is nil if no lease is
// needed, or the heartbeat pings often enough.
func leaseRenewals(c *Config, link *Link) <-chan time.Time {
	const interval = shard.PrivateLease / 2
	if c.Leased && link.tick*pingTicks > interval {
		return time.Tick(interval)
	}
	return nil
}

// encodePing appends the frame of a ping, and starts to wait for its pong.
func encodePing(frames []byte, s *session, beat *heartbeat) []byte {
	frames = s.codec.AppendFrame(frames, &wire.Message{Kind: wire.Ping})
	s.pings = append(s.pings, host.Clock())
	s.timedPing = cmp.Or(s.timedPing, s.pings[len(s.pings)-1])
	beat.sincePing = 0
	beat.awaiting = 1

	return frames
}
