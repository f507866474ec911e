package router

import (
	"time"

	"tandem/gateway/api"
	"tandem/wire"
	"tandem/wire/proc"
)

// A busy gateway holds requests back while the node has not begun to answer what was sent last, as Nagle's algorithm
// does (RFC 896). They then share a system call, a turn of the node and a sync, which saves more time than they wait.
const (
	holdFrom = 24                   // requests of clients under way, from which on a gateway is busy
	holdFor  = 2 * time.Millisecond // at most, so that a slow request holds no others up
)

// outgoing is what a link sends by a session.
type outgoing struct {
	frames   []byte             // to be sent next
	pending  map[uint64]request // by request id: those that wait for an answer
	last     uint64             // the last request id
	scratch  *wire.Message      // is overwritten: messages themselves are shared and stay as they are
	awaited  uint64             // the request id whose answer further requests are held for; 0 for none
	holdOver *time.Timer        // rings when they go without it
}

// appendRequests appends the frames of first and of what else is waiting, and notes who waits for the answers.
func appendRequests(link *Link, s session, first request, out outgoing) outgoing {
	now := proc.Clock()
	for r := first; ; {
		if len(out.pending) < linkPending {
			out.last++
			r.written = max(now, r.try.sent) // it may have come in meanwhile
			out.pending[out.last] = r
			*out.scratch = *r.message
			out.scratch.ID, out.scratch.Deadline = out.last, r.try.until+s.offset // only a write's frame bears it
			if r.conditions != nil {
				out.scratch.Match = wireCondition(r.conditions.IfMatch, s.tagSuffix)
				out.scratch.Unless = wireCondition(r.conditions.IfNoneMatch, s.tagSuffix)
			}
			out.frames = s.codec.AppendFrame(out.frames, out.scratch)
		} else {
			r.reply <- reply{err: queueFull(link.Name), try: r.try, to: r.to}
		}
		if len(out.frames) > wire.PageBytes {
			return out
		}
		select {
		case r = <-link.In:
		default:
			return out
		}
	}
}

// holdBehind begins a hold if the gateway is busy, with active requests under way. The next frame's answer ends it.
func holdBehind(out outgoing, active int) outgoing {
	if active >= holdFrom {
		out.awaited = out.last + 1
		out.holdOver.Reset(holdFor)
	}
	return out
}

// unlessHeld returns the requests that wait to be sent, or nil while they are held.
func unlessHeld(in chan request, out outgoing) chan request {
	if _, held := out.pending[out.awaited]; held {
		return nil
	}
	return in
}

// wireCondition returns a precondition as it is sent to the cluster with this tag suffix: without the tags of other
// clusters. The link calls it, because the gateway may turn to another cluster between two tries of a request.
func wireCondition(list api.TagList, suffix string) wire.Condition {
	w := wire.Condition{Kind: uint8(list.Kind)}
	for _, tag := range list.Tags {
		if tag.Suffix == suffix {
			w.Versions = append(w.Versions, wire.LogPosition(tag.Position))
		}
	}

	return w
}
