package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"tandem/bench/workload"
)

// maxInFlight is the number of requests that a test keeps in flight when their order does not matter.
const maxInFlight = 16

// forEach calls do concurrently for each number below n. Any error fails the test.
func forEach(t *testing.T, n int, do func(i int) error) {
	t.Helper()
	next, failed := make(chan int), make(chan error, maxInFlight)
	for range maxInFlight {
		go func() {
			var err error
			for i := range next {
				if err == nil {
					err = do(i)
				}
			}
			failed <- err
		}()
	}
	for i := range n {
		next <- i
	}
	close(next)
	var err error
	for range maxInFlight {
		err = errors.Join(err, <-failed)
	}
	succeed(t, err)
}

// createAll creates users concurrently.
func (c *testCluster) createAll(t *testing.T, users []workload.User) {
	t.Helper()
	forEach(t, len(users), func(i int) error {
		_, err := c.retryUntil(http.StatusCreated, "POST", "/api/user/", userJSON(users[i]))
		return err
	})
}

// createInBatches is createAll for many small users, at a fraction of the cost.
func (c *testCluster) createInBatches(users []workload.User) {
	c.t.Helper()

	for batch := range slices.Chunk(users, 500) {
		var lines []string
		for _, user := range batch {
			lines = append(lines, `{"op":"create","user":`+userJSON(user)+"}")
		}
		c.applyBatch(lines...)
	}
}

// readAll checks that each user reads back as written.
func (c *testCluster) readAll(t *testing.T, users []workload.User) {
	t.Helper()
	forEach(t, len(users), func(i int) error {
		got, err := c.retryUntil(http.StatusOK, "GET", "/api/user/"+users[i].ID, "")
		var found workload.User
		if err == nil {
			err = json.Unmarshal([]byte(got.body), &found)
		}
		if err == nil && found != users[i] {
			err = fmt.Errorf("got user %+v, want %+v", found, users[i])
		}
		return err
	})
}
