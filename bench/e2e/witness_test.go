package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/workload"
	"tandem/internal/slow"
	"tandem/shard"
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

// TestWitnessKeepsASecondCopy takes db-1 down twice.
func TestWitnessKeepsASecondCopy(t *testing.T) {
	t.Parallel()

	plan := planWithoutFailover(t, 3) // the test wipes db-0, which is safe only if its backups are in sync
	plan.Flags = []string{"--witness-mb", "1", "--heal-after", "never"}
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

// awaitWitness waits until db-0 leads shard 0 with a witness other than former, and returns that node.
func (c *testCluster) awaitWitness(former int) (witness int) {
	c.t.Helper()
	awaitText(c.t, "the view of shard 0", func() (string, error) {
		views, err := cluster.AskViews(c.plan.Addrs[0])
		if err != nil {
			return "", err
		}
		witness = slices.Index(c.plan.Names, views[0].Witness)
		return fmt.Sprintf("new witness: %t, %+v", witness >= 0 && witness != former, views[0]), nil
	}, "new witness: true")

	return witness
}

// ofShardZero returns the users of shard 0. Its witness may be db-1's other neighbour, so shard 1 may be down.
func (c *testCluster) ofShardZero(users []workload.User) []workload.User {
	return slices.DeleteFunc(users, func(u workload.User) bool {
		s, _ := shard.ShardOf(shard.Layout{Nodes: c.plan.Nodes, Shards: c.plan.Shards}, u.ID)
		return s != 0
	})
}

// TestSuccessorKeepsEveryWrite loses the only disk that has all writes, after a backup and its witness have failed.
func TestSuccessorKeepsEveryWrite(t *testing.T) {
	t.Parallel()
	plan := planWithoutFailover(t, 5) // the test wipes db-0, which is safe only if its other backups are in sync
	plan.Shards = 5
	c := startPlan(t, plan)

	c.kill(1)
	witness := c.awaitWitness(-1)
	early := c.ofShardZero(named("early", "Ada", 3500)) // more than the leader can send from its memory
	c.createAll(t, early)

	c.kill(witness)
	c.awaitWitness(witness)
	late := c.ofShardZero(named("late", "Grace", 100))
	c.createAll(t, late)

	c.kill(0)
	c.wipe(0)
	c.relaunch(1)
	c.relaunch(witness) // it may be db-0's other neighbour
	c.readAll(t, slices.Concat(early, late))
}

// After a purge, the leader's WAL can fill no successor.
func TestAShardThatIsDownIsHealedAtOnce(t *testing.T) {
	slow.Test(t, "waits for a purge beside a dead node")
	t.Parallel()
	plan := planTest(t, 5)
	plan.Shards = 5
	c := startPlan(t, plan)

	c.kill(1)
	c.awaitWitness(-1)
	users := c.ofShardZero(named("user", "Ada", 3500)) // more than the leader can send from its memory
	c.createInBatches(users)
	c.runPurge()
	c.kill(c.awaitWitness(-1))

	c.readAll(t, users[:10])
	if views, err := cluster.AskViews(c.plan.Addrs[0]); err != nil || views[0].Backup == "db-1" {
		t.Errorf("got the views %+v (error: %v), want a new replica of shard 0", views, err)
	}
	c.readAll(t, users)
}

// TestOperatorAllowsOneDisk has a leader that can fill neither a successor nor a replica, because it has restarted.
func TestOperatorAllowsOneDisk(t *testing.T) {
	t.Parallel()
	plan := planWithoutFailover(t, 5)
	plan.Shards = 5
	c := startPlan(t, plan)
	if got := c.mustTandem("allow-one-disk"); !strings.Contains(got, "nothing has changed") {
		t.Errorf("in a healthy cluster: got %q", got)
	}

	c.kill(1)
	witness := c.awaitWitness(-1)
	users := c.ofShardZero(named("user", "Ada", 100))
	c.createAll(t, users)
	c.kill(0)
	c.kill(witness)
	c.relaunch(0)
	c.awaitAdvice("db-0 does not serve shards 0", "tandem allow-one-disk")
	c.neverAdvises("healing gives")

	awaitText(t, "a user", func() (string, error) {
		_ = c.tandemCommand("allow-one-disk").Run() // it covers only the shards that have begun to wait
		got, err := c.ask("GET", "/api/user/"+users[0].ID, "")
		return got.body, err
	}, "Ada")
	c.readAll(t, users)
	c.awaitAdvice("shards with one replica, on db-0")
}
