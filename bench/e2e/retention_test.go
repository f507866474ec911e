package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/bench/cluster"
)

// history returns the events of the feed from the oldest on, sorted.
func (c *testCluster) history() []string {
	c.t.Helper()
	return c.eventsSince("oldest")
}

// eventsSince returns the events that the feed has for a value of its parameter "since", sorted.
func (c *testCluster) eventsSince(since string) []string {
	c.t.Helper()

	body := c.eventually(200, "GET", "/api/user/changes?since="+since, "").body
	lines := slices.Sorted(strings.Lines(body))

	return slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, `"op":"checkpoint"`) })
}

// With event retention, the feed can start at the cluster's first write, even after both original replicas of a shard
// were lost and the WAL was pruned. The rebuilt replicas can only have received the old events in snapshots. They are
// started without the flag, so they must have inherited it; and the third node must have remembered it.
func TestEventsSurviveSnapshots(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Shards = 3
	plan.Flags = []string{"--event-retention", "forever"}
	c := startPlan(t, plan)

	const users = 300
	// The users are large enough for several chunks per snapshot and several pages per feed.
	c.createNamed("u", strings.Repeat("n", 4000), users)
	c.must(201, "POST", "/api/user/", `{"id":"gone","name":"first","email":"e","group":1}`)
	c.must(200, "PUT", "/api/user/", `{"id":"gone","name":"second","email":"e","group":2}`)
	c.must(204, "DELETE", "/api/user/gone", "")

	want := c.history()
	if len(want) != users+3 {
		t.Fatalf("the feed has %d events, want %d", len(want), users+3)
	}

	succeed(t, cluster.AwaitPruned(t.Context(), cluster.Site{Plan: c.plan, Limit: 2 * time.Minute}))
	c.plan.Flags = nil
	c.stop(2)
	c.start(2)
	c.settle()
	for i := range 2 {
		c.stop(i)
		c.wipe(i)
		c.start(i)
		c.settle()
	}
	c.awaitLog(t, "db-0", "the backup was sent the whole shard") // the rebuilt db-0 has in turn sent a snapshot

	if got := c.history(); !slices.Equal(got, want) {
		t.Errorf("after the snapshots the feed has %d events, want the same %d as before", len(got), len(want))
	}

	c.plan.Flags = []string{"--event-retention", "0"}
	c.stop(2)
	c.start(2)
	c.awaitLog(t, "db-2", "deleting the event log")

	c.awaitAdvice("--event-retention is 0 on db-2; forever on db-0, db-1")
}
