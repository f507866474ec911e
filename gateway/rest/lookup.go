package rest

import (
	"bytes"
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/shard/search"
	"tandem/wire"
)

// maxAmbiguous limits the characters of an attribute's value that may be a plus or a space. Each doubles the values to
// look up, so a value with more is left to a scan.
const maxAmbiguous = 3

// lookup is a list, a search or a count that selects users by the value of a unique field.
type lookup struct {
	query     api.ListQuery
	searching []string // the names of the query's search parameters

	field  string
	values []string // those that the query matches
}

// preferLookup wraps the handler of a list, a search or a count. If the query has a value of a field with a verified
// constraint, it reads that value's user instead of asking every shard, and passes the matches to respond.
func preferLookup(respond func(*Service, *call, *lookup, []wire.Record) response, fromShards handler) handler {
	return func(service *Service, c *call) response {
		// A gateway that has just started must not report a missing index for a field that is unique.
		l, ok := planLookup(c, router.AwaitConstraints(service.Router, c.start))
		if !ok {
			return fromShards(service, c)
		}

		// A lookup costs the nodes two reads by id, so it queues with those, and not with the lists.
		s, _ := shard.ShardOf(service.Router.Layout, shard.ReservationID(l.field, l.values[0]))
		if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.Read, s, 0), c.req) {
			return *rejectionFor(&c.pass)
		}

		c.wave = router.NextWave(c.wave, len(l.values))
		ops := c.wave.Operations
		for i, value := range l.values {
			ops[i] = router.Lookup(l.field, value)
			ops[i].Message.Shard = uint64(s) // for logs and traces
		}
		router.Do(service.Router, c.wave, c.start)

		var users []wire.Record
		for i := range ops {
			switch outcome := &ops[i].Outcome; {
			case outcome.Err != nil:
				return outcomeResponse("", &ops[i], 0, false, nil)
			case outcome.Message.Result == wire.Unreserved: // the constraint has changed meanwhile
				admission.Leave(service.Gate, &c.pass)
				return fromShards(service, c)
			case outcome.Message.Result == wire.Found:
				users = append(users, outcome.Message.Record)
			}
		}

		resp := respond(service, c, &l, selectUsers(service.Router.Layout, &l, users))
		resp.nodesTouched, resp.timing = router.NodesTouched(ops), ops[0].Outcome.Timing
		return resp
	}
}

// planLookup returns the lookup for a request. It reports false if the query is invalid, or has no value of a field
// with a verified constraint. An empty value has no reservation, so it does not count.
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

	for i := range constraints.List {
		field := constraints.List[i].Field
		values := c.query[field] // a filter has the name of its field
		if constraints.List[i].State != shard.Verified || len(values) == 0 || values[0] == "" {
			continue
		}

		if field != shard.EmailField {
			values = spellings(values[0])
		}
		if len(values) > 0 && (l.values == nil || len(values) < len(l.values)) {
			l.field, l.values = field, values
		}
	}

	return l, l.values != nil
}

// spellings returns the strings that a search for an attribute's text matches, or nil if they are too many. If the text
// has a plus, the search does not tell any plus from a space.
func spellings(text string) []string {
	pluses := strings.Count(text, "+")
	if pluses > 0 && pluses+strings.Count(text, " ") > maxAmbiguous {
		return nil
	}

	all := []string{text}
	for i := 0; i < len(text) && pluses > 0; i++ {
		if at := strings.IndexByte("+ ", text[i]); at >= 0 {
			for _, spelling := range all {
				all = append(all, spelling[:i]+" +"[at:at+1]+spelling[i+1:])
			}
		}
	}

	return all
}

// selectUsers returns those of a lookup's users that match its other filters too, in the order of a list.
func selectUsers(layout shard.Layout, l *lookup, users []wire.Record) []wire.Record {
	var matcher *search.Matcher // costly, and needless if the search has only the value that was looked up
	if slices.ContainsFunc(l.searching, func(name string) bool { return name != l.field }) {
		matcher = search.NewMatcher(l.query.Search, l.query.Filter)
	}

	users = slices.DeleteFunc(users, func(u wire.Record) bool {
		if matcher != nil {
			return !search.Matches(matcher, (*shard.Record)(&u))
		}
		return !shard.Matches(&l.query.Filter, u.Email, u.Group)
	})
	slices.SortFunc(users, func(a, b wire.Record) int { return compareInList(layout, a.ID, b.ID) })

	// A user is found twice if it changes from one spelling to another between two reads.
	return slices.CompactFunc(users, func(a, b wire.Record) bool { return a.ID == b.ID })
}

// compareInList compares two ids by their place in a list.
func compareInList(layout shard.Layout, a, b string) int {
	shardA, bucketA := shard.ShardOf(layout, a)
	shardB, bucketB := shard.ShardOf(layout, b)

	return cmp.Or(cmp.Compare(shardA, shardB),
		bytes.Compare(shard.AppendKey(nil, bucketA, a), shard.AppendKey(nil, bucketB, b)))
}

// lookupPage returns the page of a lookup's matches that listUsers or searchUsers would.
func lookupPage(service *Service, c *call, l *lookup, matches []wire.Record) response {
	q, total := &l.query, uint64(len(matches))

	rest := matches[min(q.Offset, total):]
	for q.After != "" && len(rest) > 0 && compareInList(service.Router.Layout, rest[0].ID, q.After) <= 0 {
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

// unverifiedOr returns the response to a request that only a lookup could serve. That is a 503 if the lookup waits for
// the check of a constraint, and otherwise the given one.
func unverifiedOr(service *Service, c *call, otherwise response) response {
	if c.req.Header.Get(api.NoLookupHeader) != "" {
		return otherwise
	}

	for _, constraint := range service.Router.Views.Load().Constraints.List {
		if constraint.State == shard.Checking && c.query.Get(constraint.Field) != "" {
			return problem(http.StatusServiceUnavailable, "the unique constraint on "+constraint.Field+" is in the state "+
				"checking, and finds users only once it is verified; see `tandem index list`")
		}
	}

	return otherwise
}
