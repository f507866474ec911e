package client

import (
	"context"
	"errors"
	"net/url"
	"time"

	"tandem/client/httpapi"
	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
)

// queryPause is the pause before a query is repeated.
const queryPause = 250 * time.Millisecond

// query does what a gateway does for a list or a count: it parses the parameters, runs the job and checks its result.
func (t directTransport) query(ctx context.Context, values url.Values, goal queryGoal) (Page, int, error) {
	if selectsNobody(values) {
		return Page{}, 0, nil
	}

	include, bad := api.ParseInclude(values)
	if bad != nil {
		return Page{}, 0, invalidFields(bad...)
	}
	q, bad := api.ParseListQuery(values)
	if err, isBad := invalidFields(bad...).(Error); isBad {
		err.Position = q.Position
		return Page{}, 0, err
	}
	q.Search.Count = goal == wantCount

	r := t.router.Load()
	caller := router.Caller{Began: host.Clock(), Timeout: router.ListDeadline, Round: router.Budget,
		ScanTimeout: httpapi.ScanTimeout(ctx)}

	var job router.Job
	for again := true; again; {
		job = router.NewJob(&q, caller)
		job.Cancel = ctx.Done()

		// The router advances the job, and leaves it to its caller to admit each step and to do the reads.
		var held grant
		var wave *router.Wave
		for router.Advance(r, &job) {
			switch job.Step {
			case router.StepAdmit:
				if needed, wait := queryClaim(t.limits, &job, &q); needed != held.claim {
					giveBack(held, wave)
					held, wave, job.Err = take(ctx, t.life, needed, wait)
				}
				if job.Err != nil {
					return Page{}, 0, job.Err
				}
				continue
			case router.StepLookup:
				wave = router.LookupWave(r, wave, &job)
				router.Do(r, wave, job.WaveBegan)
			}
			job.Err = job.Read(r, &job)
		}
		giveBack(held, wave) // before any pause, which other queries must not wait for

		again = awaitQueryRetry(ctx, t.life, job.Err, caller.Began+int64(r.Config.Deadline))
	}

	// Only now is the list of private attributes as recent as the users (rule R86).
	include.TagSuffix = shard.TagSuffix(r.Views.Load().Cluster)
	include.Hidden = hiddenBy(&t, r)
	if bad := api.CheckOrder(&q, include.Hidden, "use WithPrivate"); bad != nil {
		return Page{}, 0, invalidFields(bad...)
	}

	router.ExplainScan(r, &job)
	switch err := job.Err; {
	case errors.Is(err, router.ErrScanRefused):
		return Page{}, 0, Error{Class: ErrScanRefused, Detail: api.RefusedScan(job.Result.Scan)}
	case router.IsFinal(err), errors.Is(err, router.ErrEmptyValue), errors.Is(err, router.ErrLargeFilter):
		return Page{}, 0, Error{Class: ErrInvalid, Detail: err.Error()}
	case err != nil:
		return Page{}, 0, Error{Class: failureClass(ctx, t.life), Detail: err.Error()}
	}

	users := make([]User, len(job.Result.Users))
	for i := range users {
		users[i] = userFromRecord(&job.Result.Users[i], include)
	}
	source := sourceOf(string(job.Result.Source), job.Result.Scan)

	return Page{Users: users, Next: job.Result.Next, Source: source}, int(job.Result.Total), nil
}

// queryClaim returns the claim of a job's next step, and how long it may wait. That wait is part of the job's time.
func queryClaim(l *limits, j *router.Job, q *api.ListQuery) (_ claim, wait time.Duration) {
	switch {
	case j.Cost == router.CostRead:
		forLookups := len(l.reserved) - 1
		return slotClaim(l, forLookups), maxQueueWait
	case j.Cost == router.CostHeavy:
		return claim{budget: l.heavy, cost: 1, idle: l.idleScans}, time.Duration(j.Deadline - host.Clock())
	case j.Cost == router.CostScan:
		return claim{budget: l.scans, cost: 1, idle: l.idleScans}, time.Duration(j.Deadline - host.Clock())
	}

	users := max(int(q.Limit), minQueryCost)
	if q.Search.Count {
		users = minQueryCost
	}
	if j.Cost == router.CostNarrow {
		return bulkClaim(l, l.narrow, users), maxQueueWait
	}

	return bulkClaim(l, l.queries, users), maxQueueWait
}

// awaitQueryRetry pauses a query whose index or constraint is not ready, which the router does not wait for. It reports
// whether to try again. An attempt too near the deadline would only replace the cause with a timeout.
func awaitQueryRetry(ctx, life context.Context, err error, deadline int64) bool {
	if !errors.Is(err, router.ErrNotVerified) && !errors.Is(err, router.ErrBackfilling) {
		return false
	}

	select {
	case <-time.After(queryPause):
		return host.Clock()+int64(queryPause) < deadline
	case <-ctx.Done():
	case <-life.Done():
	}

	return false
}
