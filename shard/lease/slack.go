package lease

// Slack is the extra time that a session adds to its timeouts while pings are slow. The durations here are in ns.
const (
	idleRoundTrip = 5 * 1000 * 1000   // round trips up to this long add no slack
	slackFactor   = 6                 // slack = slackFactor * (round trip - idleRoundTrip)
	briefSlack    = 30 * 1000 * 1000  // max slack without sustained load; more would delay takeovers too much
	maxSlack      = 240 * 1000 * 1000 // max slack under sustained load
	slackDecay    = 50                // the slack shrinks by 1 ns for every slackDecay ns that pass
)

// The load counts as sustained when at least the fraction sustainedLoad of the recent ping round trips exceeded
// idleRoundTrip. "Recent" means roughly the last loadWindow round trips. For comparison, a third of the round trips are
// slow during an import, while a single pause makes only one or two slow.
const (
	sustainedLoad = 0.2
	loadWindow    = 32
)

// Load estimates from ping round trips how busy the two nodes are (rule R30).
type Load struct {
	SlowShare float64 // moving average of the fraction of round trips that exceed idleRoundTrip
	SampledAt int64   // arrival time of the last pong that was counted in SlowShare, in ns
}

// nextLoad returns the load estimate after an event. A pong adds its round trip, but round trips that overlap count
// only once, because a single pause delays them all.
func nextLoad(p *Session, e *Event) Load {
	if e.Kind == LinkBroken && !e.TimedOut {
		return Load{}
	}
	if e.Kind != PongReceived || e.Store != p.Store || e.At < p.Load.SampledAt {
		return p.Load
	}

	slow := 0.0
	if e.Now-e.At > idleRoundTrip {
		slow = 1
	}

	return Load{SlowShare: p.Load.SlowShare + (slow-p.Load.SlowShare)/loadWindow, SampledAt: e.Now}
}

// nextSlack returns the time, in ns, to add to the timeouts for the peer (rule R30). On a saturated machine, pings slow
// down well before any of them times out. The slack therefore follows their round-trip times, as TCP's retransmission
// timeout does.
func nextSlack(p *Session, e *Event) int64 {
	switch {
	case e.Kind == LinkBroken && !e.TimedOut: // the peer closed the connection, so it has probably exited
		return 0
	case e.Kind == Ticked:
		return max(0, p.Slack-(e.Now-p.LastTick)/slackDecay)
	case e.Kind != PongReceived || e.Store != p.Store:
		return p.Slack
	}

	trip := e.Now - e.At
	if trip > p.Timing.Grace+p.Slack { // such a long round trip indicates an outage rather than load
		return p.Slack
	}

	limit := int64(briefSlack)
	if p.Load.SlowShare >= sustainedLoad {
		limit = maxSlack
	}

	wanted := min(slackFactor*(trip-idleRoundTrip), limit)
	return max(p.Slack, wanted)
}
