package rest

import (
	"bytes"
	"fmt"
	"net/http"
	"net/url"

	"tandem/gateway/admission"
	"tandem/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/api"
)

// getUser handles GET /api/user/{id}.
func getUser(service *Service, c *call) response {
	if err := shard.CheckID(c.pathID); err != nil {
		return *invalidIDProblem(err)
	}

	s, _ := shard.ShardOf(service.Router.Layout, c.pathID)
	ticket := ticketFor(service, c, admit.Read)
	ticket.Node = leaderOf(service, s)
	if !admission.Enter(service.Gate, &c.pass, ticket, c.req) {
		return *rejectionFor(&c.pass)
	}

	c.wave = router.NextWave(c.wave, 1)
	limitWave(c.wave, c, deadlineOf(&c.pass))
	op := &c.wave.Operations[0]
	op.Message = wire.Message{Kind: wire.Get, Shard: uint64(s), Request: c.requestID, Record: shard.Record{ID: c.pathID}}
	op.Conditions = api.Preconditions{}
	router.Do(service.Router, c.wave, c.start)

	return outcomeResponse(c.pathID, op, http.StatusOK, includeOf(service, c.include), c.body[:0])
}

// getUsers handles GET /api/users-by-id. It reads each user independently, and returns those that exist in the order of
// the query.
func getUsers(service *Service, c *call) response {
	ids := c.query["id"]
	if invalid := parameterProblem(append(c.badParams, checkIDs(ids)...)); invalid != nil {
		return *invalid
	}

	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.List), c.req) {
		return *rejectionFor(&c.pass)
	}

	// Read the users like the lines of a batch.
	lines := make([]batchLine, len(ids))
	for i, id := range ids {
		s, _ := shard.ShardOf(service.Router.Layout, id)
		lines[i] = batchLine{valid: true, kind: getKind, user: shard.Record{ID: id}, shard: s}
	}
	executeLines(service, c, lines, firstRound)
	c.lines = lines

	// Join them in a JSON array. If any read has failed, the array could be incomplete, so the request fails too.
	body := []byte{'['}
	for i := range lines {
		result := &lines[i].result
		if result.status >= http.StatusInternalServerError {
			return *result
		}
		if result.status != http.StatusOK {
			continue
		}

		if len(body) > len("[") {
			body = append(body, ',')
		}
		body = append(body, bytes.TrimSpace(result.body)...)
	}
	body = append(body, "]\n"...)

	reserved, failed := reserve(service, len(body), reserveBy(service, deadlineOf(&c.pass)))
	if failed != nil {
		return *failed
	}

	return response{status: http.StatusOK, body: body, reservation: reserved,
		nodesTouched: countNodesTouched(service, lines), timing: slowestTiming(lines)}
}

// plainListParameters select the users of a list that is no search.
var plainListParameters = api.ParameterNames(api.Paging, api.IndexedValue)

// conflictsWithID returns the parameters of a list that cannot be combined with id.
func conflictsWithID(query url.Values) (bad []api.FieldError) {
	for _, name := range append(api.SearchParametersIn(query), plainListParameters...) {
		if query.Has(name) {
			bad = append(bad, api.FieldError{Field: name, Detail: "id and " + name + " are mutually exclusive"})
		}
	}

	return bad
}

// checkIDs returns what is wrong with the ids of a read.
func checkIDs(ids []string) (bad []api.FieldError) {
	if len(ids) > api.MaxIDs {
		detail := fmt.Sprintf("expected at most %d ids, found %d", api.MaxIDs, len(ids))
		bad = append(bad, api.FieldError{Field: "id", Detail: detail})
	}
	for _, id := range ids {
		if err := shard.CheckID(id); err != nil && !shard.IsLegacyID(id) {
			bad = append(bad, api.FieldError{Field: "id", Detail: err.Error()})
		}
	}

	return bad
}
