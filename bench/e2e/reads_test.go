package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/workload"
)

// largeUsers returns users that are too large to all fit in a node's cache.
func largeUsers(n int) []workload.User {
	random, users := rand.New(rand.NewPCG(1, 2)), make([]workload.User, n)
	for i := range users {
		name := make([]byte, 12_000)
		for k := range name {
			name[k] = 'a' + byte(random.IntN(26))
		}
		users[i] = workload.User{ID: fmt.Sprint("u", i), Name: string(name), Email: "e", Group: int64(i)}
	}
	return users
}

// injectReadFault applies a fault rule to reads of the nodes' table files.
func (c *testCluster) injectReadFault(nodes []string, r cluster.Rule) {
	c.t.Helper()
	r.Ops, r.Files = cluster.OpsRead, cluster.FilesTable
	for _, name := range nodes {
		succeed(c.t, cluster.SetRule(cluster.ControlFile(c.plan, name), r))
	}
}

// ledBy returns the number of shards that a node leads, the number of backups in sync, and the sum of all epochs, which
// grows with every view change.
func (c *testCluster) ledBy(name string) (leads, inSync int, epochs uint64) {
	c.t.Helper()
	views, err := cluster.AskViews(c.plan.Addrs[1])
	succeed(c.t, err)
	for _, v := range views {
		epochs += v.Epoch
		if v.Leader == name {
			leads++
		}
		if v.InSync {
			inSync++
		}
	}
	return leads, inSync, epochs
}

// awaitCompacted waits until a node has compacted that many replicas, as it does with each small one that is at rest.
func (c *testCluster) awaitCompacted(name string, replicas int) {
	c.t.Helper()
	line := regexp.MustCompile(`"compacted a shard".* shard=\d+`)
	awaitText(c.t, "the log of "+name, func() (string, error) {
		log, err := os.ReadFile(filepath.Join(c.plan.Dir, name+".log"))
		compacted := slices.Compact(slices.Sorted(slices.Values(line.FindAllString(string(log), -1))))
		return fmt.Sprintf("%d compacted replicas", len(compacted)), err
	}, fmt.Sprintf("%d compacted replicas", replicas))
}

// Slow file reads on all nodes cause no view change. If reads hang or fail on one node, the other replicas take over
// its shards and all stay in sync. Once its disk recovers, the node leads again.
func TestSlowHangingAndFailingDiskReads(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	wraps, err := cluster.Shims(plan)
	succeed(t, err)
	const noScrubs = "TANDEM_SCRUB_EVERY=0" // a scrub can leave a whole shard in the cache, which then needs no disk
	for i := range wraps {                  // views must change because of the disk, not because the machine is busy
		wraps[i] = slices.Concat(wraps[i], noFailover, []string{noScrubs})
	}
	wraps[0] = append(wraps[0], "TANDEM_LOG_LEVEL=debug") // for awaitCompacted
	plan.Wraps = wraps
	c, users := startPlan(t, plan), largeUsers(600)
	c.createAll(t, users)
	for i := range plan.Names {
		c.kill(i)
	}
	for i := range plan.Names { // a restart flushes the WAL to table files
		c.relaunch(i)
	}
	for i := range plan.Names {
		c.await(i)
	}
	c.settle()
	_, _, before := c.ledBy("")
	c.injectReadFault(plan.Names, cluster.Rule{Action: cluster.ActSlow, Slow: 5 * time.Millisecond})
	c.readAll(t, users)
	if _, _, after := c.ledBy(""); after != before {
		t.Errorf("slow reads caused %d view changes, want none", after-before)
	}
	c.injectReadFault(plan.Names, cluster.Rule{})

	// A compaction that cannot read stops all of the node's writes, and so rightly takes it out of sync.
	c.awaitCompacted(plan.Names[0], 2*plan.Shards/plan.Nodes)
	for name, rule := range map[string]cluster.Rule{
		"hang": {Action: cluster.ActHang}, "fail": {Action: cluster.ActFail, Error: syscall.EIO}} {
		_, _, before = c.ledBy("")
		c.injectReadFault(plan.Names[:1], rule)
		leads, inSync, after := 1, 0, uint64(0)
		for end := time.Now().Add(patience); leads > 0 && time.Now().Before(end); {
			c.readAll(t, users)
			leads, inSync, after = c.ledBy(plan.Names[0])
		}
		if leads > 0 || inSync != plan.Shards || after > before+uint64(plan.Shards) {
			t.Errorf("reads that %s: %s leads %d shards, with %d shards in sync and %d view changes; want it to lead none, all in sync, and at most one change per shard",
				name, plan.Names[0],
				leads, inSync, after-before)
		}
		if state, err := cluster.ReadShim(cluster.ControlFile(plan, plan.Names[0])); err != nil || state.Hits == 0 {
			t.Errorf("reads that %s: the fault affected no read (error: %v)", name, err)
		}
		c.injectReadFault(plan.Names[:1], cluster.Rule{})
		c.settle()
	}
	c.checkAllUsers(t, users)
}
