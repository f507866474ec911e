package router

import (
	"bytes"
	"errors"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// readUnique serves a query from the one user who can have the plan's id or unique value.
func readUnique(router *Router, j *job) error {
	first := j.id
	if first == "" {
		first = shard.ReservationID(j.field, j.value)
	}
	s, _ := shard.ShardOf(router.Layout, first)
	if err := j.Admit(CostRead, s); err != nil {
		return err
	}

	j.Wave = NextWave(j.Wave, 1)
	j.Wave.Cancel = j.Cancel
	op := &j.Wave.Operations[0]
	if j.id == "" {
		*op = Lookup(j.field, j.value)
	} else {
		*op = Operation{Message: wire.Message{Kind: wire.Get, Record: wire.Record{ID: j.id}}}
	}
	op.Message.Shard = uint64(s)
	Do(router, j.Wave, j.Began)
	j.Wave.Cancel = nil // later requests reuse the wave

	q, got := j.query, op.Outcome.Message
	j.Timing = op.Outcome.Timing
	if op.Outcome.Err != nil {
		return op.Outcome.Err
	}
	if got.Result == wire.Unreserved {
		return errUnsuitable
	}

	j.NodesTouched = int(got.Touched)
	if got.Result != wire.Found {
		return nil
	}
	if len(j.terms) > 0 || q.Search.Order != "" { // a login needs no matcher
		rest := q.Search
		rest.Terms = j.terms
		if !search.Matches(search.NewMatcher(&rest), (*shard.Record)(&got.Record)) {
			return nil
		}
	}

	j.Total = 1
	cursor := storedRank(router.Layout, q.After)
	if q.Offset == 0 && (cursor == nil || bytes.Compare(storedRank(router.Layout, got.Record.ID), cursor) > 0) {
		j.Users = []wire.Record{got.Record}
	}
	if len(j.Users) == int(q.Limit) && !q.IsSearch { // as after any full page of a list
		j.Next = api.EncodeCursor(got.Record.ID)
	}

	return nil
}

// readUnverified refuses a query that only a verified constraint could serve.
func readUnverified(_ *Router, j *job) error { return notVerifiedError(j.field) }

// ErrEmptyValue means that a filter requires a unique field to be empty.
var ErrEmptyValue = errors.New("an empty value of a unique field identifies nobody; NOT FIELD:* finds the users " +
	"without one")

// readEmptyValue serves a query for an empty value of a unique field. Any number of users may have that, and an empty
// token must not open their accounts. A filter is refused, because its result would otherwise be wrong.
func readEmptyValue(_ *Router, j *job) error {
	if j.query.IsGeneral {
		return ErrEmptyValue
	}

	return nil
}
