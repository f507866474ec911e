package rest

import (
	"cmp"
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
	"tandem/wire/host"
)

var errShardsEmptied = errors.New("concurrent deletes kept emptying the shards that this page was read from; retry")

// listParameters are the query parameters of GET /api/user.
var listParameters = append([]string{"offset", "limit", "after", "id", "email", "group", "include"},
	api.SearchParameters...)

// countParameters are the query parameters of GET /api/user/count. Only a lookup can count a search.
var countParameters = append([]string{"email", "group"}, api.SearchParameters...)

const uncountable = "a search has no count, because one request cannot scan all users; list its pages and count those"

// countUsers handles GET /api/user/count.
func countUsers(service *Service, c *call) response {
	filter, badParams := api.ParseFilter(c.query)
	if searching := rejectSearch(c.query, uncountable); searching != nil {
		l, _ := planLookup(c, &service.Router.Views.Load().Constraints)
		return unverifiedOr(&l, problem(api.CodeInvalidParameter, uncountable, searching...))
	}
	if invalid := parameterProblem(append(c.badParams, badParams...)); invalid != nil {
		return *invalid
	}

	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, classOf(filter), noShard, 0), c.req) {
		return *rejectionFor(&c.pass)
	}
	endPhase(c, router.PhaseGateway)

	deadline := c.start + int64(service.Config.Deadline)
	excluded := router.NewExclusions()
	counts, err := router.CountAll(service.Router, filter, excluded, int(c.requestID[0]), deadline)
	endPhase(c, phaseCounts)
	if errors.Is(err, router.ErrNoIndex) {
		l, _ := planLookup(c, &service.Router.Views.Load().Constraints)
		return unverifiedOr(&l, queryProblem(filter, err))
	}
	if err != nil {
		return queryProblem(filter, err)
	}

	resp := countResponse(counts.Total, counts.NodesTouched)
	resp.unique = uniqueFields(service)

	return resp
}

func countResponse(count uint64, nodesTouched int) response {
	body := strconv.AppendUint([]byte(`{"count":`), count, 10)
	return response{status: http.StatusOK, body: append(body, "}\n"...), nodesTouched: nodesTouched}
}

// uniqueFields returns the value of api.UniqueHeader.
func uniqueFields(service *Service) string {
	var fields []string
	for _, c := range service.Router.Views.Load().Constraints.List {
		if c.State != shard.Dropping {
			fields = append(fields, c.Field)
		}
	}

	return api.FormatUniqueFields(fields)
}

// listUsers handles GET /api/user. It counts the users of each shard, plans the page from those counts, and reads it
// from the nodes that supplied the counts. If a read fails, it starts over without the replica that failed.
func listUsers(service *Service, c *call) response {
	query, badParams := api.ParseListQuery(c.query)
	if invalid := parameterProblem(append(c.badParams, badParams...)); invalid != nil {
		return *invalid
	}

	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, classOf(query.Filter), noShard, 0), c.req) {
		return *rejectionFor(&c.pass)
	}

	deadline := c.start + int64(service.Config.Deadline)

	// Take one of the --lists slots, which limit the memory for pages. A lookup by email needs one only if it turns out
	// to have many matches.
	hasSlot := !router.IsLookup(query.Filter)
	if hasSlot {
		if failed := awaitListSlot(service, deadline); failed != nil {
			return *failed
		}
	}
	defer func() {
		if hasSlot {
			<-service.lists
		}
	}()
	endPhase(c, router.PhaseGateway)

	firstShard := 0
	if query.After != "" {
		firstShard, _ = shard.ShardOf(service.Router.Layout, query.After)
	}

	excluded := router.NewExclusions()
	var lastErr error
	for host.Clock() < deadline {
		counts, err := router.CountAll(service.Router, query.Filter, excluded, int(c.requestID[0]), deadline)
		endPhase(c, phaseCounts)
		if errors.Is(err, router.ErrNoIndex) {
			l, _ := planLookup(c, &service.Router.Views.Load().Constraints)
			return unverifiedOr(&l, queryProblem(query.Filter, err))
		}
		if err != nil {
			return queryProblem(query.Filter, withEarlier(err, lastErr))
		}

		if !hasSlot && !router.IsSmallLookup(counts) {
			if failed := awaitListSlot(service, deadline); failed != nil {
				return *failed
			}
			hasSlot = true
			endPhase(c, router.PhaseGateway)
		}

		frames, nextShard := router.PlanPage(service.Router.Layout, query, firstShard, counts)
		users, total, failedFrame, err := router.ReadPage(service.Router, frames, counts, query.Limit, deadline)
		endPhase(c, phasePages)
		if router.IsFinal(err) {
			return queryProblem(query.Filter, err)
		}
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

		body, lastID := api.EncodePage(users, includeOf(service, c))
		resp := response{status: http.StatusOK, body: body, nodesTouched: counts.NodesTouched,
			totalCount: strconv.FormatUint(total, 10), link: api.LinkHeader(query, total, uint64(len(users)), lastID, more)}
		// Like a GET by id, a lookup by email needs no buffer reservation if its response is small.
		if !hasSlot && len(body) <= api.SmallBodyBytes {
			return resp
		}

		reserved, failed := reserve(service, len(body), deadline)
		if failed != nil {
			return *failed
		}
		resp.reservation = reserved

		return resp
	}

	lastErr = cmp.Or(lastErr, errShardsEmptied)
	return queryProblem(query.Filter, router.FailureError(true, lastErr))
}

// withEarlier adds to the error of a count why reading the page failed before it, if it did. The count may fail only
// because that failure has excluded a replica.
func withEarlier(err, earlier error) error {
	if earlier == nil {
		return err
	}
	return fmt.Errorf("%w; %w", err, earlier)
}

// includeOf returns what a list adds to its users.
func includeOf(service *Service, c *call) api.Include {
	if !c.meta {
		return api.Include{}
	}
	return api.Include{Meta: true, TagSuffix: shard.TagSuffix(service.Router.Views.Load().Cluster)}
}

// classOf returns the admission class of a count or a list.
func classOf(filter shard.Filter) admit.Class {
	if router.IsLookup(filter) {
		return admit.Lookup
	}
	return admit.List
}

// awaitListSlot takes a slot of service.lists, or returns an error response at the deadline.
func awaitListSlot(service *Service, deadline int64) *response {
	timeout := time.NewTimer(time.Duration(deadline - host.Clock()))
	defer timeout.Stop()

	select {
	case service.lists <- struct{}{}:
		return nil
	case <-timeout.C:
		detail := fmt.Sprintf("%v: too many other lists are in flight (--lists %d)", router.ErrDeadline, cap(service.lists))
		return newProblem(api.CodeOverloaded, detail)
	}
}

// queryProblem returns the response to a count or a list that failed. Its detail goes into logs and traces, so it must
// not quote the email.
func queryProblem(filter shard.Filter, err error) response {
	switch {
	case errors.Is(err, router.ErrNoIndex):
		name := shard.IndexNames[shard.IndexFor(&filter)]
		return problem(api.CodeNoIndex,
			fmt.Sprintf("finding users by %s needs an index; create it with `tandem index create %[1]s` (%v)", name, err))

	case errors.Is(err, router.ErrTooMany):
		return problem(api.CodeTooManyMatches, fmt.Sprintf("too many users have this email: more than %d in one "+
			"shard; list without the email parameter, and filter in the client", shard.MaxEmailMatches))

	case errors.Is(err, router.ErrBackfilling):
		return problem(api.CodeIndexBuilding, err.Error())
	}

	return problem(api.CodeUnavailable, err.Error())
}
