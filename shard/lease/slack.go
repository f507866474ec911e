package lease

// The limits of a session's slack, in ns.
const (
	idleRoundTrip = 5 * 1000 * 1000  // round trips up to this long add no slack
	slackFactor   = 6                // multiplies the part of a round trip above idleRoundTrip
	maxSlack      = 30 * 1000 * 1000 // with more, a takeover soon after another fault would miss the latency bound
	slackDecay    = 50               // the slack shrinks by 1 ns in this many ns
)

// nextSlack returns by how many ns the peer's timeouts are extended (rule R30). On a saturated machine pings are slow
// long before one is slow enough for a timeout, so the slack follows their round trips, as TCP's retransmission timeout
// does.
func nextSlack(p *Session, e *Event) int64 {
	switch {
	case e.Kind == LinkBroken && !e.TimedOut: // the peer's process has ended
		return 0
	case e.Kind == Ticked:
		return max(0, p.Slack-(e.Now-p.LastTick)/slackDecay)
	case e.Kind != PongReceived || e.Store != p.Store:
		return p.Slack
	}

	trip := e.Now - e.At
	if trip > p.Timing.Grace+p.Slack { // an outage, which says nothing about load
		return p.Slack
	}

	wanted := min(slackFactor*(trip-idleRoundTrip), maxSlack)
	return max(p.Slack, wanted)
}
