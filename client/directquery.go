package client

import (
	"context"
	"errors"
	"net/url"
	"time"

	"tandem/client/httpapi"
	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/wire/host"
)

// roundTime is a gateway's default deadline. An attempt at a query cannot be canceled, so it gets no longer.
const roundTime = 240 * time.Millisecond

func (t directTransport) count(ctx context.Context, values url.Values) (int, error) {
	result, err := query(ctx, t, t.router.Load(), values, true)

	return int(result.Total), err
}

func (t directTransport) page(ctx context.Context, values url.Values) ([]User, string, error) {
	include, bad := api.ParseInclude(values)
	if bad != nil {
		return nil, "", invalidFields(bad...)
	}

	r := t.router.Load()
	result, err := query(ctx, t, r, values, false)
	include.TagSuffix, include.Hidden = shard.TagSuffix(r.Views.Load().Cluster), hiddenBy(&t, r)

	users := make([]User, len(result.Users))
	for i := range users {
		users[i] = userFromRecord(&result.Users[i], include)
	}

	return users, result.Next, err
}

// query runs a list or a count with the given REST parameters.
func query(ctx context.Context, t directTransport, r *router.Router, values url.Values, count bool) (router.Result,
	error) {
	q, bad := api.ParseListQuery(values)
	if err, isBad := invalidFields(bad...).(Error); isBad {
		err.Position = q.Position
		return router.Result{}, err
	}
	q.Search.Count = count

	caller := router.Caller{Began: host.Clock(), Timeout: r.Config.Deadline, Round: roundTime, Cancel: ctx.Done(),
		ScanTimeout: httpapi.ScanTimeout(ctx)}

	var held wavePool // the pool that caller.Wave is from
	release := func() {
		if held.slots != nil {
			giveBack(held, caller.Wave)
			held = wavePool{}
		}
	}
	defer release()

	caller.Admit = func(cost router.Cost, _ int) (err error) {
		pool := t.heavy
		if cost == router.CostRead {
			pool = t.light
		} else if cost == router.CostScan {
			pool = t.scans
		}
		if pool != held {
			release()
			caller.Wave, err = take(ctx, t.life, pool)
		}
		if err == nil {
			held = pool
		}
		return err
	}

	result, err := router.Query(r, &q, &caller)
	for errors.Is(err, router.ErrNotVerified) || errors.Is(err, router.ErrBackfilling) {
		release() // other queries must not wait for this one
		if !awaitQueryRetry(ctx, t.life, caller.Began+int64(caller.Timeout)) {
			break
		}
		result, err = router.Query(r, &q, &caller)
	}

	// Only now is the list of private attributes as recent as the users (rule R86).
	if bad := api.CheckOrder(&q, hiddenBy(&t, r), "use WithPrivate"); bad != nil {
		return router.Result{}, invalidFields(bad...)
	}
	if _, isPublic := err.(Error); isPublic || err == nil {
		return result, err
	}
	if router.IsFinal(err) || errors.Is(err, router.ErrEmptyValue) {
		return router.Result{}, invalid("%v", err)
	}

	return router.Result{}, Error{Class: failureClass(ctx, t.life), Detail: err.Error()}
}

// awaitQueryRetry pauses a query whose index or constraint is not ready, which the router does not wait for. It reports
// whether to try again. An attempt too near the deadline would only replace the cause with a timeout.
func awaitQueryRetry(ctx, life context.Context, deadline int64) bool {
	select {
	case <-time.After(roundTime):
		return host.Clock()+int64(roundTime) < deadline
	case <-ctx.Done():
	case <-life.Done():
	}

	return false
}
