package client

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/url"
	"time"

	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/host"
)

// A count or a page cannot be canceled, so it runs in rounds that each have a gateway's default deadline. A search
// scans for a third of that.
const (
	roundTime = int64(240 * time.Millisecond)
	scanTime  = roundTime / 3
)

func (t directTransport) count(ctx context.Context, values url.Values) (int, error) {
	filter, bad := api.ParseFilter(values)
	if bad != nil {
		return 0, invalidFields(bad...)
	}

	found, err := findUnique(ctx, t, values, &api.ListQuery{Filter: filter})
	if err != nil || found.Done {
		return len(found.Users), err
	}

	var counts router.ShardCounts
	err = inRounds(ctx, t, values, func(excluded router.Exclusions, deadline int64) (err error) {
		counts, err = router.CountAll(t.router.Load(), filter, excluded, rand.IntN(shard.MaxNodes), deadline)
		return err
	})

	return int(counts.Total), err
}

func (t directTransport) page(ctx context.Context, values url.Values) ([]User, string, error) {
	q, bad := api.ParseListQuery(values)
	search, badSearch := api.ParseSearch(values)
	if err := invalidFields(append(bad, badSearch...)...); err != nil {
		return nil, "", err
	}

	q.Search = search
	isSearch := len(api.SearchParametersIn(values)) > 0

	page, err := findUnique(ctx, t, values, &q)
	if err == nil && !page.Done {
		err = inRounds(ctx, t, values, func(excluded router.Exclusions, deadline int64) (err error) {
			if isSearch {
				page, err = searchPage(t.router.Load(), &q, excluded, deadline)
			} else {
				page, err = listPage(t.router.Load(), q, excluded, deadline)
			}
			return err
		})
	}
	if err != nil {
		return nil, "", err
	}

	suffix := shard.TagSuffix(t.router.Load().Views.Load().Cluster)
	users := make([]User, len(page.Users))
	for i := range users {
		users[i] = userFromRecord(&page.Users[i], suffix)
	}
	if page.Done {
		return users, "", nil
	}

	return users, api.EncodeCursor(page.After), nil
}

// findUnique serves a query by a lookup, if it filters on a field with a verified constraint. Otherwise the page is not
// done. q is the parsed form of values.
func findUnique(ctx context.Context, t directTransport, values url.Values, q *api.ListQuery) (
	router.SearchPage, error) {
	constraint, value := router.UniqueFilter(&t.router.Load().Views.Load().Constraints, values)
	if constraint.State != shard.Verified {
		return router.SearchPage{}, nil
	}

	began := host.Clock()
	w, err := take(ctx, t.life, t.light)
	if err != nil {
		return router.SearchPage{}, err
	}

	w = router.NextWave(w, 1)
	defer func() { t.light <- w }()
	w.Cancel = ctx.Done()
	w.Operations[0] = router.Lookup(constraint.Field, value)

	outcome := &router.Do(t.router.Load(), w, began)[0].Outcome
	if outcome.Err != nil {
		return router.SearchPage{}, Error{Class: failureClass(ctx, t.life), Detail: outcome.Err.Error()}
	}

	page := router.SearchPage{Done: outcome.Message.Result != wire.Unreserved}
	user := &outcome.Message.Record
	if outcome.Message.Result == wire.Found && router.IsAfter(t.router.Load().Layout, user.ID, q.After) &&
		router.MatchesRest(q, api.SearchParametersIn(values), constraint.Field, user) {
		page.Users = []wire.Record{*user}
	}

	return page, nil
}

// inRounds repeats a query, which has the parameters values, until it succeeds, cannot succeed, or has run out of time.
func inRounds(ctx context.Context, t directTransport, values url.Values,
	query func(router.Exclusions, int64) error) error {
	end := host.Clock() + int64(t.router.Load().Config.Deadline)
	w, err := take(ctx, t.life, t.heavy)
	if err != nil {
		return err
	}
	defer func() { t.heavy <- w }()

	for excluded := router.NewExclusions(); ; {
		err := query(excluded, min(end, host.Clock()+roundTime))
		constraint, _ := router.UniqueFilter(&t.router.Load().Views.Load().Constraints, values)

		switch {
		case err == nil:
			return nil
		case router.IsFinal(err) && constraint.State != 0:
			return Error{Class: ErrUnavailable, Detail: router.NotVerifiedText(constraint.Field)}
		case router.IsFinal(err), errors.Is(err, router.ErrNoSearch):
			return invalid("%v", err)
		case host.Clock() >= end, errors.Is(err, router.ErrUnavailable), cmp.Or(ctx.Err(), t.life.Err()) != nil:
			return Error{Class: failureClass(ctx, t.life), Detail: err.Error()}
		}
	}
}

// listPage reads the page after q.After. If a node fails, it is excluded for the next round.
func listPage(r *router.Router, q api.ListQuery, excluded router.Exclusions, deadline int64) (
	router.SearchPage, error) {
	counts, err := router.CountAll(r, q.Filter, excluded, rand.IntN(shard.MaxNodes), deadline)
	if err != nil {
		return router.SearchPage{}, err
	}

	first := 0
	if q.After != "" {
		first, _ = shard.ShardOf(r.Layout, q.After)
	}

	// A page can be empty if its shards were emptied after the count. It would have no cursor, so skip it.
	var users []wire.Record
	for len(users) == 0 && first < r.Layout.Shards {
		var frames []router.NodeFrame
		var failed int
		frames, first = router.PlanPage(r.Layout, q, first, counts)

		users, _, failed, err = router.ReadPage(r, frames, counts, q.Limit, deadline)
		if err != nil {
			router.Exclude(excluded, frames[failed], err)
			return router.SearchPage{}, err
		}
	}

	if len(users) < int(q.Limit) && first == r.Layout.Shards {
		return router.SearchPage{Users: users, Done: true}, nil
	}

	return router.SearchPage{Users: users, After: users[len(users)-1].ID}, nil
}

// searchPage scans the users after q.After for a while. If a node fails, it is excluded for the next round.
func searchPage(r *router.Router, q *api.ListQuery, excluded router.Exclusions, deadline int64) (
	router.SearchPage, error) {
	counts, err := router.CountAll(r, shard.Filter{}, excluded, rand.IntN(shard.MaxNodes), deadline)
	if err != nil {
		return router.SearchPage{}, err
	}

	page, failed, err := router.Search(r, q, router.SearchPage{After: q.After}, counts, host.Clock()+scanTime, deadline)
	if err != nil {
		router.Exclude(excluded, failed, err)
	}

	return page, err
}
