package main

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
	"github.com/go-json-experiment/json/jsontext"

	"tandem/bench/cluster"
)

// errFill is the class of a fill that did not create all of its users.
var errFill = errors.New("not all users were created")

// progressEvery is the time between two lines of progress.
const progressEvery = 2 * time.Second

// A create that is answered 503 is asked again, as Retry-After says.
const (
	fillTries   = 10
	fillPause   = 200 * time.Millisecond
	fillTimeout = 10 * time.Second
	existed     = "status 409 Conflict"

	fillBatch = 250  // users of a request, where nothing else is said
	mostBatch = 1000 // users of a request, as the gateway has it
	// batches that are under way at once: more bring no more users, and the gateway serves few
	mostBatches = 6
)

// span is some users of a fill, by number.
type span struct{ first, users uint64 }

// fillUsers creates some users of a seed through REST, so many in a request, connections at once, and prints its
// progress. It ends early with its client.
func fillUsers(c client, seed uint64, all span, connections, batch int) error {
	first, users := all.first, all.users
	target, client := c.target, &http.Client{Timeout: c.timeout, Transport: c.http.Transport}
	if batch > 1 {
		connections = min(connections, mostBatches)
	}
	spans, outcomes := make(chan span, connections), make(chan []string, connections)
	for range max(1, connections) {
		go createUsers(client, target, seed, spans, outcomes)
	}
	go func() {
		defer close(spans)
		for at := uint64(0); at < users; at += uint64(batch) {
			select {
			case spans <- span{first + at, min(uint64(batch), users-at)}:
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
		if strings.HasPrefix(why, ownShare(cluster.OfGenerator, "")) {
			class = cluster.ErrOwn
		}
	}
	slices.Sort(reasons)
	return fmt.Errorf("%w: %s", class, strings.Join(reasons, "; "))
}

// createUsers creates the users of spans, one span after the other, and sends for each an outcome a user: why it
// failed, empty if it did not.
func createUsers(client *http.Client, target string, seed uint64, spans <-chan span, outcomes chan<- []string) {
	for s := range spans {
		why, left := make([]string, s.users), make([]int, s.users)
		for i := range left {
			left[i] = i
		}
		for try := 0; len(left) > 0 && try < fillTries; try++ {
			if try > 0 {
				time.Sleep(fillPause)
			}
			users := make([]user, len(left))
			for i, at := range left {
				users[i] = makeUser(seed, s.first+uint64(at))
			}
			send := createBatch
			if s.users == 1 {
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

// batchPath is where a gateway takes batches.
const batchPath = "/api/user/batch"

// lineAnswer is the answer to a line of a batch.
type lineAnswer struct {
	Status int    `json:"status"`
	ETag   string `json:"etag"`
}

// statusOf returns a status with its words.
func statusOf(code int) string { return fmt.Sprintf("%d %s", code, http.StatusText(code)) }

// postCreates sends the creates of some users in one request, and returns an answer for each. Of a batch that is
// refused each has its status. Errors: of the connection, or of an answer that breaks off.
func postCreates(client *http.Client, target string, users []user) ([]lineAnswer, error) {
	body, change := bytes.NewBuffer(make([]byte, 0, 160*len(users))), struct {
		Op   string `json:"op"`
		User user   `json:"user"`
	}{Op: "create"}
	out := jsontext.NewEncoder(body)
	for _, change.User = range users {
		if err := json.MarshalEncode(out, &change); err != nil {
			return nil, err
		}
	}
	answer, err := client.Post(target+batchPath, "application/x-ndjson", body)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	lines, in := slices.Repeat([]lineAnswer{{Status: answer.StatusCode}}, len(users)), jsontext.NewDecoder(answer.Body)
	for i := 0; i < len(lines) && answer.StatusCode == http.StatusOK && err == nil; i++ {
		err = json.UnmarshalDecode(in, &lines[i])
	}
	_, _ = io.Copy(io.Discard, answer.Body)
	return lines, err
}

// createBatch creates some users by one request, and returns an outcome for each.
func createBatch(client *http.Client, target string, users []user) []string {
	lines, err := postCreates(client, target, users)
	if err != nil {
		return slices.Repeat([]string{ownShare(cluster.Blame(err), reasonOf(err))}, len(users))
	}
	outcomes := make([]string, len(users))
	for i, line := range lines {
		switch line.Status {
		case http.StatusCreated:
		case http.StatusNotFound, http.StatusMethodNotAllowed:
			outcomes[i] = noBatch
		default:
			outcomes[i] = "status " + statusOf(line.Status)
		}
	}
	return outcomes
}

// createUser sends the create of one user, and returns its outcome.
func createUser(client *http.Client, target string, users []user) []string {
	body, err := json.Marshal(users[0])
	if err != nil {
		return []string{err.Error()}
	}
	answer, err := client.Post(target+"/api/user/", "application/json", bytes.NewReader(body))
	if err != nil {
		return []string{ownShare(cluster.Blame(err), reasonOf(err))}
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
