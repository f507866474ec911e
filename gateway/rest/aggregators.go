package rest

import (
	"net/http"
	"strings"
	"time"

	"tandem/gateway/api"
	"tandem/gateway/forward"
	"tandem/shard"
	"tandem/wire/host"
)

// preferAggregator wraps the handler that reads a user from its shard. If the gateway has aggregators, it first asks
// the user's aggregator and waits up to --attempt-timeout. If the aggregator takes longer or its copy of the shard
// is stale, the user is read from the shard, and the aggregator's response is used only if that read fails.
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
			pending = forward.Read(aggregator, c.pathID, c.meta, service.Config.Deadline)
		}
		attemptEnd := min(host.Clock()+int64(service.Router.Config.Try), deadline)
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

// wantsCurrent reports whether a request forbids a stale response (RFC 9111, sections 5.2.1 and 5.4). Any max-age
// counts as forbidding one, because an aggregator cannot guarantee how old its data is.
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

// awaitReply waits for an aggregator's reply until a time on the boot-time clock. If no reply has arrived by then, it
// returns the channel pending, so that the caller can wait again; otherwise the returned channel is nil.
func awaitReply(pending <-chan forward.Reply, until int64) (forward.Reply, <-chan forward.Reply) {
	if pending == nil {
		return forward.Reply{}, nil
	}
	if len(pending) > 0 { // prefer a reply that has arrived, even if the time is up too
		return <-pending, nil
	}

	select {
	case reply := <-pending:
		return reply, nil
	case <-time.After(time.Duration(until - host.Clock())):
		return forward.Reply{}, pending
	}
}

// replyResponse returns the response that the shard would have given for the same version of the user.
func replyResponse(id string, reply forward.Reply, readFrom string) response {
	resp := response{status: http.StatusOK, body: reply.Body, etag: reply.ETag}
	if reply.Status == http.StatusNotFound {
		resp = problem(api.CodeUserNotFound, "user "+id+" not found")
	} else if list, _ := api.ParseTags(reply.ETag, false); len(list.Tags) == 1 {
		resp.version = list.Tags[0]
	}

	resp.readFrom = readFrom
	if reply.Disconnected {
		resp.disconnected = "true"
	}

	return resp
}
