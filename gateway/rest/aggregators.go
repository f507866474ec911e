package rest

import (
	"net/http"
	"strings"
	"time"

	"tandem/gateway/api"
	"tandem/gateway/forward"
	"tandem/shard"
	"tandem/wire/proc"
)

// preferAggregator wraps the handler that reads a user from its shard. If the gateway has aggregators, the user's
// aggregator gets one attempt's time to respond first. A response that comes later, or from an aggregator that has lost
// the feed, is used only if the shard fails too.
func preferAggregator(fromShard handler) handler {
	return func(service *Service, c *call) response {
		if service.Aggregators == nil || shard.CheckID(c.pathID) != nil {
			return fromShard(service, c)
		}

		s, _ := shard.ShardOf(service.Router.Layout, c.pathID)
		aggregator := &service.Aggregators[s%len(service.Aggregators)]
		deadline := c.start + int64(service.Config.Deadline)
		mayForward := !wantsCurrent(c.req.Header)

		var pending <-chan forward.Reply
		if mayForward {
			pending = forward.Read(aggregator, c.pathID, service.Config.Deadline)
		}
		attemptEnd := min(proc.Clock()+int64(service.Router.Config.Try), deadline)
		reply, pending := awaitReply(pending, attemptEnd)

		if !reply.Usable() || reply.Disconnected {
			resp := fromShard(service, c)
			failed := resp.status >= http.StatusInternalServerError
			if failed && pending != nil {
				reply, _ = awaitReply(pending, deadline)
			}

			if !failed && mayForward {
				aggregator.Bypassed.Inc()
			}
			if !failed {
				resp.readFrom = api.ReadFromShard
			}
			if !failed || !reply.Usable() {
				return resp
			}
		}

		aggregator.Served.Inc()

		return replyResponse(c.pathID, reply, aggregator.ReadFrom)
	}
}

// wantsCurrent reports whether a request forbids a stale response (RFC 9111, sections 5.2.1 and 5.4). An aggregator
// cannot promise any particular age, so every max-age does.
func wantsCurrent(header http.Header) bool {
	for _, name := range [...]string{"Cache-Control", "Pragma"} {
		for directive := range strings.SplitSeq(strings.Join(header[name], ","), ",") {
			directive = strings.ToLower(strings.TrimSpace(directive))
			if directive == "no-cache" || strings.HasPrefix(directive, "max-age=") {
				return true
			}
		}
	}

	return false
}

// awaitReply waits for a reply until a time on the boot-time clock. It returns the channel if that is still pending.
func awaitReply(pending <-chan forward.Reply, until int64) (forward.Reply, <-chan forward.Reply) {
	if pending == nil {
		return forward.Reply{}, nil
	}
	if len(pending) > 0 { // the time may be up as well
		return <-pending, nil
	}

	select {
	case reply := <-pending:
		return reply, nil
	case <-time.After(time.Duration(until - proc.Clock())):
		return forward.Reply{}, pending
	}
}

// replyResponse returns the response that the shard would have given for the same version of the user.
func replyResponse(id string, reply forward.Reply, readFrom string) response {
	if reply.Status == http.StatusNotFound {
		resp := problem(http.StatusNotFound, "user "+id+" not found")
		resp.readFrom = readFrom
		return resp
	}

	resp := response{status: http.StatusOK, body: reply.Body, etag: reply.ETag, readFrom: readFrom}
	if list, _ := api.ParseTags(reply.ETag, false); len(list.Tags) == 1 {
		resp.version = list.Tags[0]
	}

	return resp
}
