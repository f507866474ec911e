package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/cli/dev"
)

var errFill = errors.New("not all users were created")

const (
	// FillTimeout is the timeout of each request that Fill sends.
	FillTimeout = 10 * time.Second
	// DefaultSeed is the default seed of "bench fill". Other commands use it too, so that they can share its users.
	DefaultSeed = 1

	// DefaultBatchSize is the default number of users in a request.
	DefaultBatchSize = 250
	// MaxBatchSize is the largest number of users that the gateway accepts in one batch request.
	MaxBatchSize = 1000
)

const (
	// maxBatchesInFlight limits concurrent batch requests. More would add no throughput, because the gateway serves
	// only a few at a time.
	maxBatchesInFlight   = 6
	fillAttempts         = 10 // the maximum number of attempts for a create that gets 503
	fillRetryDelay       = 200 * time.Millisecond
	fillProgressInterval = 2 * time.Second
)

// The outcome of a create is a string: the reason for its failure, or "" on success. Fill recognizes the following
// outcomes, to decide whether and how to retry.
const (
	outcomeExists      = "status 409 Conflict"
	outcomeUnavailable = "status 503" // matched as a prefix
)

// FillSettings say which users Fill creates, and how.
type FillSettings struct {
	Seed         uint64
	First, Count uint64 // a range of the users that Seed generates
	Connections  int    // 0 for Workers
	BatchSize    int    // users per request; 0 for DefaultBatchSize
	Accounts     bool   // see workload.AsAccount

	Change func(workload.User) workload.User // if set, it is applied to each generated user
}

// Fill creates users through the REST API. Unlike the load phase of a Job, it records nothing about each user, so it
// suits any number of them. It prints its progress, and stops when ctx ends.
func Fill(ctx context.Context, service target.Service, set FillSettings) error {
	set.Connections = cmp.Or(set.Connections, Workers)
	set.BatchSize = cmp.Or(set.BatchSize, DefaultBatchSize)
	if set.BatchSize > 1 {
		set.Connections = min(set.Connections, maxBatchesInFlight)
	}

	c := target.NewClient(service, set.Connections, true, FillTimeout, time.Now())
	defer c.Close()
	results := make(chan []string, set.Connections)
	for worker := range uint64(set.Connections) {
		go fillWorker(ctx, c, set, worker, results)
	}

	start := time.Now()
	ticker := time.NewTicker(fillProgressInterval)
	defer ticker.Stop()

	var done, failed uint64
	failures := map[string]uint64{}
	for done < set.Count {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %d of %d users were created, not counting requests in flight",
				dev.ErrInterrupted, done-failed, set.Count)

		case outcomes := <-results:
			done += uint64(len(outcomes))
			for _, outcome := range outcomes {
				if outcome != "" {
					failures[outcome]++
					failed++
				}
			}

		case <-ticker.C:
			elapsed := time.Since(start).Seconds()
			secondsLeft := float64(set.Count-done) * elapsed / float64(max(done, 1))
			left := time.Duration(secondsLeft * float64(time.Second)).Round(time.Second)
			go dev.Tell("%d of %d users, %.0f users/s, %d errors, %v left\n",
				done, set.Count, float64(done)/elapsed, failed, left)
		}
	}

	elapsed := time.Since(start)
	fmt.Printf("%s in %v: %.0f users/s, %d errors\n",
		workload.UsersText(set.Count-failed), elapsed.Round(time.Millisecond),
		float64(set.Count)/elapsed.Seconds(), failed)

	if failed > 0 {
		return fillError(failures, set.First+set.Count)
	}
	return nil
}

// fillError returns an error that summarizes the failed creates. failures has their number for each reason. next is the
// first user number after the range that was filled.
func fillError(failures map[string]uint64, next uint64) error {
	kind := errFill
	var reasons []string

	for outcome, n := range failures {
		reason := fmt.Sprintf("%d failed with: %s", n, outcome)
		if outcome == outcomeExists {
			reason += fmt.Sprintf(" (these users already exist; use --first %d or another --seed)", next)
		}
		reasons = append(reasons, reason)

		if strings.HasPrefix(outcome, target.WithBlame(cluster.OfGenerator, "")) {
			kind = cluster.ErrOwn
		}
	}

	slices.Sort(reasons)
	return fmt.Errorf("%w: %s", kind, strings.Join(reasons, "; "))
}

// fillWorker creates the users of one batch in every set.Connections, and sends their outcomes.
func fillWorker(ctx context.Context, c target.Client, set FillSettings, worker uint64, results chan<- []string) {
	size := uint64(set.BatchSize)
	for offset := worker * size; offset < set.Count && ctx.Err() == nil; offset += uint64(set.Connections) * size {
		pending := make([]workload.User, min(size, set.Count-offset))
		for i := range pending {
			pending[i] = workload.MakeUser(set.Seed, set.First+offset+uint64(i))
			if set.Accounts {
				pending[i] = workload.AsAccount(pending[i])
			}
			if set.Change != nil {
				pending[i] = set.Change(pending[i])
			}
		}

		final := make([]string, 0, len(pending))
		for attempt := 1; len(pending) > 0; attempt++ {
			if attempt > 1 {
				time.Sleep(fillRetryDelay)
			}

			var retry []workload.User
			for i, outcome := range createUsers(c, pending, size > 1) {
				switch {
				case attempt > 1 && outcome == outcomeExists:
					final = append(final, "") // an earlier attempt succeeded despite its 503
				case attempt < fillAttempts && strings.HasPrefix(outcome, outcomeUnavailable):
					retry = append(retry, pending[i])
				default:
					final = append(final, outcome)
				}
			}
			pending = retry
		}

		results <- final
	}
}

// createUsers returns the outcome of creating each user. If batches are unsupported, it sends single requests.
func createUsers(c target.Client, users []workload.User, useBatch bool) (outcomes []string) {
	if useBatch {
		web := &http.Client{Timeout: c.Timeout, Transport: c.HTTP.Transport}
		results, err := target.PostWrites(web, c.URL, workload.OpCreate, users)
		if err != nil {
			return slices.Repeat([]string{target.WithBlame(cluster.Blame(err), target.FailureReason(err))}, len(users))
		}
		if status := results[0].Status; status != http.StatusNotFound && status != http.StatusMethodNotAllowed {
			for _, result := range results {
				outcomes = append(outcomes, outcomeOf(target.Sample{Status: result.Status}))
			}
			return outcomes
		}
	}

	for _, u := range users {
		sample := target.Send(c, workload.Operation{Kind: workload.OpCreate, User: u}, "", 0)
		outcomes = append(outcomes, outcomeOf(sample))
	}
	return outcomes
}

// outcomeOf returns the outcome of a create.
func outcomeOf(s target.Sample) string {
	switch s.Status {
	case http.StatusCreated:
		return ""
	case 0:
		return target.WithBlame(s.Blame, s.Err)
	}
	return "status " + target.StatusLine(s.Status)
}
