package router

import (
	"bytes"
	"cmp"
	"slices"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/shard/unique"
	"tandem/wire"
)

// LookupWave is NextWave for the reads of the users who can have the ids and unique values that a query requires.
func LookupWave(router *Router, last *Wave, j *Job) *Wave {
	w := NextWave(last, len(j.plan.lookups))
	w.Cancel = j.Cancel
	w.Expires = j.caller.Began + int64(j.caller.Timeout)
	j.wave = w

	for i, l := range j.plan.lookups {
		s, _ := shard.ShardOf(router.Layout, l.id)
		op := &w.Operations[i]
		*op = Operation{Message: wire.Message{Kind: wire.Get, Shard: uint64(s)}}
		if l.field == "" {
			op.Message.Record.ID = l.id
		} else {
			op.lookup = &uniqueJob{job: unique.Find(l.field, l.value)}
		}
	}

	return w
}

// finishLookup serves a query from the outcomes of its LookupWave.
func finishLookup(router *Router, j *Job) error {
	w := j.wave
	w.Cancel = nil // later requests reuse the wave
	if err := checkLookups(&j.Result, w); err != nil {
		return err
	}

	q := j.query
	var matcher *search.Matcher
	if len(j.plan.rest.Terms) > 0 || q.Search.Order != "" { // a login by one field needs none
		matcher = search.NewMatcher(new(j.plan.rest))
	}

	// Collect the users who match the rest of the query. Several lookups may have found the same one.
	found := make([]string, 0, 2) // the ids of all matches
	page := make([]ranked, 0, 2)  // the matches that follow the cursor
	cursor := storedRank(router.Layout, q.After)
	for i := range w.Operations {
		got := w.Operations[i].Outcome.Message
		if got.Result != wire.Found || slices.Contains(found, got.Record.ID) {
			continue
		}
		if matcher != nil && !search.Matches(matcher, (*shard.Record)(&got.Record)) {
			continue
		}
		found = append(found, got.Record.ID)

		if q.Search.Order != "" { // the matcher has applied the cursor
			page = append(page, ranked{rank: bytes.Clone(matcher.Rank), user: got.Record})
		} else if rank := storedRank(router.Layout, got.Record.ID); q.Offset == 0 && bytes.Compare(rank, cursor) > 0 {
			page = append(page, ranked{rank: rank, user: got.Record})
		}
	}
	j.Result.Total += uint64(len(found))

	// If the query has other alternatives, a search continues with those. It must leave out the users who were found
	// here, because they may satisfy those too.
	if j.plan.others != nil {
		j.lookedUp = append([]ranked{}, page...) // not nil, even without a match
		j.terms = j.plan.others
		for _, id := range found {
			j.terms = append(j.terms, search.Term{Field: "id", Op: search.NotEqual, Value: search.Quote(id), Then: 1})
		}
		return errReplan
	}

	setPage(j, page)
	if len(page) == int(q.Limit) && j.plan.cursorIfFull {
		j.Result.Next = api.EncodeCursor(j.Result.Users[len(page)-1].ID)
	}

	return nil
}

// checkLookups returns the first error of a wave, and notes its timing and its nodes in a result.
func checkLookups(result *Result, w *Wave) error {
	for i := range w.Operations {
		op := &w.Operations[i]
		result.Timing = cmp.Or(op.Outcome.Timing, result.Timing)
		if op.Outcome.Err != nil {
			return op.Outcome.Err
		}
		if op.Outcome.Message.Result == wire.Unreserved { // the constraint is not verified
			return errUnsuitable
		}

		if op.unique != nil {
			result.touched |= op.unique.touched
		}
		touch(result, op.Outcome.node)
	}

	return nil
}
