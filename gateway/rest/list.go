package rest

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire/proc"
)

var errShardsEmptied = errors.New("concurrent deletes kept emptying the shards of the page")

// countUsers handles GET /api/user/count.
func countUsers(service *Service, c *call) response {
	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.List, noShard, 0), c.req) {
		return *rejectionFor(&c.pass)
	}
	endPhase(c, router.PhaseGateway)

	deadline := c.start + int64(service.Config.Deadline)
	excluded := router.NewExclusions()
	counts, err := router.CountAll(service.Router, excluded, int(c.requestID[0]), deadline)
	endPhase(c, phaseCounts)
	if err != nil {
		return problem(http.StatusServiceUnavailable, err.Error())
	}

	body := strconv.AppendUint([]byte(`{"count":`), counts.Total, 10)
	return response{status: http.StatusOK, body: append(body, "}\n"...), nodesTouched: counts.NodesTouched}
}

// listUsers handles GET /api/user. It counts the users of each shard, plans the page from those counts, and reads it
// from the nodes that supplied the counts. If a read fails, it starts over without the replica that failed.
func listUsers(service *Service, c *call) response {
	query, badParams := api.ParseListQuery(c.query)
	if invalid := parameterProblem(append(c.badParams, badParams...)); invalid != nil {
		return *invalid
	}

	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.List, noShard, 0), c.req) {
		return *rejectionFor(&c.pass)
	}

	deadline := c.start + int64(service.Config.Deadline)
	timeout := time.NewTimer(time.Duration(deadline - proc.Clock()))
	defer timeout.Stop()

	select {
	case service.lists <- struct{}{}:
		defer func() { <-service.lists }()
	case <-timeout.C:
		detail := fmt.Sprintf("%v: %d other lists are in flight", router.ErrDeadline, cap(service.lists))
		return problem(http.StatusServiceUnavailable, detail)
	}
	endPhase(c, router.PhaseGateway)

	firstShard := 0
	if query.After != "" {
		firstShard, _ = shard.ShardOf(service.Router.Layout, query.After)
	}

	excluded := router.NewExclusions()
	lastErr := errShardsEmptied
	for proc.Clock() < deadline {
		counts, err := router.CountAll(service.Router, excluded, int(c.requestID[0]), deadline)
		endPhase(c, phaseCounts)
		if err != nil {
			return problem(http.StatusServiceUnavailable, err.Error())
		}

		frames, nextShard := router.PlanPage(service.Router.Layout, query, firstShard, counts)
		users, total, failedFrame, err := router.ReadPage(service.Router, frames, counts, query.Limit, deadline)
		endPhase(c, phasePages)
		if err != nil {
			service.Metrics.Retries.WithLabelValues(string(router.RetryCover)).Inc()
			router.Exclude(excluded, frames[failedFrame], err)
			lastErr = err
			continue
		}

		// An empty page would end paging by cursor early. If the page's shards were emptied after the count, skip them.
		more := nextShard < service.Router.Layout.Shards
		if query.Walk && len(users) == 0 && more {
			firstShard = nextShard
			continue
		}

		body, lastID := api.EncodePage(users)
		reserved, failed := reserve(service, len(body), deadline)
		if failed != nil {
			return *failed
		}

		return response{status: http.StatusOK, body: body, reservation: reserved, nodesTouched: counts.NodesTouched,
			totalCount: strconv.FormatUint(total, 10), link: api.LinkHeader(query, total, uint64(len(users)), lastID, more)}
	}

	return problem(http.StatusServiceUnavailable, router.FailureError(true, lastErr).Error())
}
