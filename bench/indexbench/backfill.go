package indexbench

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"tandem/bench/check"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/internal/api"
	"tandem/shard"
)

// pollInterval is how often the gateway is asked whether the indexes are ready.
const pollInterval = 250 * time.Millisecond

// measureBackfill creates the indexes under load, unless they exist.
func measureBackfill(ctx context.Context, c queriesCommand, service target.Service,
	client target.Client) (check.Verdict, error) {
	list, err := load.ReadIndexes(client)
	if err != nil {
		return check.Verdict{}, err
	}
	if allReady(list.Indexes, shard.IndexNames[:]) {
		fmt.Printf("%-12s not measured: the indexes already exist\n", "backfill")
		return check.Verdict{}, nil
	}
	if err = rig.Sleep(ctx, c.Rest); err != nil {
		return check.Verdict{}, err
	}

	return measureUnderLoad(ctx, service, client, "backfill", c.LoadRate, func(ctx context.Context) error {
		return createIndexes(ctx, client, shard.IndexNames[:])
	})
}

// measureUnderLoad times some work while the cluster is under load, prints the result, and returns the verdict of the
// load. It then deletes the users that the load created, so that the results of queries can be predicted.
func measureUnderLoad(ctx context.Context, service target.Service, client target.Client, name string, rate float64,
	work func(context.Context) error) (check.Verdict, error) {
	// The load creates users separate from those that are queried.
	job := load.BackgroundJob("crud", service, rate)
	job.Workload.Distinct = true

	outcome, v, err := report.Beside(ctx, name, job, work)
	return v, cmp.Or(err, deleteUsers(ctx, client, outcome.ReadBack.Users))
}

// createIndexes enables the named indexes, and waits until they are ready or ctx ends.
func createIndexes(ctx context.Context, c target.Client, names []string) error {
	for _, name := range names {
		var response *http.Response
		var err error
		for range rig.Attempts(ctx, time.Now().Add(settle), load.RetryPause) {
			// Without force, the gateway rejects an index whose projected size is too large relative to the users.
			response, _, err = target.Fetch(c, http.MethodPut, c.URL+load.IndexesPath+"/"+name+"?force=true", settle)
			if response == nil || response.StatusCode != http.StatusServiceUnavailable { // 503 may be only an election
				break
			}
		}
		if err != nil {
			return fmt.Errorf("create the %s index: %w", name, err)
		}
	}

	for responded := time.Now(); ; {
		list, err := load.ReadIndexes(c)
		switch {
		case err == nil && allReady(list.Indexes, names):
			return nil
		case err == nil:
			responded = time.Now()
		case time.Since(responded) > settle:
			return err
		}

		if err = rig.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// allReady reports whether each of the named indexes serves queries on all replicas.
func allReady(list []api.IndexStatus, names []string) bool {
	ready := 0
	for _, index := range list {
		if index.State == api.IndexReady && slices.Contains(names, index.Name) {
			ready++
		}
	}
	return ready == len(names)
}
