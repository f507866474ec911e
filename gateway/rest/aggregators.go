package rest

import (
	"net/http"
	"strings"
	"time"

	"tandem/gateway/forward"
	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
)

// preferAggregator wraps the handler that reads a user from its shard. If the gateway has aggregators, it first asks
// the user's aggregator and waits up to --attempt-timeout. Unless judgeReply prefers its reply, the user is read from
// the shard.
func preferAggregator(fromShard handler) handler {
	return func(service *Service, c *call) response {
		if service.Aggregators == nil || shard.CheckID(c.pathID) != nil {
			return fromShard(service, c)
		}

		// Ask the aggregator.
		s, _ := shard.ShardOf(service.Router.Layout, c.pathID)
		aggregator := &service.Aggregators[s%len(service.Aggregators)]
		deadline := c.start + int64(service.Config.Deadline)
		mayForward := !wantsCurrent(c.req.Header) && !c.include.Private && !c.query.Has("fields")

		asked := host.Clock() // c.start is an estimate, and an early one would extend the lease
		var pending <-chan forward.Reply
		if mayForward {
			pending = forward.Read(aggregator, c.pathID, c.include.Meta, service.Config.Deadline)
		}
		attemptEnd := min(asked+int64(service.Router.Config.Try), deadline)
		reply, pending := awaitReply(pending, attemptEnd)
		if preferred, _ := judgeReply(service, reply, asked); preferred {
			aggregator.Served.Inc()
			return replyResponse(c.pathID, reply, aggregator.ReadFrom)
		}

		// Read from the shard instead.
		resp := fromShard(service, c)
		if resp.status < http.StatusInternalServerError {
			if mayForward {
				aggregator.Bypassed.Inc()
			}
			resp.readFrom = api.ReadFromShard
			return resp
		}

		// That has failed, so settle for a late or stale reply. Judge it again, because even a failed read may have
		// brought new private attributes.
		if pending != nil {
			reply, _ = awaitReply(pending, deadline)
		}
		if _, allowed := judgeReply(service, reply, asked); !allowed {
			return resp
		}
		aggregator.Served.Inc()

		return replyResponse(c.pathID, reply, aggregator.ReadFrom)
	}
}

// judgeReply reports whether an aggregator's reply is preferred to a read from the shard, and whether it is at least
// allowed if that read fails. Without a lease at the time of asking, the gateway and the aggregator may both have
// missed a new private attribute (rule R86). A cluster that had none takes that risk, so that reads outlast all nodes.
func judgeReply(service *Service, reply forward.Reply, asked int64) (preferred, allowed bool) {
	leased := router.HasLease(service.Router, asked)
	set := service.Router.Views.Load() // after HasLease, so that it is at least as recent as the lease
	if !reply.Usable() || !forward.Hides(reply, set.Private) {
		return false, false
	}
	allPublic := set.Heard && len(set.Private.Keys) == 0

	return leased && !reply.Disconnected, leased || allPublic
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

	var timeout <-chan time.Time
	if len(pending) == 0 { // prefer a reply that has arrived, even if the time is up too
		timeout = time.After(time.Duration(until - host.Clock()))
	}

	select {
	case reply := <-pending:
		return reply, nil
	case <-timeout:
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
