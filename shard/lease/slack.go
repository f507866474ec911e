package lease

import (
	"time"

	"tandem/shard"
)

// Slack is the extra time that a session adds to its timeouts while pings are slow (rule R30).
const (
	idleRoundTrip = int64(5 * time.Millisecond)  // round trips up to this long add no slack
	slackFactor   = 6                            // slack = slackFactor * (round trip - idleRoundTrip)
	briefSlack    = int64(30 * time.Millisecond) // max slack without sustained load; more would delay takeovers
	maxSlack      = int64(time.Second)           // max slack under sustained load
	maxStall      = 3 * maxSlack                 // a longer silence is an outage even under sustained load
	slackDecay    = 50                           // the slack shrinks by 1 ns for every slackDecay ns that pass
	calmDecay     = 10                           // replaces slackDecay beyond briefSlack once the load has ended
)

// The load counts as sustained when at least the fraction sustainedLoad of the recent ping round trips exceeded
// idleRoundTrip, and has ended below calmLoad. "Recent" means roughly the last loadWindow round trips. For comparison,
// a third of the round trips are slow during an import, while a single pause makes only one or two slow.
const (
	sustainedLoad = 0.2
	calmLoad      = 0.05
	loadWindow    = 32
)

// Load estimates from ping round trips how busy the two nodes are (rule R30).
type Load struct {
	SlowShare float64 // moving average of the fraction of round trips that exceed idleRoundTrip
	SampledAt int64   // arrival time of the last pong that was counted in SlowShare, in ns
}

// nextLoad returns the load estimate after an event. A pong adds its round trip, but round trips that overlap count
// only once, because a single pause delays them all.
//
// A pause of this process counts as two slow round trips. If the load begins abruptly, the connections time out before
// any pong can report it, and they would go on doing so for lack of slack.
func nextLoad(p *Session, e *Event) Load {
	switch {
	case e.Kind == LinkBroken && !e.TimedOut:
		return Load{}
	case pauseBefore(p, e) > 0:
		return Load{SlowShare: p.Load.SlowShare + 2*(1-p.Load.SlowShare)/loadWindow, SampledAt: p.Load.SampledAt}
	case e.Kind != PongReceived || e.Store != p.Store || e.At < p.Load.SampledAt:
		return p.Load
	}

	slow := 0.0
	if e.Now-e.At > idleRoundTrip {
		slow = 1
	}

	return Load{SlowShare: p.Load.SlowShare + (slow-p.Load.SlowShare)/loadWindow, SampledAt: e.Now}
}

// pauseBefore returns how long this process was paused before a tick, or 0.
func pauseBefore(p *Session, e *Event) int64 {
	if gap := e.Now - p.LastTick; e.Kind == Ticked && p.LastTick > 0 && gap > shard.PauseGap {
		return gap
	}

	return 0
}

// nextSlack returns the time, in ns, to add to the timeouts for the peer (rule R30). On a saturated machine, pings slow
// down well before any of them times out. The slack therefore follows their round-trip times, as TCP's retransmission
// timeout does. p.Load must not include the event yet.
func nextSlack(p *Session, e *Event) int64 {
	calm := p.Load.SlowShare < calmLoad
	sustained := p.Load.SlowShare >= sustainedLoad
	pause := pauseBefore(p, e)

	switch {
	case e.Kind == LinkBroken && !e.TimedOut: // the peer closed the connection, so it has probably exited
		return 0
	case pause > 0 && sustained: // in a round trip, both processes may be paused twice
		return max(p.Slack, min(4*pause, maxSlack))
	case e.Kind == Ticked && calm && p.Slack > briefSlack:
		return max(briefSlack, p.Slack-(e.Now-p.LastTick)/calmDecay)
	case e.Kind == Ticked:
		return max(0, p.Slack-(e.Now-p.LastTick)/slackDecay)
	case e.Kind != PongReceived || e.Store != p.Store:
		return p.Slack
	}

	trip := e.Now - e.At
	wanted := slackFactor * (trip - idleRoundTrip)

	// Unlike a round trip, the silence before this pong also covers pings that were lost with a connection.
	silence := e.Now - p.Load.SampledAt
	falselySuspected := silence > p.Timing.Silent && silence < maxStall

	switch {
	case e.Patience > 0 && p.Slack <= briefSlack: // the load on the other neighbours affects one that has just returned
		return briefSlack + e.Patience
	case sustained && falselySuspected:
		return max(p.Slack, min(max(wanted, 2*silence), maxSlack))
	case trip > p.Timing.Grace+p.Slack: // such a long round trip indicates an outage rather than load
		return p.Slack
	case sustained:
		return max(p.Slack, min(wanted, maxSlack))
	}

	return max(p.Slack, min(wanted, briefSlack))
}

// patience returns the part of a session's slack that only sustained load causes. It is 0 on a quiet machine.
func patience(p *Session) int64 { return max(0, p.Slack-briefSlack) }

// Patience returns how much later than usual any other node's messages may be because of sustained load, in ns. It
// ignores an absent peer, whose session cannot notice that the load has ended.
func Patience(sessions Sessions) (longest int64) {
	for _, p := range sessions {
		if p != nil && p.PeerPresent {
			longest = max(longest, patience(p))
		}
	}

	return longest
}
