package rest

import (
	"errors"
	"net/http"
	"net/url"
	"slices"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire/host"
)

// searchShare says that a search scans for a third of the deadline. The rest is for a slow node and for the response.
const searchShare = 3

// isSearch reports whether a list has a search parameter.
func isSearch(query url.Values) bool { return len(api.SearchParametersIn(query)) > 0 }

// searchUsers handles GET /api/user with a search parameter. Like a list, it first counts the users, which finds a node
// that can serve each shard. If a node fails later, the search continues without it.
func searchUsers(service *Service, c *call) response {
	query, badParams := api.ParseListQuery(c.query)
	var badSearch []api.FieldError
	query.Search, badSearch = api.ParseSearch(c.query)
	if c.query.Has("offset") {
		badSearch = append(badSearch, api.FieldError{Field: "offset", Detail: "a search scans the users, so it cannot " +
			`begin at an offset; follow the Link header's rel="next"`})
	}
	if invalid := parameterProblem(slices.Concat(c.badParams, badParams, badSearch)); invalid != nil {
		return *invalid
	}

	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.List, noShard, 0), c.req) {
		return *rejectionFor(&c.pass)
	}

	deadline := c.start + int64(service.Config.Deadline)
	if failed := awaitListSlot(service, deadline); failed != nil {
		return *failed
	}
	defer func() { <-service.lists }()
	endPhase(c, router.PhaseGateway)

	until := c.start + int64(service.Config.Deadline)/searchShare
	page := router.SearchPage{After: query.After}
	excluded := router.NewExclusions()
	var counts router.ShardCounts
	var err error
	for {
		var countErr error
		counts, countErr = router.CountAll(service.Router, shard.Filter{}, excluded, int(c.requestID[0]), deadline)
		endPhase(c, phaseCounts)
		if countErr != nil {
			return queryProblem(query.Filter, withEarlier(countErr, err))
		}

		var failed router.NodeFrame
		page, failed, err = router.Search(service.Router, &query, page, counts, until, deadline)
		endPhase(c, phasePages)
		if errors.Is(err, router.ErrNoSearch) {
			return problem(api.CodeNoSearch, err.Error())
		}
		if err == nil || page.After != query.After { // after a failure, the next page continues at another node
			break
		}
		if host.Clock() >= deadline {
			return problem(api.CodeUnavailable, router.FailureError(true, err).Error())
		}

		service.Metrics.Retries.WithLabelValues(string(router.RetryCover)).Inc()
		router.Exclude(excluded, failed, err)
	}

	if l, ok := planLookup(c, &service.Router.Views.Load().Constraints); ok {
		if failed := settleLookup(&l, c, &page); failed != nil {
			return *failed
		}
	}

	body, _ := api.EncodePage(page.Users, includeOf(service, c))
	reserved, failed := reserve(service, len(body), deadline)
	if failed != nil {
		return *failed
	}

	return response{status: http.StatusOK, body: body, reservation: reserved, nodesTouched: counts.NodesTouched,
		link: api.SearchLinkHeader(query, page.After, page.Done)}
}

// rejectSearch returns an entry for each search parameter, on a request that cannot search for the given reason.
func rejectSearch(query url.Values, reason string) (bad []api.FieldError) {
	for _, name := range api.SearchParametersIn(query) {
		bad = append(bad, api.FieldError{Field: name, Detail: reason})
	}
	return bad
}
