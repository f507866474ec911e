package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"time"

	"tandem/cli/backup/manifest"
	"tandem/cli/progress"
	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/wire/api"
)

// maxErasurePause is how long the feed may rest while the erasures are read. Together with maxSwitchPause and
// maxScrubPause, it is below the 10 s for which nodes keep their writes without event retention.
const maxErasurePause = 2 * time.Second

// recordErasures adds the cluster's new erasures to the manifest, if the backup has caught up since it last read them.
// After an error, the next call continues where this one ended.
//
// Each run begins with the whole list, because a recovered cluster need not have the list that the last run saw.
func recordErasures(ctx context.Context, r *run, limit time.Duration) error {
	if !r.erasuresDue || r.isNext || r.failed {
		return nil
	}

	m := &r.writer.Manifest
	if r.erasuresRead == nil {
		r.erasuresRead = map[int]shard.Position{}
		for s := range m.Current {
			r.erasuresRead[s] = shard.Position{}
		}
	}

	if ctx.Err() != nil { // a backup that was told to stop still commits
		ctx, limit = context.WithoutCancel(ctx), maxErasurePause
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	pages, err := httpapi.ReadErasures(httpapi.WithContext(ctx, r.gateway), r.erasuresRead)

	for s, page := range pages {
		if page.Incarnation != m.Incarnation {
			return fmt.Errorf("%s %w (%s; the gateway serves %s)", r.Dir, ErrOtherCluster, m.Incarnation, page.Incarnation)
		}
		for _, e := range page.Erasures {
			var isNew bool
			if e.Cluster == "" {
				*m, isNew = manifest.RecordErasure(*m, s, e.Hash, positionOf(e))
			} else {
				*m, isNew = manifest.RecordInherited(*m, e.Cluster, e.Hash, positionOf(e))
			}
			r.uncommitted = r.uncommitted || isNew
		}
		r.erasuresRead[s] = httpapi.EndOf(page, r.erasuresRead[s])
	}
	if err != nil {
		return fmt.Errorf("cannot read the cluster's erasures, so a restore may bring erased users back: %w", err)
	}
	r.erasuresDue, r.erasuresFailed = false, false

	return nil
}

// tolerate returns an error of recordErasures only if waiting cannot cure it. After any other the run goes on, since
// the users matter more. It tries again before its next commit, and at its end.
func tolerate(r *run, err error) error {
	if err == nil || errors.Is(err, httpapi.ErrPermanent) || errors.Is(err, ErrOtherCluster) {
		return err
	}

	if r.Follow && !r.erasuresFailed {
		progress.Note(r.display, "warning: "+err.Error())
	}
	r.erasuresFailed = true

	return nil
}

// WithErasures returns a plan that also leaves out the users whose erasures a cluster has made or inherited.
//
// Only the positions of the backup's own cluster can be compared with its versions. An erasure of any other covers all
// of them, unless the backup's cluster had inherited it: a user with that id is then a new one.
func WithErasures(plan Plan, pages map[int]api.ErasurePage) Plan {
	plan.Erased = maps.Clone(plan.Erased)

	for _, page := range pages {
		for _, e := range page.Erasures {
			switch origin := cmp.Or(e.Cluster, page.Incarnation); {
			case origin == plan.Manifest.Incarnation:
				plan.Erased, _ = manifest.Erase(plan.Erased, e.Hash, positionOf(e))
			case !manifest.Covers(plan.Manifest.Inherited[origin], e.Hash, positionOf(e)):
				plan.Erased, _ = manifest.Erase(plan.Erased, e.Hash, shard.Position{Epoch: math.MaxUint64, LSN: math.MaxUint64})
			}
		}
	}

	return plan
}

// LackedErasures returns the erasures of a backup, its own and inherited ones, that are not in a cluster's pages.
func LackedErasures(m manifest.Manifest, pages map[int]api.ErasurePage) (lacked []api.Erasure) {
	known := map[string]manifest.Erased{}
	for _, page := range pages {
		for _, e := range page.Erasures {
			origin := cmp.Or(e.Cluster, page.Incarnation)
			known[origin], _ = manifest.Erase(known[origin], e.Hash, positionOf(e))
		}
	}

	add := func(origin string, erased manifest.Erased) {
		for hash, at := range erased {
			if !manifest.Covers(known[origin], hash, shard.Position(at)) {
				lacked = append(lacked, api.Erasure{Hash: hash, Epoch: at.Epoch, LSN: at.LSN, Cluster: origin})
			}
		}
	}
	add(m.Incarnation, m.Erased)
	for origin, erased := range m.Inherited {
		add(origin, erased)
	}

	return lacked
}

func positionOf(e api.Erasure) shard.Position { return shard.Position{Epoch: e.Epoch, LSN: e.LSN} }

// isErased reports whether a line has a version of a user that must not be restored.
func isErased(plan Plan, line api.FeedLine) bool {
	if len(plan.Erased) == 0 || line.Op == api.OpDelete {
		return false
	}

	return manifest.Covers(plan.Erased, shard.ErasureHash(line.User.ID), shard.Position{Epoch: line.Epoch, LSN: line.LSN})
}
