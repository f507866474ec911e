package e2e

import (
	"cmp"
	"context"
	"net/http"
	"testing"
	"time"

	"tandem/bench/load"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/client/httpapi"
	"tandem/wire/api"
)

// A feed that starts with a copy of all users under load delivers every write once and in order, on one connection,
// although a node is killed and rejoins.
func TestFeedThroughANodeKill(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	gateway, err := httpapi.New(httpapi.Flags{Gateway: "http://" + c.plan.HTTP}, 0)
	succeed(t, err)

	writers := startLoad(c, 0, 4)
	writers.more(t, 300)

	users := map[string]workload.User{}
	until, ended := make(chan time.Time, 1), make(chan struct{})
	ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
	defer func() {
		cancel()
		<-ended
	}()

	go func() {
		defer close(ended)
		var end time.Time
		last := map[int]uint64{}

		query := httpapi.FeedQuery{Follow: true, Stall: patience}
		for batch, err := range httpapi.Follow(ctx, []httpapi.Client{gateway}, query) {
			if err != nil || batch.Broken != nil {
				t.Errorf("the feed ended: %v, %v", err, batch.Broken)
				return
			}

			for _, line := range batch.Lines {
				if line.Op != api.OpCopy {
					if before, known := last[line.Shard]; known && line.LSN != before+1 {
						t.Errorf("got %s after LSN %d", line.Raw, before)
					}
					last[line.Shard] = line.LSN
				}
				u := line.User
				users[u.ID] = workload.User{ID: u.ID, Name: u.Name, Email: u.Email, Group: u.Group}
				if line.Op == api.OpDelete {
					delete(users, line.User.ID)
				}
			}

			if len(until) > 0 {
				end = <-until
			}
			if batch.Checkpoint.CaughtUp && !end.IsZero() && batch.Checkpoint.Time.After(end) {
				return
			}
		}
	}()

	writers.more(t, 200)
	c.kill(1)
	writers.more(t, 200)
	c.start(1)
	writers.more(t, 200)
	records := writers.finish(t)
	c.settle()

	until <- time.Now()
	<-ended

	// The feed must agree with every acknowledged write. For a write with an unknown outcome, the cluster must then
	// agree with the feed.
	for i, r := range records {
		if len(r.maybe) == 1 && users[r.id] != r.maybe[0] {
			t.Errorf("the feed has %+v, but %+v was acknowledged", users[r.id], r.maybe[0])
		}
		records[i].maybe = []workload.User{users[r.id]}
	}
	c.verify(t, records)
}

func TestFeedDeliversBatchesBesideAStalledConsumer(t *testing.T) {
	t.Parallel()
	const users = 2000
	service := target.Service{URL: "http://" + startTest(t, 3).plan.HTTP}
	gateway, err := httpapi.New(httpapi.Flags{Gateway: service.URL}, 0)
	succeed(t, err)

	stalled, err := http.Get(service.URL + api.FeedPath + "?follow=true")
	succeed(t, err)
	defer stalled.Body.Close()
	if stalled.StatusCode != http.StatusOK {
		t.Fatalf("the stalled consumer got %s", stalled.Status)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
	defer cancel()
	creates := map[string]int{}
	var end time.Time

	for batch, err := range httpapi.Follow(ctx, []httpapi.Client{gateway}, httpapi.FeedQuery{Since: "now", Follow: true}) {
		succeed(t, cmp.Or(err, batch.Broken))
		if batch.First {
			succeed(t, load.Fill(ctx, service, load.FillSettings{Seed: 1, Count: users}))
			end = time.Now()
		}
		for _, line := range batch.Lines {
			if line.Op == api.OpCreate {
				creates[line.User.ID]++
			}
		}
		if batch.Checkpoint.CaughtUp && batch.Checkpoint.Time.After(end) {
			break
		}
	}

	for i := range uint64(users) {
		if id := workload.MakeUser(1, i).ID; creates[id] != 1 {
			t.Fatalf("got %d creates of %s, want 1", creates[id], id)
		}
	}
}
