package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/cli/dev"
	"tandem/internal/slow"
)

// neverAdvises checks that the status has none of the phrases.
func (c *testCluster) neverAdvises(phrases ...string) {
	c.t.Helper()
	_, status := runGatewayStatus(c.t, c.plan.HTTP)
	for _, phrase := range phrases {
		if strings.Contains(status, phrase) {
			c.t.Errorf("the status says %q:\n%s", phrase, status)
		}
	}
}

func TestAMajorityThatARecoveryLeftOutStaysOut(t *testing.T) {
	t.Parallel()
	c := startSmall(t, 3)
	users := createMany(t, c, 0, 30)
	c.settle()
	c.killNodes()
	nodeCommand(t, recoverArgs(c.dataDirs(0), "--allow-loss"), 0)
	c.relaunch(0)
	c.awaitAdvice("a recovery has left db-1 out", "no reachable copy of shards 1 4")
	c.neverAdvises("with its data", "with their data", "start it with that")

	for _, i := range []int{1, 2} {
		c.relaunch(i)
		c.awaitLine(c.plan.Addrs[i], "READY", "a recovery has left out")
	}
	c.neverAdvises("with its data", "node recover")

	// Now only their own disks know of the recovery.
	c.killNodes()
	c.kill(3)
	for _, i := range []int{1, 2, 3} {
		c.relaunch(i)
	}
	c.awaitAdvice("no node serves shards 0 1 2 3 4 5", "has left db-1 out", "has left db-2 out")
	c.neverAdvises("it with an empty directory")
	c.eventually(503, "GET", "/api/user/"+users[0].ID, "")

	c.kill(1)
	c.kill(2)
	nodeCommand(t, recoverArgs(c.dataDirs(1, 2)), 1, "add the directories of the recovered cluster")
	nodeCommand(t, recoverArgs(c.dataDirs(2, 1, 0)), 1, "an earlier recovery has left it out", "[1 4] have no complete")
}

// The recovered nodes have never heard of db-3, and its roster has a higher revision than theirs.
func TestARosterFromBeforeARecoveryIsIgnored(t *testing.T) {
	slow.Test(t, "a variation of TestRecoverAfterAFailedStart")
	t.Parallel()
	c := startSmall(t, 3)
	users := createMany(t, c, 0, 20)
	c.settle()
	c.killNodes()
	copies := []string{c.copyDataDir(0), c.copyDataDir(1), c.copyDataDir(2)}
	c.launchNodes()
	c.settle()

	addr := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	join := func() {
		c.processes = append(c.processes, c.launch("db-3", cluster.JoinCommand(c.plan, "db-3", addr, "db-0="+c.plan.Addrs[0])))
	}
	c.change(cluster.Change{Action: "replace", Node: "db-1", Name: "db-3", Address: addr})
	join()
	c.awaitNodes([]string{"db-0", "db-2", "db-3"})
	c.kill(len(c.processes) - 1)

	c.restore(copies)
	nodeCommand(t, recoverArgs(c.dataDirs()), 0)
	c.launchNodes()
	c.settle()
	join()
	c.awaitLine(addr, "READY", "a recovery has left out")
	c.awaitHealthyWith(users)
}

// Only db-2 knows that db-1 is an old copy, and it starts last.
func TestANodeThatKnowsOfLostWritesStaysOut(t *testing.T) {
	slow.Test(t, "waits 10 s for a copy to become stale")
	t.Parallel()
	c := startSmall(t, 3)
	users := createMany(t, c, 0, 12)
	c.settle()
	c.kill(0)
	c.awaitAdvice("4 with one replica and a witness")

	node := c.processes[1].Cmd.Process
	succeed(t, node.Signal(syscall.SIGSTOP)) // so that the copy is consistent
	snapshot := c.copyDataDir(1)
	succeed(t, node.Signal(syscall.SIGCONT))
	users = append(users, createMany(t, c, 12, 24)...)
	time.Sleep(10 * time.Second) // the age from which a copy is known to be stale

	c.kill(1)
	c.kill(2)
	c.kill(3) // the gateway knows later views too
	c.restoreDataDir(1, snapshot)
	c.relaunch(3)
	c.relaunch(0)
	c.relaunch(1)
	c.awaitAdvice("2 with two replicas, 4 with one replica and a witness", "db-2 is dead")
	c.relaunch(2)
	c.awaitAdvice("acknowledged writes were lost", "node export")

	c.kill(2)
	away, file := filepath.Join(t.TempDir(), "db-2"), filepath.Join(t.TempDir(), "users.ndjson")
	succeed(t, os.Rename(c.dataDirs(2)[0], away))
	c.relaunch(2)
	c.settle()
	nodeCommand(t, []string{"export", away, file}, 0, "wrote")
	c.mustTandem("import", file, "--on-conflict", "skip")
	c.awaitHealthyWith(users)
}

// The copies run on other ports, but with the original's --nodes, as on cloned machines.
func TestARecoveredCopyDoesNotStopItsOriginal(t *testing.T) {
	t.Parallel()
	c := startSmall(t, 3)
	users := createMany(t, c, 0, 30)
	copies := []string{c.coldCopy(0), c.coldCopy(1)}
	nodeCommand(t, recoverArgs(copies), 0)

	for i, dir := range copies {
		addr := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
		argv := append(dev.Commands(c.plan)[i], "--listen", addr, "--data", dir)
		c.processes = append(c.processes, c.launch(fmt.Sprint("copy-", i), argv))
	}
	for _, addr := range c.plan.Addrs[:3] {
		c.awaitLine(addr, "STATUS", "if it is a copy, stop it")
	}
	c.checkAllUsers(t, users)

	c.kill(4)
	c.kill(5)
	c.killNodes()
	c.launchNodes()
	c.awaitHealthyWith(users)
}
