package backup

import (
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

// maxErasurePause is how long the feed may rest while the erasures are read. Together with maxSwitchPause, it is below
// the 10 s for which nodes keep their writes without event retention.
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
			r.erasuresRead[s] = shard.Position{Epoch: e.Epoch, LSN: e.LSN}
			m.Erased, isNew = manifest.Erase(m.Erased, e.Hash, r.erasuresRead[s])
			r.uncommitted = r.uncommitted || isNew
		}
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

// WithErasures returns a plan that also leaves out the users whom a cluster has erased. The positions of another
// cluster say nothing about the backup's versions, so its erasures cover all of them.
func WithErasures(plan Plan, pages map[int]api.ErasurePage) Plan {
	plan.Erased = maps.Clone(plan.Erased)

	for _, page := range pages {
		for _, e := range page.Erasures {
			at := shard.Position{Epoch: e.Epoch, LSN: e.LSN}
			if page.Incarnation != plan.Manifest.Incarnation {
				at = shard.Position{Epoch: math.MaxUint64, LSN: math.MaxUint64}
			}
			plan.Erased, _ = manifest.Erase(plan.Erased, e.Hash, at)
		}
	}

	return plan
}

// isErased reports whether a line has a version of a user that must not be restored.
func isErased(plan Plan, line api.FeedLine) bool {
	if len(plan.Erased) == 0 || line.Op == api.OpDelete {
		return false
	}

	return manifest.Covers(plan.Erased, shard.ErasureHash(line.User.ID), shard.Position{Epoch: line.Epoch, LSN: line.LSN})
}
