package e2e

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/cli/dev"
)

var stalenessWrites = flag.Int("staleness.writes", 0, "how many writes TestStaleness measures at each pace")

// TestStaleness measures how often a read directly after a write misses it, and how long the write takes to show in its
// aggregator. docs/internals/events.md has the command.
//
// It does not run in parallel, because other tests would add to the delays.
func TestStaleness(t *testing.T) {
	n := *stalenessWrites
	if n <= 0 {
		t.Skip("this is a measurement; run it with -staleness.writes")
	}

	plan, err := dev.WithAggregators(planTest(t, 3), 3, freePorts(t, 3))
	succeed(t, err)
	c := &aggregated{testCluster: startPlan(t, plan), ids: strings.Split("abcdefghijkl", ""), want: map[string]string{}}
	for _, id := range c.ids {
		c.write(201, "POST", id, 0)
	}
	c.awaitAggregators()

	// The gateway polls an idle feed less often, so the pace matters. Random pauses avoid falling in step with it.
	for _, pace := range []struct {
		name  string
		ids   []string
		pause time.Duration
	}{{"one user, no pause", c.ids[:1], 0}, {"twelve users, pauses of 100 to 200 ms", c.ids, 100 * time.Millisecond}} {
		missed, delays := 0, make([]time.Duration, n)
		for i := range n {
			time.Sleep(pace.pause + rand.N(pace.pause+1))
			id := pace.ids[i%len(pace.ids)]
			c.write(200, "PUT", id, i+1)

			acknowledged := time.Now()
			if c.staleReads(id) > 0 {
				missed++
			}
			delays[i] = time.Since(acknowledged).Round(time.Millisecond)
		}

		slices.Sort(delays)
		t.Logf("%s: %d of %d first reads missed; visible after %v (median), %v (p99), %v (max)", pace.name, missed, n,
			delays[n/2], delays[(n-1)*99/100], delays[n-1])
	}
}

// staleReads reads a user until its aggregator serves the current version, and counts the reads that got an older one.
func (c *aggregated) staleReads(id string) (stale int) {
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if user, from := c.read(id); user != c.want[id] {
			stale++
		} else if strings.HasPrefix(from, "aggregator") {
			return stale
		}
	}
	c.t.Fatalf("the aggregator never served the last write of %s", id)

	return stale
}
