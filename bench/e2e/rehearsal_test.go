package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"tandem/bench/cluster"
	"tandem/cli/dev"
	"tandem/client"
)

// launchCopy starts the processes of a plan on copies of a cluster's directories.
func launchCopy(t *testing.T, plan dev.Plan, copies string, recovers bool) *testCluster {
	c := adoptUnsettled(t, plan, nil, nil)
	for i, name := range plan.Names {
		c.restoreDataDir(i, filepath.Join(copies, name))
	}
	if recovers {
		nodeCommand(t, recoverArgs(c.dataDirs()), 0)
	}

	for i, name := range dev.ProcessNames(plan) {
		c.processes = append(c.processes, c.launch(name, dev.Commands(plan)[i]))
		if i == 0 { // a failed dial is what makes a node try the roster's address
			c.awaitLog(t, name, "cannot reach a node")
		}
	}
	c.await(plan.Nodes)

	return c
}

// The first half follows "Rehearse a recovery" in docs/troubleshooting.md.
func TestACopyNeverContactsItsOriginal(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Shards = 8
	c := startPlan(t, plan)
	users := createMany(t, c, 0, 30)

	all := []string{"db-0", "db-1", "db-2", "db-3"}
	added := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	c.processes = append(c.processes, c.launch("db-3", cluster.JoinCommand(plan, "db-3", added, "db-0="+plan.Addrs[0])))
	c.change(cluster.Change{Action: "add", Name: "db-3", Address: added})
	c.awaitNodes(all)

	copies := t.TempDir()
	for i, p := range c.processes {
		if p.Name != dev.GatewayName {
			c.stop(i)
			succeed(t, os.CopyFS(filepath.Join(copies, p.Name), os.DirFS(dev.DataDir(plan, p.Name))))
			c.processes[i] = c.launch(p.Name, p.Cmd.Args)
			c.awaitNodes(all)
		}
	}

	load := startLoad(c, 0, 2)
	rehearsal := launchCopy(t, planSmall(t, 4), copies, true)
	rehearsal.awaitNodes(all)
	load.more(t, 20)
	rehearsal.checkReplicas(slices.Concat(users, createMany(t, rehearsal, 30, 10)))
	rehearsal.killNodes()

	records := load.finish(t)
	for i := range users {
		records = append(records, record{users[i].ID, users[i : i+1]})
	}
	c.awaitNodes(all)
	c.verify(t, records)

	// Listeners take the original's place. The next copy is not recovered, and has no address for db-3.
	c.killNodes()
	c.kill(3)
	c.kill(4)
	var dials atomic.Int64
	for _, address := range append(plan.Addrs, added) {
		listener, err := net.Listen("tcp", address)
		succeed(t, err)
		defer listener.Close()
		go func() {
			if conn, err := listener.Accept(); err == nil {
				dials.Add(1)
				conn.Close()
			}
		}()
	}

	plan = planTest(t, 3)
	plan.Shards = 8
	staging := launchCopy(t, plan, c.plan.Dir, false)
	staging.awaitAdvice("db-3 is dead", "`tandem nodes set-address db-3 HOST:PORT`",
		"`tandem nodes set-address db-0 "+plan.Addrs[0]+"`")
	connect(t, "tandem://"+plan.Addrs[0], client.Options{})

	// One address that agrees with the settings must not bring the inherited ones back.
	staging.change(cluster.Change{Action: "set-address", Node: "db-0", Address: plan.Addrs[0]})
	staging.kill(1)
	staging.awaitAdvice("db-1 is dead")
	if n := dials.Load(); n > 0 {
		t.Errorf("the copy has dialled %d of the original's addresses", n)
	}
}

// Such nodes look like a copy, except that their stores have run with these settings.
func TestAllNodesRestartWithOnlyOutdatedAddresses(t *testing.T) {
	t.Parallel()
	c := startSmall(t, 3)
	commands := dev.Commands(c.plan)
	for i, name := range c.plan.Names {
		port := freePorts(t, 1)
		c.change(cluster.Change{Action: "set-address", Node: name, Address: fmt.Sprint("localhost:", port)})
		c.plan.Addrs[i] = fmt.Sprint("127.0.0.1:", port)
		commands[i] = append(commands[i], "--listen", c.plan.Addrs[i])
		c.restartWith(i, commands[i])
		c.settle()
	}

	c.killNodes()
	for i, name := range c.plan.Names {
		c.processes[i] = c.launch(name, commands[i])
	}
	c.settle()
	c.checkAllUsers(t, createMany(t, c, 0, 10))
}
