package e2e

import (
	"context"
	"testing"
	"time"

	"tandem/bench/workload"
	"tandem/gateway/api"
	"tandem/gateway/client"
)

// A feed that starts with a copy of all users under load delivers every write once and in order, on one connection,
// although a node is killed and rejoins.
func TestFeedThroughANodeKill(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	gateway, err := client.New(client.Flags{Gateway: "http://" + c.plan.HTTP}, 0)
	if err != nil {
		t.Fatal(err)
	}

	load := startLoad(c, 0, 4)
	load.more(t, 300)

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

		for item, err := range client.ReadFeed(ctx, gateway, client.FeedQuery{Follow: true, Stall: patience}) {
			switch item.Op {
			case "":
				t.Errorf("the feed ended: %v", err)
			case api.OpCheckpoint:
				if len(until) > 0 {
					end = <-until
				}
				if item.CaughtUp && !end.IsZero() && item.Time.After(end) {
					return
				}
			case api.OpCopy:
				users[item.User.ID] = workload.User(item.User)
			case api.OpCreate, api.OpUpdate, api.OpDelete:
				if before, known := last[item.Shard]; known && item.LSN != before+1 {
					t.Errorf("got %s after LSN %d", item.Raw, before)
				}
				last[item.Shard] = item.LSN

				if users[item.User.ID] = workload.User(item.User); item.Op == api.OpDelete {
					delete(users, item.User.ID)
				}
			}
		}
	}()

	load.more(t, 200)
	c.kill(1)
	load.more(t, 200)
	c.start(1)
	load.more(t, 200)
	records := load.finish(t)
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
