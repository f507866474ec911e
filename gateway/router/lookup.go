package router

import (
	"bytes"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/shard/unique"
	"tandem/wire"
)

// LookupWave is NextWave for a read of the one user who can have the id or the unique value that a query requires.
func LookupWave(last *Wave, j *Job) *Wave {
	w := NextWave(last, 1)
	w.Cancel = j.Cancel

	op := &w.Operations[0]
	*op = Operation{Message: wire.Message{Kind: wire.Get, Shard: uint64(j.Shard)}}
	if j.plan.field == "" {
		op.Message.Record.ID = j.plan.start
	} else {
		op.lookup = &work{job: unique.Find(j.plan.field, j.plan.value)}
	}

	return w
}

// FinishLookup serves a query from the outcome of its LookupWave.
func FinishLookup(router *Router, j *Job, w *Wave) error {
	w.Cancel = nil // later requests reuse the wave

	q, result := j.query, &j.Result
	outcome := &w.Operations[0].Outcome
	result.Timing = outcome.Timing
	if outcome.Err != nil {
		return outcome.Err
	}
	got := outcome.Message
	if got.Result == wire.Unreserved { // the constraint is not verified
		return errUnsuitable
	}

	result.NodesTouched = int(got.Touched)
	if got.Result != wire.Found {
		return nil
	}
	needsMatcher := len(j.plan.rest.Terms) > 0 || q.Search.Order != "" // a login does not
	if needsMatcher && !search.Matches(search.NewMatcher(new(j.plan.rest)), (*shard.Record)(&got.Record)) {
		return nil
	}

	result.Total = 1
	cursor := storedRank(router.Layout, q.After)
	if q.Offset == 0 && (cursor == nil || bytes.Compare(storedRank(router.Layout, got.Record.ID), cursor) > 0) {
		result.Users = []wire.Record{got.Record}
	}
	if len(result.Users) == int(q.Limit) && j.plan.cursorIfFull {
		result.Next = api.EncodeCursor(got.Record.ID)
	}

	return nil
}
