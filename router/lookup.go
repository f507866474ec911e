package router

import (
	"bytes"
	"cmp"
	"slices"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/api"
)

// maxRestarts is how often a query starts over because a reservation has changed. Then a search serves it, so that
// values which never stop changing cannot starve it.
const maxRestarts = 8

// LookupWave is NextWave for the reads of the users who can have the ids and unique values that a query requires, or
// for the recheck of those values' reservations.
func LookupWave(router *Router, last *Wave, j *Job) *Wave {
	w := NextWave(last, len(j.plan.lookups)+len(j.plan.rechecks))
	w.Cancel = j.Cancel
	w.Expires = min(j.WaveBegan+int64(j.caller.Timeout), j.Deadline)
	j.wave = w

	copy(w.Operations, j.plan.rechecks)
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

	// A user can change from one alternative to another between their reads (rule R114).
	isOneOfSeveral := hasAlternatives(&j.plan)
	if isOneOfSeveral {
		j.rechecks = rechecksOf(w)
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
	for _, user := range usersRead(make([]shard.Record, 0, 2), w, isOneOfSeveral) {
		if slices.Contains(found, user.ID) || (matcher != nil && !search.Matches(matcher, &user)) {
			continue
		}
		found = append(found, user.ID)

		if q.Search.Order != "" { // the matcher has applied the cursor
			page = append(page, ranked{rank: bytes.Clone(matcher.Rank), user: user})
		} else if rank := storedRank(router.Layout, user.ID); q.Offset == 0 && bytes.Compare(rank, cursor) > 0 {
			page = append(page, ranked{rank: rank, user: user})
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

// hasAlternatives reports whether a user can satisfy a plan by a unique value at one time, and otherwise at another. An
// id is no such alternative, because it never changes.
func hasAlternatives(p *plan) bool {
	values := 0
	for _, l := range p.lookups {
		if l.field != "" {
			values++
		}
	}

	return values > 1 || (values == 1 && p.others != nil)
}

// usersRead appends the users that a wave of lookups has found, and optionally the owners that lack their value.
func usersRead(users []shard.Record, w *Wave, withFormer bool) []shard.Record {
	for i := range w.Operations {
		op := &w.Operations[i]
		if op.Outcome.Message.Result == shard.Found {
			users = append(users, op.Outcome.Message.Record)
		}
		if withFormer && op.unique != nil {
			users = append(users, unique.FormerOwners(&op.unique.job)...)
		}
	}

	return users
}

// rechecksOf returns the operations that read the reservations of a wave again.
func rechecksOf(w *Wave) (rechecks []Operation) {
	for i := range w.Operations {
		if op := &w.Operations[i]; op.unique != nil {
			recheck := &uniqueJob{job: unique.Recheck(&op.unique.job), bypassed: op.unique.bypassed}
			rechecks = append(rechecks, Operation{Message: op.Message, lookup: recheck})
		}
	}

	return rechecks
}

// startRechecks makes the rechecks the next step of a job that has its result.
func startRechecks(j *Job) {
	if j.lookedUp != nil { // the search has had a longer deadline than lookups have
		j.WaveBegan = host.Clock()
	}
	j.plan = plan{source: FromUnique, step: StepLookup, rechecks: j.rechecks}
	j.rechecks = nil
}

// finishRechecks keeps a job's result if none of its reservations has changed. Otherwise the job starts over.
func finishRechecks(_ *Router, j *Job) error {
	w := j.wave
	w.Cancel = nil // later requests reuse the wave
	if err := checkLookups(&j.Result, w); err != nil {
		return err
	}
	if !slices.ContainsFunc(w.Operations, func(op Operation) bool { return op.Outcome.Message.Result == shard.Mismatch }) {
		return nil
	}

	forgetLookups(j)
	j.restarts++
	if j.restarts == maxRestarts {
		j.unsuitable = append(j.unsuitable, FromUnique)
	}

	return errReplan
}

// checkLookups returns the first error of a wave, and notes its timing and its nodes in a result.
func checkLookups(result *Result, w *Wave) error {
	for i := range w.Operations {
		op := &w.Operations[i]
		result.Timing = cmp.Or(op.Outcome.Timing, result.Timing)
		if op.Outcome.Err != nil {
			return op.Outcome.Err
		}
		if op.Outcome.Message.Result == shard.Unreserved { // the constraint is not verified
			return errUnsuitable
		}

		if op.unique != nil {
			result.touched |= op.unique.touched
		}
		touch(result, op.Outcome.node)
		if other := shard.PeerIn(op.retry.view, op.Outcome.node); op.Outcome.Message.Touched > 1 && other != shard.NoNode {
			touch(result, other)
		}
	}

	return nil
}
