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
)

// withClusterErasures returns the job's plan without the users that the cluster has erased, of which an older backup
// cannot know. With a selection it reads only the selected users' shards, because others need not be available.
func withClusterErasures(ctx context.Context, j job) (backup.Plan, error) {
	gateway := httpapi.WithContext(ctx, j.gateway)

	// Any shard tells the cluster's number of shards. If that is the backup's, this one has a selected user.
	first := 0
	if len(j.plan.IDs) > 0 {
		first = backup.ShardOf(j.plan, j.plan.IDs[0])
	}
	pages, err := httpapi.ReadErasures(gateway, map[int]shard.Position{first: {}})
	if httpapi.StatusOf(err) == http.StatusBadRequest { // the cluster has fewer shards
		first = 0
		pages, err = httpapi.ReadErasures(gateway, map[int]shard.Position{first: {}})
	}
	plan := backup.WithErasures(j.plan, pages)

	if count := pages[first].Shards; err == nil {
		others := map[int]shard.Position{}
		for _, id := range plan.IDs {
			s, _ := shard.ShardOf(shard.Layout{Shards: count}, id)
			others[s] = shard.Position{}
		}
		for s := 0; s < count && plan.IDs == nil; s++ {
			others[s] = shard.Position{}
		}
		delete(others, first)

		pages, err = httpapi.ReadErasures(gateway, others)
		plan = backup.WithErasures(plan, pages)
	}
	if err != nil {
		return plan, fmt.Errorf("the cluster's erasures cannot be read: %w", err)
	}

	return plan, nil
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

	later, err := withClusterErasures(reading, j)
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
