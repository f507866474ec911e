package e2e

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/workload"
	"tandem/internal/slow"
)

// restoreFreshSnapshot has db-1 take over from db-0 with a snapshot that lacks the last writes. It returns a nil
// cluster if a checkpoint fell between the snapshot and the power failure, so that the snapshot was found out.
func restoreFreshSnapshot(t *testing.T) (c *testCluster, users []workload.User) {
	plan := planWithoutFailover(t, 3) // db-0 must lead shard 0, with db-1 in sync
	plan.Shards = 3
	c = startPlan(t, plan)
	for i := range 60 {
		users = append(users, workload.User{ID: fmt.Sprint("u", i), Name: "n", Email: "e"})
	}
	users = c.usersOf(users, 0) // only a former leader can prove so few writes committed
	c.createAll(t, users[:5])
	c.settle()

	node := c.processes[1].Cmd.Process
	succeed(t, node.Signal(syscall.SIGSTOP)) // so that the copy is consistent
	snapshot := c.copyDataDir(1)
	succeed(t, node.Signal(syscall.SIGCONT))
	c.createAll(t, users[5:])

	c.killNodes()
	c.restoreDataDir(1, snapshot)
	c.relaunch(2)
	c.relaunch(1)

	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if aside, _ := filepath.Glob(filepath.Join(c.dataDirs(1)[0], cluster.AsideMark+"*")); len(aside) > 0 {
			c.kill(1)
			c.kill(2)
			return nil, nil
		}
		if r, err := c.ask("GET", "/api/user/"+users[0].ID, ""); err == nil && r.status == 200 {
			return c, users
		}
	}
	t.Fatal("db-1 has neither taken over nor set its store aside")

	return nil, nil
}

func TestAReturningLeaderProvesALossUntilAnOperatorDecides(t *testing.T) {
	slow.Test(t, "a variation of TestAcceptLossGivesUpAStoppedLeaderOnlyByForce")
	t.Parallel()
	var c *testCluster
	var users []workload.User
	for attempt := 0; c == nil; attempt++ {
		if attempt == 8 {
			t.Fatal("every snapshot was found out")
		}
		c, users = restoreFreshSnapshot(t)
	}

	c.start(0)
	c.awaitAdvice("shard 0 has lost acknowledged writes")
	c.kill(0)
	c.start(0)
	c.settle()
	c.rescueLostWrites()
	c.awaitHealthyWith(users)
}

// rescueLostWrites follows the status's advice for each dropped copy that has lost writes.
func (c *testCluster) rescueLostWrites() {
	c.t.Helper()
	copies, _ := filepath.Glob(filepath.Join(c.plan.Dir, "db-*", "dropped-*-lost-writes-*"))

	for _, dir := range copies {
		c.awaitAdvice("DEGRADED", "`tandem-node export '"+dir+"' FILE`", "`tandem-node forget '"+dir+"'`")
		nodeCommand(c.t, []string{"forget", dir}, 1, "has lost")
		file := filepath.Join(c.t.TempDir(), "users.ndjson")
		nodeCommand(c.t, []string{"export", dir, file}, 0, "wrote")
		c.mustTandem("import", file, "--on-conflict", "skip", "--keep-created")
		nodeCommand(c.t, []string{"forget", dir}, 0, "deleted")
	}
}

// forgetLostWrites deletes the dropped copies that have lost writes, until the cluster is healthy. A test cannot know
// them all, because on a busy machine a failover before the loss may have left a witness's suffix.
func (c *testCluster) forgetLostWrites() {
	c.t.Helper()
	c.settle()

	awaitText(c.t, "tandem status", func() (string, error) {
		copies, _ := filepath.Glob(filepath.Join(c.plan.Dir, "db-*", "dropped-*-lost-writes-*"))
		for _, dir := range copies {
			nodeCommand(c.t, []string{"forget", "--force", dir}, 0, "deleted")
		}
		_, text := runGatewayStatus(c.t, c.plan.HTTP)

		return text, nil
	}, "HEALTHY")
}
