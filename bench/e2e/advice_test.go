package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tandem/bench/workload"
	"tandem/internal/slow"
	"tandem/shard"
)

// These tests cause a fault, wait for advice from "tandem status", follow it, and check that the cluster recovers.

// usersOf returns the users whose shard has one of the nodes in firsts as its first node (see shard.Pair).
func (c *testCluster) usersOf(users []workload.User, firsts ...int) []workload.User {
	l := shard.Layout{Nodes: c.plan.Nodes, Shards: c.plan.Shards}

	return slices.DeleteFunc(slices.Clone(users), func(u workload.User) bool {
		s, _ := shard.ShardOf(l, u.ID)
		first, _ := shard.Pair(l, s)
		return !slices.Contains(firsts, first)
	})
}

// awaitHealthyWith waits until the cluster is healthy, and checks that it has exactly these users.
func (c *testCluster) awaitHealthyWith(users []workload.User) {
	c.t.Helper()
	c.settle()
	c.awaitAdvice("HEALTHY")
	c.checkAllUsers(c.t, users)
}

func TestAdviceForALostLeaderWithoutBackup(t *testing.T) {
	t.Parallel()
	c := startWithoutWitnesses(t, planSmall(t, 3))
	users := createMany(t, c, 0, 40)
	c.settle()

	c.kill(1)
	c.awaitAdvice("db-1 is dead", "start it again", "do not stop db-0")
	lone := c.usersOf(users, 0)[0]
	lost := c.retag(lone)

	c.kill(0)
	c.wipe(0)
	c.awaitAdvice("start the nodes that are dead", "an empty directory only if the data is lost")
	c.relaunch(0)
	c.relaunch(1)
	c.awaitAdvice("DOWN", "if you still have the former data directory of db-0", "`tandem accept-loss --shards 0,3 --dry-run`")

	c.acceptLoss(0, "", "Shard 0 continues from the copy on db-1")
	c.awaitHealthyWith(users)

	if again := c.retag(lone); again == lost {
		t.Errorf("the ETag %s of a lost write was issued again", lost)
	}
}

// TestAdviceForTwoLostDirectories leaves only one node with its data. That is not a majority, so accept-loss cannot
// help. The first round runs node recover on that data directory only, and the second on all three.
func TestAdviceForTwoLostDirectories(t *testing.T) {
	slow.Test(t, "a variation of TestAdviceForALostLeaderWithoutBackup")
	t.Parallel()
	c := startSmall(t, 3)
	users := c.usersOf(createMany(t, c, 0, 40), 1, 2)
	c.settle()

	for _, nodes := range [][]int{{2}, {0, 1, 2}} {
		c.killNodes()
		c.wipe(0)
		c.wipe(1)
		c.launchNodes()
		c.awaitAdvice("no node serves shards 0 1 2 3 4 5", "tandem-node recover --dry-run")

		c.killNodes()
		nodeCommand(t, recoverArgs(c.dataDirs(nodes...)), 1, "the shards [0 3] have no complete copy")
		nodeCommand(t, recoverArgs(c.dataDirs(nodes...), "--allow-loss"), 0, "shard 0 has no copy")
		c.launchNodes()
		if len(nodes) == 1 { // two shards have lost the data directories of both their nodes
			c.awaitAdvice("`tandem accept-loss --shards 0,3 --dry-run`")
			c.acceptLoss(0, "", "with exactly 0 users")
		}
		c.forgetLostWrites()
		c.checkAllUsers(t, users)
	}
}

// markCorrupt makes a stopped node treat all its shards and its Raft state as corrupt.
func (c *testCluster) markCorrupt(i int) {
	c.t.Helper()
	if err := os.WriteFile(filepath.Join(c.dataDirs()[i], "damaged.json"), []byte("garbage"), 0o644); err != nil {
		c.t.Fatal(err)
	}
}

func TestAdviceWhenEveryRaftStateIsCorrupt(t *testing.T) {
	slow.Test(t, "a variation of TestAdviceForALostLeaderWithoutBackup")
	t.Parallel()
	c := startSmall(t, 3)
	users := createMany(t, c, 0, 40)
	c.settle()

	c.killNodes()
	for i := range 3 {
		c.markCorrupt(i)
	}
	c.launchNodes()
	c.awaitAdvice("if this persists, the node's log says")
	c.awaitLog(t, "db-0", "stop all nodes and run tandem-node recover")

	c.killNodes()
	nodeCommand(t, recoverArgs(c.dataDirs(), "--allow-loss"), 0, "a new incarnation", "tandem-node accept-loss --data")
	c.launchNodes()
	c.awaitAdvice("restart this gateway instead")
	c.stop(c.plan.Nodes)
	c.relaunch(c.plan.Nodes)
	c.awaitAdvice("the only whole copy", "run `tandem-node accept-loss --data DIR --shards ")

	c.killNodes()
	for _, dir := range c.dataDirs() {
		nodeCommand(t, []string{"accept-loss", "--data", dir}, 0, "the loss is accepted")
	}
	c.launchNodes()

	// Each backup has kept its corrupt copy while its leader was corrupt too, and has only now set it aside.
	c.awaitAdvice("shard 0 has lost acknowledged writes")
	c.forgetLostWrites()
	c.checkAllUsers(t, users)
}

func TestAdviceWhenBothCopiesAreCorrupt(t *testing.T) {
	t.Parallel()
	c := startSmall(t, 3)
	createMany(t, c, 0, 40)
	c.settle()
	c.flushAndKillNodes()

	for _, dir := range c.dataDirs(0, 1) {
		corruptTables(t, dir, func(int64) int64 { return 20 })
	}
	c.launchNodes()
	c.awaitAdvice("does not serve them either", "run `tandem-node accept-loss --data DIR --shards ")

	c.stop(1)
	nodeCommand(t, []string{"accept-loss", "--data", c.dataDirs()[1], "--shards", "0,3"}, 0, "the loss is accepted")
	c.relaunch(1)
	c.forgetLostWrites()
}

func TestAdviceForMismatchedNodes(t *testing.T) {
	slow.Test(t, "a variation of TestAdviceForALostLeaderWithoutBackup")
	t.Parallel()
	c, other := startSmall(t, 3), startSmall(t, 3)
	users := createMany(t, c, 0, 20)
	c.settle()
	other.killNodes()

	c.stop(0)
	c.restoreDataDir(0, other.dataDirs()[0])
	c.relaunch(0)
	c.awaitAdvice("restart the node that has another cluster's data")

	c.stop(0)
	c.wipe(0)
	c.relaunchWith(0, "--cluster", "typo")
	c.awaitAdvice("the same --nodes, --shards and --cluster", "also needs an empty directory")

	c.stop(0)
	c.wipe(0)
	c.relaunch(0)
	c.awaitHealthyWith(users)
}
