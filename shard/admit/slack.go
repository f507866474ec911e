package admit

import "time"

// The constants of a Slack. Times are in ns.
const (
	idleDelay   = int64(10 * time.Millisecond) // the longest delay that occurs on a quiet machine
	delayWeight = 4                            // so the sum grows only if delays fill a fortieth of the time
	maxSlack    = int64(time.Second)

	// The sum of the delays falls by a tenth of the time that passes, or faster if it would otherwise outlast calmFor.
	decayDivisor = 10
	calmFor      = int64(4 * time.Second)

	// oneFault is the most that one delay adds to the sum, and only the sum beyond it is slack. So after a single pause
	// on a quiet machine, the next fault is found as fast as ever.
	oneFault = int64(200 * time.Millisecond)
)

// Slack is the time that a gateway adds to the timeouts of a connection while delays keep occurring. Those timeouts
// find lost packets and dead nodes. On a busy machine they would also close good connections, with their responses.
type Slack struct {
	delays int64 // their weighted sum, which decays
	at     int64 // the time of the last one
}

// SlackAt returns the time to add, in ns.
func SlackAt(s Slack, now int64) int64 { return max(delaysAt(s, now)-oneFault, 0) }

// AddDelay returns the slack after a delay has ended.
func AddDelay(s Slack, delay, now int64) Slack {
	if delay <= idleDelay {
		return s
	}

	own := min(delay-idleDelay, now-s.at) // one stall delays several events, and must count once
	added := min(delayWeight*own, oneFault)

	return Slack{delays: min(delaysAt(s, now)+added, maxSlack+oneFault), at: now}
}

// delaysAt returns what is left of the sum of the delays.
func delaysAt(s Slack, now int64) int64 {
	calm := min(now-s.at, calmFor)
	return max(s.delays-max(calm/decayDivisor, s.delays*calm/calmFor), 0)
}
