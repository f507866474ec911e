package e2e

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/cli/dev"
)

func TestAZoneIsLostAndDrained(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 6)
	plan.Shards = 6
	plan.Wraps = make([][]string, plan.Nodes+1)
	for node, zone := range "aabbcc" {
		plan.Wraps[node] = []string{"env", "TANDEM_ZONE=" + string(zone)}
	}
	processes, err := dev.Start(t.Context(), plan)
	c := adoptUnsettled(t, plan, processes, err) // the founders leave the initial views at once, to separate the zones

	const safe = "survives the loss of zone a or b or c"
	awaitHint := func(hint string) {
		t.Helper()
		for end, status := time.Now().Add(patience), ""; !strings.Contains(status, hint); time.Sleep(100 * time.Millisecond) {
			if status = c.must(http.StatusOK, "GET", "/status", "").body; time.Now().After(end) {
				t.Fatalf("want %q in %s", hint, status)
			}
		}
		c.awaitNodes(plan.Names)
	}
	awaitHint(safe)
	users := createMany(t, c, 0, 100)

	// Two nodes trade zones, so that the first two of the ring are in a. Only a command corrects that.
	listed, err := cluster.ListNodes(plan)
	succeed(t, err)
	lost := []int{0, slices.Index(plan.Names, listed.Ring[1])}
	c.restartWith(lost[1], append(dev.Commands(plan)[lost[1]], "--zone", "a"))
	c.awaitNodes(plan.Names)
	c.restartWith(1, append(dev.Commands(plan)[1], "--zone", listed.Nodes[lost[1]].Zone))
	awaitHint("zone a, which has both replicas")
	awaitHint("tandem nodes rebalance")
	if got := c.must(http.StatusOK, "POST", "/admin/nodes", `{"action":"rebalance","dryRun":true}`); !strings.Contains(got.body, safe) {
		t.Errorf("want %q in the dry run %s", safe, got.body)
	}
	c.change(cluster.Change{Action: "rebalance"})
	awaitHint(safe)

	for _, node := range lost {
		c.kill(node)
	}
	for _, node := range lost {
		c.change(cluster.Change{Action: "drain", Node: plan.Names[node]})
	}
	c.awaitNodes(slices.Concat(plan.Names[1:lost[1]], plan.Names[lost[1]+1:]))
	c.checkReplicas(users)
	if got := c.must(http.StatusOK, "GET", "/status", ""); !strings.Contains(got.body, "two never suffice") {
		t.Errorf("want a warning about two zones in %s", got.body)
	}
}
