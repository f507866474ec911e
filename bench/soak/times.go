package soak

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"time"

	"tandem/bench/rig"
	"tandem/client/httpapi"
	"tandem/wire/api"
)

// metas are the ETags and times of users, by id.
type metas = map[string]api.Meta

// listMetas returns the metas of all users at a gateway.
func listMetas(s scene, gateway httpapi.Client) (metas, error) {
	all := metas{}
	var last error
	for range rig.Attempts(s.ctx, time.Now().Add(s.SyncTimeout), pollInterval) {
		found, err := readAll(httpapi.WithMeta(gateway), url.Values{"limit": {"1000"}})
		for _, u := range found {
			all[u.ID] = u.Meta
		}
		if err == nil {
			return all, nil
		}
		last = err
	}
	return all, cmp.Or(context.Cause(s.ctx), fmt.Errorf("list the times within --sync-timeout: %w", last))
}

// watchTimes checks the times that the users have after the faults against those from before.
func watchTimes(s scene) (finalCheck, error) {
	return func(all users) error {
		now, err := listMetas(s, s.gateway)
		if err != nil {
			return err
		}
		s.did[didTimes] += len(all)
		return checkTimes(all, s.metas, now)
	}, nil
}

// checkTimes checks that every user has both times, that no creation time has changed, and that the time of update has
// changed only with the ETag. All nodes share one clock, and the format of times sorts as text.
func checkTimes(all users, before, now metas) error {
	for id := range all {
		was, settled := before[id]
		is := now[id]

		kept := is.Created == was.Created && is.Updated >= was.Updated && (is.ETag != was.ETag || is == was)
		if is.Created == "" || is.Updated < is.Created || settled && !kept {
			return fmt.Errorf("%w: user %s has %+v; before the round: %+v", errWrong, id, is, was)
		}
	}
	return nil
}

// compareMetas checks that a copy has the cluster's meta for each user. A restored user has only its creation time.
func compareMetas(copied, original metas, restored bool) error {
	for id, want := range original {
		if got := copied[id]; got.Created != want.Created || !restored && got != want {
			return fmt.Errorf("%w: user %s has %+v, but %+v in the cluster", errWrong, id, got, want)
		}
	}
	return nil
}
