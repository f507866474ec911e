package router

// A link measures silence in ticks that it has processed, not in time, so that a pause of this process does not count
// against the node. With the default settings, it closes a connection 80 to 100 ms after a response was due. That is
// before TCP's first retransmission at 200 ms, which would use up the deadline (rule R19).
const (
	silenceTicks = 4 // Config.Silence in ticks: quietTicks + pongTicks - 1, because the first tick may be short

	pingTicks  = 10 // ping at this interval even when idle, to track the node's clock
	quietTicks = 2  // also ping if a response is due and nothing has arrived for this long
	pongTicks  = 3  // close the connection if nothing arrives for this long after a ping

	maxSkippedTicks = 3 // at most this many late ticks in a row are ignored
)

// heartbeat decides when to ping a node and when to give up on a connection. All fields count ticks.
type heartbeat struct {
	sinceFrame int // since the last frame arrived
	sincePing  int
	awaiting   int // ticks since an unanswered ping, counted from 1; 0 if a frame has arrived since the last ping
	skipped    int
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
	case h.awaiting >= pongTicks:
		return false, true
	case h.awaiting > 0:
		h.awaiting++
		return false, false
	}
	return h.sincePing >= pingTicks || responseDue && h.sinceFrame >= quietTicks, false
}
