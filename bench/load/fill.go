package load

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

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
	outcomeNoBatches   = "the target does not support batches"
)

// userRange is a range of indexes into the sequence of users that a seed generates.
type userRange struct{ First, Count uint64 }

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
	users := userRange{set.First, set.Count}
	connections, batchSize := cmp.Or(set.Connections, Workers), cmp.Or(set.BatchSize, DefaultBatchSize)
	if batchSize > 1 {
		connections = min(connections, maxBatchesInFlight)
	}

	c := target.NewClient(service, connections, true, FillTimeout, time.Now())
	defer c.Close()
	client := &http.Client{Timeout: c.Timeout, Transport: c.HTTP.Transport}
	batches := make(chan userRange, connections)
	results := make(chan []string, connections)
	go splitRange(ctx, users, uint64(batchSize), batches)
	for range connections {
		go fillWorker(client, c.URL, set, batches, results)
	}

	start := time.Now()
	ticker := time.NewTicker(fillProgressInterval)
	defer ticker.Stop()

	var done, failed uint64
	failures := map[string]uint64{}
	for done < users.Count {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %d of %d users were created, not counting requests in flight",
				dev.ErrInterrupted, done-failed, users.Count)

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
			secondsLeft := float64(users.Count-done) * elapsed / float64(max(done, 1))
			left := time.Duration(secondsLeft * float64(time.Second)).Round(time.Second)
			go dev.Tell("%d of %d users, %.0f users/s, %d errors, %v left\n",
				done, users.Count, float64(done)/elapsed, failed, left)
		}
	}

	elapsed := time.Since(start)
	fmt.Printf("%s in %v: %.0f users/s, %d errors\n",
		workload.UsersText(users.Count-failed), elapsed.Round(time.Millisecond),
		float64(users.Count)/elapsed.Seconds(), failed)

	if failed > 0 {
		return fillError(failures, users.First+users.Count)
	}
	return nil
}

// FillOnce creates users 0 to records-1 of DefaultSeed. It does nothing if an earlier run created the last one.
func FillOnce(ctx context.Context, service target.Service, records uint64) error {
	c := target.NewClient(service, 1, true, FillTimeout, time.Now())
	defer c.Close()
	if _, err := AwaitCount(ctx, c, time.Now().Add(BackgroundFlags.Settle)); err != nil {
		return err
	}

	id := workload.MakeUser(DefaultSeed, records-1).ID
	last := workload.Operation{Kind: workload.OpGet, User: workload.User{ID: id}}
	switch s := target.Send(c, last, "", 0); {
	case s.Failed:
		return fmt.Errorf("check whether an earlier run created the users: %s%s", s.Err, s.Detail)
	case s.Status == http.StatusOK:
		return nil
	}

	return Fill(ctx, service, FillSettings{Seed: DefaultSeed, Count: records})
}

// splitRange divides users into ranges of the given size and sends them to batches. It closes batches when it is done
// or ctx ends.
func splitRange(ctx context.Context, users userRange, size uint64, batches chan<- userRange) {
	defer close(batches)

	for offset := uint64(0); offset < users.Count; offset += size {
		select {
		case batches <- userRange{users.First + offset, min(size, users.Count-offset)}:
		case <-ctx.Done():
			return
		}
	}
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

// fillWorker creates the users of each range that it receives, and sends their outcomes.
func fillWorker(client *http.Client, baseURL string, set FillSettings, batches <-chan userRange,
	results chan<- []string) {
	for batch := range batches {
		pending := make([]workload.User, batch.Count)
		for i := range pending {
			pending[i] = workload.MakeUser(set.Seed, batch.First+uint64(i))
			if set.Accounts {
				pending[i] = workload.AsAccount(pending[i])
			}
			if set.Change != nil {
				pending[i] = set.Change(pending[i])
			}
		}

		final := make([]string, 0, batch.Count)
		for attempt := 1; len(pending) > 0; attempt++ {
			if attempt > 1 {
				time.Sleep(fillRetryDelay)
			}

			var retry []workload.User
			for i, outcome := range createUsers(client, baseURL, pending, batch.Count > 1) {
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
func createUsers(client *http.Client, baseURL string, users []workload.User, useBatch bool) []string {
	if useBatch {
		if outcomes := createBatch(client, baseURL, users); outcomes[0] != outcomeNoBatches {
			return outcomes
		}
	}

	outcomes := make([]string, len(users))
	for i, u := range users {
		outcomes[i] = createUser(client, baseURL, u)
	}
	return outcomes
}

// createBatch creates users in one request, and returns the outcome for each.
func createBatch(client *http.Client, baseURL string, users []workload.User) []string {
	results, err := target.PostWrites(client, baseURL, workload.OpCreate, users)
	if err != nil {
		outcome := target.WithBlame(cluster.Blame(err), target.FailureReason(err))
		return slices.Repeat([]string{outcome}, len(users))
	}

	outcomes := make([]string, len(users))
	for i, result := range results {
		switch result.Status {
		case http.StatusCreated:
		case http.StatusNotFound, http.StatusMethodNotAllowed:
			outcomes[i] = outcomeNoBatches
		default:
			outcomes[i] = "status " + target.StatusLine(result.Status)
		}
	}
	return outcomes
}

// createUser creates one user and returns the outcome.
func createUser(client *http.Client, baseURL string, u workload.User) string {
	body, err := json.Marshal(target.ToJSON(u))
	if err != nil {
		return err.Error()
	}

	response, err := client.Post(baseURL+"/api/user/", "application/json", bytes.NewReader(body))
	if err != nil {
		return target.WithBlame(cluster.Blame(err), target.FailureReason(err))
	}
	defer response.Body.Close()

	if _, err = io.Copy(io.Discard, response.Body); err != nil {
		return "truncated response"
	}
	if response.StatusCode != http.StatusCreated {
		return "status " + response.Status
	}
	return ""
}
