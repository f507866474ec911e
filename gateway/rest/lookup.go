package rest

import (
	"net/http"
	"strconv"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/shard/unique"
	"tandem/wire"
)

// lookup is a list, a search or a count that selects users by the value of a unique field.
type lookup struct {
	query     api.ListQuery
	searching []string // the names of the query's search parameters

	field, value string
	verified     bool // the state of the constraint on field
}

// preferLookup wraps the handler of a list, a search or a count. If the query has a value of a field with a verified
// constraint, it reads that value's user instead of asking every shard, and passes the matches to respond.
func preferLookup(respond func(*Service, *call, *lookup, []wire.Record) response, fromShards handler) handler {
	return func(service *Service, c *call) response {
		// A gateway that has just started must not report a missing index for a field that is unique.
		l, ok := planLookup(c, router.AwaitConstraints(service.Router, c.start))
		if !ok || !l.verified {
			return fromShards(service, c)
		}

		// A lookup costs the nodes two reads by id, so it queues with those, and not with the lists.
		s, _ := shard.ShardOf(service.Router.Layout, shard.ReservationID(l.field, l.value))
		if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.Read, s, 0), c.req) {
			return *rejectionFor(&c.pass)
		}

		c.wave = router.NextWave(c.wave, 1)
		op := &c.wave.Operations[0]
		*op = router.Lookup(l.field, l.value)
		op.Message.Shard = uint64(s) // for logs and traces
		router.Do(service.Router, c.wave, c.start)

		var matches []wire.Record
		switch got := op.Outcome.Message; {
		case op.Outcome.Err != nil:
			return outcomeResponse("", op, 0, false, nil)
		case got.Result == wire.Unreserved: // the constraint has changed meanwhile
			admission.Leave(service.Gate, &c.pass)
			return fromShards(service, c)
		case got.Result == wire.Found && router.MatchesRest(&l.query, l.searching, l.field, &got.Record):
			matches = append(matches, got.Record)
		}

		resp := respond(service, c, &l, matches)
		resp.nodesTouched, resp.timing = int(op.Outcome.Message.Touched), op.Outcome.Timing
		return resp
	}
}

// planLookup returns the lookup for a request. It reports false if the query is invalid, or has no value of a field
// with a constraint.
func planLookup(c *call, constraints *shard.Constraints) (l lookup, ok bool) {
	if len(constraints.List) == 0 || len(c.badParams) > 0 || c.req.Header.Get(api.NoLookupHeader) != "" {
		return lookup{}, false
	}

	var bad, badSearch []api.FieldError
	l.query, bad = api.ParseListQuery(c.query)
	l.query.Search, badSearch = api.ParseSearch(c.query)
	l.searching = api.SearchParametersIn(c.query)
	if len(bad)+len(badSearch) > 0 || l.searching != nil && c.query.Has("offset") {
		return lookup{}, false
	}

	constraint, value := router.UniqueFilter(constraints, c.query)
	l.field, l.value = constraint.Field, value
	l.verified = constraint.State == shard.Verified

	return l, constraint.State != 0
}

// lookupPage returns the page of a lookup's matches that listUsers or searchUsers would.
func lookupPage(service *Service, c *call, l *lookup, matches []wire.Record) response {
	q, total := &l.query, uint64(len(matches))

	rest := matches[min(q.Offset, total):]
	if len(rest) > 0 && !router.IsAfter(service.Router.Layout, rest[0].ID, q.After) {
		rest = rest[1:]
	}
	page := rest[:min(q.Limit, uint64(len(rest)))]

	body, lastID := api.EncodePage(page, includeOf(service, c))
	resp := response{status: http.StatusOK, body: body}
	if l.searching != nil {
		resp.link = api.SearchLinkHeader(*q, lastID, len(page) == len(rest))
	} else {
		resp.link = api.LinkHeader(*q, total, uint64(len(page)), lastID, false)
		resp.totalCount = strconv.FormatUint(total, 10)
	}

	if len(body) > api.SmallBodyBytes {
		reserved, failed := reserve(service, len(body), c.start+int64(service.Config.Deadline))
		if failed != nil {
			return *failed
		}
		resp.reservation = reserved
	}

	return resp
}

// lookupCount returns the count of a lookup's matches.
func lookupCount(_ *Service, _ *call, _ *lookup, matches []wire.Record) response {
	return countResponse(uint64(len(matches)), 0)
}

// unverifiedOr returns the response to a request that only a lookup could serve. That is a 503 if the field has a
// constraint, and otherwise the given one. Its state does not matter: the nodes may know of a check before the gateway.
func unverifiedOr(l *lookup, otherwise response) response {
	if l.field != "" {
		return problem(api.CodeNotVerified, router.NotVerifiedText(l.field))
	}

	return otherwise
}

// settleLookup gives the page of a search that stands in for a lookup the meaning of one: only the exact value matches,
// and an empty page means that nobody has it. If the scan has not got far enough to tell, it returns a 503. A caller
// that sends a cursor, even an empty one, follows the pages to their end, and so needs no 503.
func settleLookup(l *lookup, c *call, page *router.SearchPage) *response {
	constraints := []shard.Constraint{{Field: l.field}}
	reservation := shard.ReservationID(l.field, l.value)

	var holders []wire.Record
	for _, user := range page.Users {
		if unique.Includes(unique.Gained(constraints, &shard.Record{}, (*shard.Record)(&user)), reservation) {
			holders = append(holders, user)
		}
	}
	page.Users = holders

	if len(holders) > 0 || page.Done || l.query.Limit == 0 || c.query.Has("after") {
		return nil
	}

	return new(problem(api.CodeNotVerified, router.NotVerifiedText(l.field)))
}
