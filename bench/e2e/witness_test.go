package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/bench/cluster"
)

// metric returns the value of one of node i's metrics that has no labels.
func (c *testCluster) metric(i int, name string) float64 {
	c.t.Helper()

	for _, m := range scrapedSample.FindAllStringSubmatch(fetchText(c.client, "http://"+c.plan.Metrics[i]+"/metrics"), -1) {
		matches := m[1] == name || m[1]+"{"+m[2]+"}" == name
		if value, err := strconv.ParseFloat(m[3], 64); matches && err == nil {
			return value
		}
	}

	c.t.Fatalf("%s has no metric %s", c.plan.Names[i], name)
	return 0
}

// awaitWitnessBytes waits until node i stores at most limit bytes as a witness.
func (c *testCluster) awaitWitnessBytes(i int, limit float64) {
	c.t.Helper()

	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		stored := c.metric(i, "tandem_witness_bytes")
		if stored <= limit {
			return
		}
		if time.Now().After(end) {
			c.t.Fatalf("%s stores %.0f bytes as a witness, want at most %.0f", c.plan.Names[i], stored, limit)
		}
	}
}

// TestWitnessKeepsASecondCopy takes db-1 down twice. Leaders never time out on a witness here, so a busy machine cannot
// make a leader continue without one.
func TestWitnessKeepsASecondCopy(t *testing.T) {
	t.Parallel()

	plan := planWithoutFailover(t, 3) // the test wipes db-0, which is safe only if its backups are in sync
	plan.Flags = []string{"--alone-after", "never", "--witness-mb", "1", "--heal-after", "never"}
	for i, base := 0, freePorts(t, plan.Nodes); i < plan.Nodes; i++ {
		plan.Metrics = append(plan.Metrics, fmt.Sprint("127.0.0.1:", base+i))
	}
	c := startPlan(t, plan)

	// A third of these users are stored only by db-0 and by its witness db-2.
	small := named("small", "Ada", 300)
	c.stop(1)
	c.createAll(t, small)
	if c.metric(2, "tandem_witness_bytes") == 0 {
		t.Fatal("db-2 stores nothing as a witness")
	}

	c.kill(0)
	c.wipe(0)
	c.start(1)
	c.readAll(t, small)

	c.start(0)
	c.settle()
	for i := range plan.Nodes {
		c.awaitWitnessBytes(i, 0)
	}

	// About 1.5 MB for each witness, which exceeds --witness-mb.
	large := named("large", strings.Repeat("n", 15000), 300)
	c.stop(1)
	c.createAll(t, large)
	c.awaitWitnessBytes(2, 1<<20)
	awaitText(t, "the views", func() (string, error) {
		views, err := cluster.AskViews(plan.Addrs[0])
		alone := slices.ContainsFunc(views, func(v cluster.View) bool { return v.Leader == "db-0" && v.Alone() })
		return fmt.Sprintf("alone: %v, %+v", alone, views), err
	}, "alone: true")

	later := named("later", "Grace", 300)
	c.createAll(t, later)
	if c.metric(0, "tandem_single_copy_writes_total") == 0 {
		t.Error("db-0 has counted no write on a single copy")
	}

	c.start(1)
	c.awaitHealthyWith(slices.Concat(small, large, later))
}
