package load

import (
	"bytes"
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
)

// errFill is the class of a fill that did not create all of its users.
var errFill = errors.New("not all users were created")

// progressEvery is the time between two lines of progress.
const progressEvery = 2 * time.Second

// A create that is answered 503 is asked again, as Retry-After says.
const (
	fillTries   = 10
	fillPause   = 200 * time.Millisecond
	FillTimeout = 10 * time.Second
	existed     = "status 409 Conflict"

	DefaultBatchSize = 250  // users of a request, where nothing else is said
	MaxBatchSize     = 1000 // users of a request, as the gateway has it
	// batches that are under way at once: more bring no more users, and the gateway serves few
	mostBatches = 6
)

// UserRange is some users of a fill, by number.
type UserRange struct{ First, Count uint64 }

// Fill creates some users of a seed through REST, so many in a request, connections at once, and prints its
// progress. It ends early with its client.
func Fill(c target.Client, seed uint64, all UserRange, connections, batch int) error {
	first, users := all.First, all.Count
	target, client := c.URL, &http.Client{Timeout: c.Timeout, Transport: c.HTTP.Transport}
	if batch > 1 {
		connections = min(connections, mostBatches)
	}
	spans, outcomes := make(chan UserRange, connections), make(chan []string, connections)
	for range max(1, connections) {
		go createUsers(client, target, seed, spans, outcomes)
	}
	go func() {
		defer close(spans)
		for at := uint64(0); at < users; at += uint64(batch) {
			select {
			case spans <- UserRange{first + at, min(uint64(batch), users-at)}:
			case <-c.Early:
				return
			}
		}
	}()
	begin := time.Now()
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	failures, failed := map[string]uint64{}, uint64(0)
	for done := uint64(0); done < users; {
		select {
		case <-c.Early:
			return fmt.Errorf("%w: %d of %d users were created, not counting requests that were under way", cluster.ErrInterrupted, done-failed, users)
		case all := <-outcomes:
			done += uint64(len(all))
			for _, why := range all {
				if why != "" {
					failures[why]++
					failed++
				}
			}
		case <-tick.C:
			spent := time.Since(begin).Seconds()
			left := time.Duration(float64(users-done) * spent / float64(max(done, 1)) * float64(time.Second))
			go cluster.Tell("%d of %d users, %.0f users/s, %d errors, %v left\n",
				done, users, float64(done)/spent, failed, left.Round(time.Second))
		}
	}
	spent := time.Since(begin)
	fmt.Printf("%d users in %v: %.0f users/s, %d errors\n", users-failed, spent.Round(time.Millisecond),
		float64(users)/spent.Seconds(), failed)
	if failed == 0 {
		return nil
	}
	return notCreated(failures, first+users)
}

// notCreated says why users were not created, by how many, and which number is the first behind them.
func notCreated(failures map[string]uint64, next uint64) error {
	reasons, class := []string{}, errFill
	for why, n := range failures {
		reason := fmt.Sprintf("%d times %s", n, why)
		if why == existed {
			reason += fmt.Sprintf(" (these users exist already: --first %d or another --seed makes others)", next)
		}
		reasons = append(reasons, reason)
		if strings.HasPrefix(why, target.WithBlame(cluster.OfGenerator, "")) {
			class = cluster.ErrOwn
		}
	}
	slices.Sort(reasons)
	return fmt.Errorf("%w: %s", class, strings.Join(reasons, "; "))
}

// createUsers creates the users of spans, one span after the other, and sends for each an outcome a user: why it
// failed, empty if it did not.
func createUsers(client *http.Client, target string, seed uint64, spans <-chan UserRange, outcomes chan<- []string) {
	for s := range spans {
		why, left := make([]string, s.Count), make([]int, s.Count)
		for i := range left {
			left[i] = i
		}
		for try := 0; len(left) > 0 && try < fillTries; try++ {
			if try > 0 {
				time.Sleep(fillPause)
			}
			users := make([]workload.User, len(left))
			for i, at := range left {
				users[i] = workload.MakeUser(seed, s.First+uint64(at))
			}
			send := createBatch
			if s.Count == 1 {
				send = createUser
			}
			answers, again := send(client, target, users), left[:0]
			if answers[0] == noBatch {
				for i := range users {
					answers[i] = createUser(client, target, users[i:])[0]
				}
			}
			for i, at := range left {
				if why[at] = answers[i]; try > 0 && why[at] == existed {
					why[at] = "" // by the try before, whose answer did not come in time
				}
				if strings.HasPrefix(why[at], busy) {
					again = append(again, at)
				}
			}
			left = again
		}
		outcomes <- why
	}
}

const (
	busy    = "status 503"                   // begins the outcome of a create that is asked again
	noBatch = "many at once are not offered" // users of such a service are created one by one
)

// createBatch creates some users by one request, and returns an outcome for each.
func createBatch(client *http.Client, baseURL string, users []workload.User) []string {
	lines, err := target.PostBatch(client, baseURL, users)
	if err != nil {
		return slices.Repeat([]string{target.WithBlame(cluster.Blame(err), target.FailureReason(err))}, len(users))
	}
	outcomes := make([]string, len(users))
	for i, line := range lines {
		switch line.Status {
		case http.StatusCreated:
		case http.StatusNotFound, http.StatusMethodNotAllowed:
			outcomes[i] = noBatch
		default:
			outcomes[i] = "status " + target.StatusLine(line.Status)
		}
	}
	return outcomes
}

// createUser sends the create of one user, and returns its outcome.
func createUser(client *http.Client, baseURL string, users []workload.User) []string {
	body, err := json.Marshal(users[0])
	if err != nil {
		return []string{err.Error()}
	}
	answer, err := client.Post(baseURL+"/api/user/", "application/json", bytes.NewReader(body))
	if err != nil {
		return []string{target.WithBlame(cluster.Blame(err), target.FailureReason(err))}
	}
	defer answer.Body.Close()
	_, err = io.Copy(io.Discard, answer.Body)
	switch {
	case err != nil:
		return []string{"an answer broke off"}
	case answer.StatusCode != http.StatusCreated:
		return []string{"status " + answer.Status}
	}
	return []string{""}
}
