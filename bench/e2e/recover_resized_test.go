package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"tandem/bench/cluster"
	"tandem/internal/slow"
)

// TestRecoverDuringAReplacement kills all nodes while db-3 replaces db-1, and recovers them. It then recovers a second
// time without db-3's data, from directories that date from before (db-0), during (db-1) and after (db-2) the
// replacement. The gateway keeps running throughout.
func TestRecoverDuringAReplacement(t *testing.T) {
	slow.Test(t, "a variation of TestRecoverAfterAFailedStart")
	t.Parallel()
	plan := planTest(t, 3)
	plan.Shards = 12
	c := startPlan(t, plan)

	users := createMany(t, c, 0, 100)
	before := c.coldCopy(0)
	users = append(users, createMany(t, c, 100, 100)...)

	const joined = 4 // index into c.processes
	addr, joinedDir := fmt.Sprint("127.0.0.1:", freePorts(t, 1)), filepath.Join(plan.Dir, "db-3")
	join := cluster.JoinCommand(plan, "db-3", addr, "db-0="+plan.Addrs[0])

	startAndVerify := func() {
		t.Helper()
		c.launchNodes()
		c.processes[joined] = c.launch("db-3", join)
		c.awaitNodes([]string{"db-0", "db-2", "db-3"})
		c.checkReplicas(users)
	}

	c.change(cluster.Change{Action: "replace", Node: "db-1", Name: "db-3", Address: addr})
	c.awaitLog(t, "db-1", "db-3")
	c.stop(1) // the replacement is still waiting for db-3 to start
	during := c.copyDataDir(1)
	c.start(1)

	c.processes = append(c.processes, c.launch("db-3", join))
	c.awaitLog(t, "db-3", `"in sync"=true`)
	c.killNodes()
	c.kill(joined)

	t.Log(nodeCommand(t, recoverArgs(append(c.dataDirs(), joinedDir)), 0, "200 users in 12 complete shards"))
	startAndVerify()

	// db-2 keeps its latest cluster state, which no longer lists db-1. Recovery must still use db-1, because in some
	// shards it has the only copy of the second batch of users.
	c.killNodes()
	c.kill(joined)
	c.restoreDataDir(0, before)
	c.restoreDataDir(1, during)
	succeed(t, os.RemoveAll(joinedDir))

	t.Log(nodeCommand(t, recoverArgs(c.dataDirs()), 0, `"rebalance"`, "start db-1 too"))
	startAndVerify()
}

// TestAGatewayForgetsWhatARecoveryUndid recovers from copies that predate the first constraint, and then from copies
// that predate the first change of the nodes. Neither has a revision that could exceed the one that the gateway knows.
func TestAGatewayForgetsWhatARecoveryUndid(t *testing.T) {
	slow.Test(t, "a variation of TestRecoverAfterAFailedStart")
	t.Parallel()
	plan := planTest(t, 3)
	plan.Shards = 8
	c := startPlan(t, plan)
	users := createMany(t, c, 0, 20)

	for _, change := range []func(){
		func() { c.mustTandem("index", "create", "attributes.nick", "--unique") },
		func() {
			addr := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
			c.change(cluster.Change{Action: "replace", Node: "db-1", Name: "db-3", Address: addr})
			join := cluster.JoinCommand(plan, "db-3", addr, "db-0="+plan.Addrs[0])
			c.processes = append(c.processes, c.launch("db-3", join))
			c.awaitNodes([]string{"db-0", "db-2", "db-3"})
			c.kill(len(c.processes) - 1)
		},
	} {
		copies := []string{c.coldCopy(0), c.coldCopy(1), c.coldCopy(2)}
		change()
		c.restore(copies)
		nodeCommand(t, recoverArgs(c.dataDirs()), 0)
		c.launchNodes()
		c.settle()

		c.eventually(200, "GET", "/api/user?attributes.nick=ada&after=", "")
		c.awaitHealthyWith(users)
	}
}
