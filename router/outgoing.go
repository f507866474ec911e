package router

import (
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

// A busy gateway holds requests back until the node starts to respond to the previous socket write, like Nagle's
// algorithm (RFC 896). The held requests then share one socket write, one iteration of the node's loop and one fsync.
// The sharing saves more time than the holding costs.
const (
	BusyFrom = 24                   // the gateway is busy if this many client requests are in flight
	maxHold  = 2 * time.Millisecond // the longest time for which requests are held back
)

// outgoing tracks the requests that a session has sent.
type outgoing struct {
	pending   map[uint64]request // by frame id
	surveys   []waitingSurvey    // oldest first
	lastID    uint64             // the id of the latest frame
	scratch   *wire.Message      // a copy of the message being encoded, because the original is read-only
	heldFor   uint64             // the id of the frame whose response ends the current hold on requests; 0 for none
	holdTimer *time.Timer        // releases the held requests after maxHold
}

// encodeRequests appends the frames of request r and of those queued behind it, up to about wire.PageBytes. It uses r
// to hold each of them. A request that cannot be sent gets its reply immediately.
func encodeRequests(frames []byte, link *Link, s *session, out *outgoing, r *request) []byte {
	now := host.Clock()

	firstID, surveys := out.lastID+1, len(out.surveys)
	hasGet := false

	for more := true; more; more = len(frames) <= wire.PageBytes && pollRequest(link, r) {
		m := r.message
		size := 0
		if m != nil && m.Kind != wire.Get && m.Kind != wire.Write { // Do has measured those
			size = wire.Measure(wire.NewMeter(), m)
		}

		switch {
		case size > wire.MaxRequest:
			failRequest(link, r, tooLargeError(size))
		case len(out.pending) >= maxPending:
			failRequest(link, r, queueFullError(link.name))
		case m == nil:
			out.surveys = append(out.surveys, waitingSurvey{reply: r.reply, to: r.to, revision: r.survey, firstID: firstID})
		case m.Kind == wire.Write && r.attempt.period == shard.Period{}: // it was made before the link knew the clock
			failRequest(link, r, justConnectedError(link.name))
		default:
			hasGet = hasGet || m.Kind == wire.Get
			frames = s.codec.AppendFrame(frames, addPending(out, r, s, now))
		}
	}

	// The outcome of a write would decide the surveys too, but only after the disks.
	if len(out.surveys) > surveys && !hasGet {
		*r = request{message: &wire.Message{Kind: wire.Count}}
		frames = s.codec.AppendFrame(frames, addPending(out, r, s, now))
	}

	return frames
}

// addPending assigns a frame id to a request and records it as pending. It returns the message to encode, which is
// valid until the next call.
func addPending(out *outgoing, r *request, s *session, now int64) *wire.Message {
	out.lastID++
	r.written = max(now, r.attempt.sent) // now may have been read before this request was queued
	out.pending[out.lastID] = *r

	m := out.scratch
	*m = *r.message
	m.ID = out.lastID
	m.Earliest, m.Deadline = r.attempt.period.Earliest, r.attempt.period.Deadline // only write frames carry these
	if r.survey != 0 {
		m.Survey, m.Epoch = r.survey, r.epoch
	}
	if r.conditions != nil {
		m.Match = wireCondition(r.conditions.IfMatch, s.tagSuffix)
		m.Unless = wireCondition(r.conditions.IfNoneMatch, s.tagSuffix)
	}
	return m
}

// wireCondition converts an If-Match or If-None-Match list to wire format. It keeps only the entity tags with the given
// suffix, that is, those issued by the node's cluster. The link converts the list for each attempt, because the gateway
// may not have chosen a cluster when the request arrives.
func wireCondition(list api.TagList, suffix string) shard.Condition {
	c := shard.Condition{Kind: list.Kind}
	for _, tag := range list.Tags {
		if tag.Suffix == suffix {
			c.Versions = append(c.Versions, tag.Position)
		}
	}
	return c
}

// pollRequest receives the next queued request into r, and reports whether there was one.
func pollRequest(link *Link, r *request) bool {
	select {
	case *r = <-link.requests:
		return true
	default:
		return false
	}
}

// holdIfBusy starts holding requests back if the gateway is busy. The hold ends with the response to the next frame
// sent, or after maxHold.
func holdIfBusy(out *outgoing, isBusy bool) {
	if isBusy {
		out.heldFor = out.lastID + 1
		out.holdTimer.Reset(maxHold)
	}
}

// unlessHeld returns the channel requests, or nil while requests are held back, which disables its select case.
func unlessHeld(requests chan request, out *outgoing) chan request {
	if _, held := out.pending[out.heldFor]; held {
		return nil
	}
	return requests
}
