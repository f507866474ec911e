package lease

// The limits of a session's slack, in ns.
const (
	idleRoundTrip = 5 * 1000 * 1000   // round trips up to this long add no slack
	slackFactor   = 6                 // multiplies the part of a round trip above idleRoundTrip
	briefSlack    = 30 * 1000 * 1000  // the max without sustained load: what the latency bound can spare for a takeover
	maxSlack      = 240 * 1000 * 1000 // the max under sustained load
	slackDecay    = 50                // the slack shrinks by 1 ns in this many ns
)

// The load counts as sustained once this fraction of about the last loadWindow round trips was slow. During an import a
// third of them are. A single pause makes only one or two slow.
const (
	sustainedLoad = 0.2
	loadWindow    = 32
)

// Load estimates from ping round trips how busy the two nodes are (rule R30).
type Load struct {
	SlowShare float64 // moving average of the fraction of round trips that exceed idleRoundTrip
	SampledAt int64   // when the last round trip that was counted ended, in ns
}

// nextLoad counts the round trip of a pong. Round trips that overlap count once, because one pause delays them all.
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

	limit := int64(briefSlack)
	if p.Load.SlowShare >= sustainedLoad {
		limit = maxSlack
	}

	wanted := min(slackFactor*(trip-idleRoundTrip), limit)
	return max(p.Slack, wanted)
}
