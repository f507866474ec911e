package leadership

import (
	"math"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/lease"
)

// never is a time that the clock does not reach.
const never = int64(math.MaxInt64)

// tickSchedule serves the ticks of all lease sessions from one timer. Times are in ns on the node's clock.
type tickSchedule struct {
	timer   *time.Timer
	firesAt int64                 // never while the timer is not armed
	due     [shard.MaxNodes]int64 // by peer: when its session needs a tick; 0 if it has yet to request one
}

// newTickSchedule returns a schedule in which all sessions tick immediately.
func newTickSchedule() tickSchedule { return tickSchedule{timer: time.NewTimer(0)} }

// requestTick schedules a tick for a peer's session, unless an earlier one is pending. So a stream of other events
// cannot postpone a tick.
func requestTick(ticks *tickSchedule, peer int, at int64) {
	if ticks.due[peer] == 0 || at < ticks.due[peer] {
		ticks.due[peer] = at
	}
}

// armTimer makes the timer fire no later than the earliest tick.
func armTimer(ticks *tickSchedule, sessions lease.Sessions) {
	earliest := never
	for peer, session := range sessions {
		if needsTicks(session) {
			earliest = min(earliest, ticks.due[peer])
		}
	}

	if earliest < ticks.firesAt {
		ticks.firesAt = earliest
		ticks.timer.Reset(time.Duration(earliest - host.Clock()))
	}
}

// appendDueTicks appends a tick for each session that needs one, after the timer has fired.
func appendDueTicks(inputs []bus.LeaseEvent, ticks *tickSchedule, sessions lease.Sessions) []bus.LeaseEvent {
	now := max(ticks.firesAt, host.Clock()) // the timer runs on another clock, and may be early by this one
	ticks.firesAt = never

	for peer, session := range sessions {
		if needsTicks(session) && ticks.due[peer] <= now {
			ticks.due[peer] = 0
			inputs = append(inputs, bus.LeaseEvent{Peer: peer, Event: lease.Event{Kind: lease.Ticked}})
		}
	}

	return inputs
}

// needsTicks reports whether an element of lease.Sessions is a session with another node.
func needsTicks(session *lease.Session) bool { return session != nil && session.Peer != session.Self }
