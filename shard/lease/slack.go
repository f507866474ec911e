package lease

// The limits of a session's slack, in ns.
const (
	idleRoundTrip = 5 * 1000 * 1000  // a ping that takes no longer earns none
	slackFactor   = 6                // of the time that a ping takes beyond that
	maxSlack      = 30 * 1000 * 1000 // more would make a takeover soon after another fault miss the budget
	slackDecay    = 50               // ns in which it shrinks by one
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
	if trip > p.Timing.Grace+p.Slack { // an outage, and no measure of load
		return p.Slack
	}

	wanted := min(slackFactor*(trip-idleRoundTrip), maxSlack)
	return max(p.Slack, wanted)
}
