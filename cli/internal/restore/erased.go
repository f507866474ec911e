package restore

import (
	"context"
	"fmt"
	"net/http"

	"tandem/cli/backup"
	"tandem/client/httpapi"
	"tandem/shard"
)

// withClusterErasures returns the job's plan without the users that the cluster has erased, of which an older backup
// cannot know. With a selection it reads only the selected users' shards, because others need not be available.
func withClusterErasures(ctx context.Context, j job) (backup.Plan, error) {
	gateway := httpapi.WithContext(ctx, j.gateway)

	// Any shard tells the cluster's number of shards. If that is the backup's, this one has a selected user.
	first := backup.ShardOf(j.plan, probeID(j.plan))
	pages, err := httpapi.ReadErasures(gateway, map[int]shard.Position{first: {}})
	if httpapi.StatusOf(err) == http.StatusBadRequest { // the cluster has fewer shards
		first = 0
		pages, err = httpapi.ReadErasures(gateway, map[int]shard.Position{first: {}})
	}
	plan := backup.WithErasures(j.plan, pages)

	if count := pages[first].Shards; err == nil && count > 0 {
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
		return plan, fmt.Errorf("no user was written, because the cluster's erasures cannot be read: %w", err)
	}

	return plan, nil
}

// reportErased says how many users of the chosen state were erased. It names none, because logs outlive an erasure.
func reportErased(j job) {
	if j.summary.Erased > 0 {
		fmt.Fprintf(j.text, "%s left out as erased\n", shard.Quantity(j.summary.Erased, "user"))
	}
}
