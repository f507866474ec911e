package replica

import (
	"slices"
	"time"

	"tandem/shard"
)

// A write that the leader cannot begin yet waits in the shard's queue (rule R124). It waits for room in the log, or for
// its loop's next turn. Nothing has been decided about it, so to the protocol it is a request that has yet to arrive.
//
//  1. It gets a ticket (enqueue), and the writes that follow it in its lane get later ones (mustQueue).
//  2. The node passes it to Step again when it can begin (Resume).
//  3. If its attempt ends first, that is refused, but the ticket stays for the retry (expireTickets).

// Lane is a class of writes, as a set of the bits below. Writes wait only behind those of their own lane.
type Lane uint8

// The bits of a Lane.
const (
	largeLane  Lane = 1 << iota // the log has less room for these (invariant I6)
	costlyLane                  // these have a filter or edits that may take milliseconds

	laneCount = 1 << iota
)

// Turn is the time, in ns, that a loop has spent on the writes of each lane since it last sent its effects.
type Turn [laneCount]int64

const (
	// laneTime is how much of a turn each lane may take. The loop also acks other leaders' writes, which are overdue
	// after StoredFor.
	laneTime = int64(4 * time.Millisecond)

	// The cost of a write is counted in bytes read. A pass that parses the elements of an array is much slower.
	costlyBytes = 64 << 10
	arrayPasses = 128

	maxTickets = 1024
	ticketLife = int64(time.Second) // how long a ticket waits for a retry; clients pause far less
)

// Ticket is a write's place in the queue.
type Ticket struct {
	Asked   *Event          // the attempt that waits; nil between two attempts
	Request shard.RequestID // zero for a hidden write, whose attempts cannot be told from other writes
	Lane    Lane
	Until   int64  // when the attempt is refused, or else when the ticket is dropped
	Reason  string // for the refusal
}

// IsSpent reports whether some lane must wait for the next turn.
func IsSpent(turn *Turn) bool { return slices.Max(turn[:]) >= laneTime }

// laneOf returns the lane of a change to the user current.
func laneOf(c *shard.Change, current *shard.Record) (lane Lane) {
	given := len(c.Name) + len(c.Email) + len(c.Attributes)
	passes := len(c.If) + len(c.Edits)
	for i := range c.Edits {
		given += len(c.Edits[i].Value)
		if c.Edits[i].Op != shard.Increment {
			passes += arrayPasses
		}
	}

	size := max(shard.RecordText(current), given)
	if size > largeText {
		lane |= largeLane
	}
	if size*passes > costlyBytes {
		lane |= costlyLane
	}

	return lane
}

// ticketOf returns the index of a write's ticket, or the length of the queue if it has none.
func ticketOf(r *State, c *shard.Change) int {
	for i := range r.Queue {
		if r.Queue[i].Request == c.Request && shard.WritesUser(c.Op) {
			return i
		}
	}

	return len(r.Queue)
}

// mustQueue returns why a write may not be evaluated yet, or "" if it may.
func mustQueue(r *State, e *Event, lane Lane) string {
	if e.Turn[lane] >= laneTime {
		return "the node is busy with earlier writes of the same cost"
	}
	if e.Resumed {
		return ""
	}

	for i := range r.Queue[:ticketOf(r, &e.Change)] {
		if t := &r.Queue[i]; t.Asked != nil && t.Lane == lane {
			return t.Reason
		}
	}

	return ""
}

// enqueue makes a write wait, in the place of its earlier attempts if it has one.
func enqueue(r *State, e *Event, lane Lane, reason string, out []Effect) []Effect {
	ticket := Ticket{Asked: e, Lane: lane, Until: e.Now + WaitFor, Reason: reason}
	if shard.WritesUser(e.Change.Op) {
		// The refusal must arrive before the client's timeout, or the client would not know that nothing was executed.
		ticket.Request = e.Change.Request
		ticket.Until = min(ticket.Until, e.Deadline-e.Ahead-2*TellEvery)
	}

	at := ticketOf(r, &e.Change)
	switch {
	case at == maxTickets:
		return append(out, refuse(e, shard.Busy, reason))
	case at == len(r.Queue):
		r.Queue = append(r.Queue, Ticket{})
	case r.Queue[at].Asked != nil: // one attempt is enough, and the client waits for its latest
		out = endAttempt(&r.Queue[at], e.Now, out)
	}

	r.Queue[at] = ticket
	if e.Now >= ticket.Until {
		out = endAttempt(&r.Queue[at], e.Now, out)
	}

	return setAlarm(r, out)
}

// endAttempt refuses the attempt that waits with a ticket, and keeps the place for a retry.
func endAttempt(t *Ticket, now int64, out []Effect) []Effect {
	out = append(out, refuse(t.Asked, shard.Busy, t.Reason))
	t.Asked, t.Until = nil, now+ticketLife

	return out
}

// Resume takes the oldest write that can begin out of the queue, and returns nil if there is none. The node must pass
// it to Step like a new request. It calls Resume after every turn's events, until the result is nil.
func Resume(r *State, turn *Turn, now int64) *Event {
	var blocked [laneCount]bool
	for i := range r.Queue {
		t := &r.Queue[i]
		if t.Asked == nil || blocked[t.Lane] || turn[t.Lane] >= laneTime {
			continue
		}
		if refusal, _ := checkCapacity(r, now, t.Lane&largeLane != 0); refusal == shard.Busy {
			blocked[t.Lane] = true
			continue
		}

		// The ticket stays, because the write may have to wait again.
		e := t.Asked
		t.Asked, t.Until = nil, now+ticketLife
		e.Resumed, e.More = true, false
		e.Turn = *turn

		return e
	}

	return nil
}

// dropTicket ends the place of a write that has been decided, unless another of its attempts waits there.
func dropTicket(r *State, e *Event) {
	if at := ticketOf(r, &e.Change); at < len(r.Queue) && r.Queue[at].Asked == nil {
		r.Queue = slices.Delete(r.Queue, at, at+1)
	}
}

// expireTickets refuses the attempts that can wait no longer, and drops the tickets whose clients have not returned.
func expireTickets(r *State, now int64, out []Effect) []Effect {
	kept := r.Queue[:0]
	for _, t := range r.Queue {
		if t.Asked != nil && now >= t.Until {
			out = endAttempt(&t, now, out)
		}

		awaitsRetry := now < t.Until && t.Request != shard.RequestID{}
		if t.Asked != nil || awaitsRetry {
			kept = append(kept, t)
		}
	}
	clear(r.Queue[len(kept):])
	r.Queue = kept

	if len(kept) == 0 {
		return out
	}

	return setAlarm(r, out)
}
