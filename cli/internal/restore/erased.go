package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	"tandem/cli/backup"
	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/wire/api"
)

// withClusterErasures returns the job's plan without the users whose erasures the cluster has, of which an older backup
// cannot know. Unless it is a dry run, it gives another cluster than the backup's the erasures that it lacks.
func withClusterErasures(ctx context.Context, j job) (backup.Plan, error) {
	pages, isOwn, err := readErasures(ctx, j)
	plan := backup.WithErasures(j.plan, pages)
	if err != nil || isOwn || j.flags.DryRun {
		return plan, err
	}

	err = httpapi.AddErasures(httpapi.WithContext(ctx, j.gateway), backup.LackedErasures(plan.Manifest, pages))
	switch code := httpapi.ProblemOf(err).Code; {
	case code == api.CodeMethodNotAllowed, code == api.CodeChangeRefused: // no token or retry would help
		fmt.Fprintln(j.Log, "warning: the cluster is not upgraded and cannot take the backup's erasures, so an older "+
			"backup or an import can bring erased users back")
	case err != nil:
		return plan, fmt.Errorf("no user was written, because the cluster must first take the backup's erasures: %w", err)
	}

	return plan, nil
}

// readErasures returns the cluster's erasures by shard, and whether the backup is its own. With a selection it reads
// only the shards that it needs, because others need not be available. After an error, it returns what it has read.
func readErasures(ctx context.Context, j job) (pages map[int]api.ErasurePage, isOwn bool, err error) {
	gateway, m := httpapi.WithContext(ctx, j.gateway), j.plan.Manifest

	// Any shard tells the cluster's number of shards. If that is the backup's, this one has a selected user.
	first := 0
	if len(j.plan.IDs) > 0 {
		first = backup.ShardOf(j.plan, j.plan.IDs[0])
	}
	pages, err = httpapi.ReadErasures(gateway, map[int]shard.Position{first: {}})
	if httpapi.StatusOf(err) == http.StatusBadRequest { // the cluster has fewer shards
		first = 0
		pages, err = httpapi.ReadErasures(gateway, map[int]shard.Position{first: {}})
	}
	isOwn = pages[first].Incarnation == m.Incarnation

	if layout := (shard.Layout{Shards: pages[first].Shards}); err == nil {
		others := map[int]shard.Position{}
		for _, id := range j.plan.IDs {
			s, _ := shard.ShardOf(layout, id)
			others[s] = shard.Position{}
			if !isOwn { // an inherited erasure is in the shard of its hash
				s, _ = shard.ShardOf(layout, shard.ErasureHash(id))
				others[s] = shard.Position{}
			}
		}
		needsAll := j.plan.IDs == nil || !isOwn && len(m.Erased)+len(m.Inherited) > 0
		for s := 0; s < layout.Shards && needsAll; s++ {
			others[s] = shard.Position{}
		}
		delete(others, first)

		var more map[int]api.ErasurePage
		more, err = httpapi.ReadErasures(gateway, others)
		maps.Copy(pages, more)
	}
	if err != nil {
		err = fmt.Errorf("the cluster's erasures cannot be read: %w", err)
	}

	return pages, isOwn, err
}

// lastLook is how long a run that has failed, or was told to stop, still waits for the cluster's erasures.
const lastLook = 2 * time.Second

// eraseAgain erases the users whom a run has brought back, because they were erased after it had read the erasures.
// Such a user is newer than its erasure, and would pass for a new user from then on.
// failure is the error that ended the run early, if any.
func eraseAgain(ctx context.Context, j job, failure error) error {
	ctx = context.WithoutCancel(ctx)
	reading := ctx
	if failure != nil {
		var cancel context.CancelFunc
		reading, cancel = context.WithTimeout(ctx, lastLook)
		defer cancel()
	}

	pages, _, err := readErasures(reading, j)
	later := backup.WithErasures(j.plan, pages)
	if err != nil && failure == nil {
		failure = fmt.Errorf("%w; if a user was erased during this run, erase it again", err)
	}
	if maps.Equal(later.Erased, j.plan.Erased) {
		return failure
	}

	for s := range j.plan.Sources {
		for part, err := range backup.Fold(ctx, j.plan, s) {
			failure = cmp.Or(failure, err)
			for _, user := range part.Users {
				if hash := shard.ErasureHash(user.ID); later.Erased[hash] != j.plan.Erased[hash] {
					stored, err := readVersion(j, user.ID)
					if err == nil && isRestored(user, backup.FingerprintOf(stored.user)) {
						err = eraseUser(j.gateway, user.ID)
					}
					if err != nil {
						failure = errors.Join(failure, fmt.Errorf(notErasedAgain, user.ID, err))
					}
				}
			}
		}
	}

	return failure
}

const notErasedAgain = `the user %q was erased during this run, which may have brought it back; run ` +
	`"tandem user erase" for it again: %w`

// isRestored reports whether a cluster has a user of the backup, and not a new one with its id.
func isRestored(user backup.User, seen backup.Fingerprint) bool {
	return seen.Exists() && (seen.Created == user.Created || user.Matches(seen))
}

// eraseUser erases a user, or at least deletes it if the token may not erase.
func eraseUser(gateway httpapi.Client, id string) error {
	if err := httpapi.DeleteUser(gateway, id, ""); err != nil {
		return err
	}

	return httpapi.EraseUser(gateway, id)
}

// reportErased says how many users of the chosen state were erased. It names none, because logs outlive an erasure.
func reportErased(j job) {
	if j.summary.Erased > 0 {
		fmt.Fprintf(j.text, "%s left out as erased\n", shard.Quantity(j.summary.Erased, "user"))
	}
}
