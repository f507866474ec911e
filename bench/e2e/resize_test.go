package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/internal/slow"
	"tandem/wire/textapi"
)

// TestNodesChangeUnderTLS takes one cluster through every change of its nodes, and restarts its processes with
// outdated and with updated settings.
func TestNodesChangeUnderTLS(t *testing.T) {
	if ranInOwnProcess(t) {
		return
	}

	plan, certs := planTest(t, 3), filepath.Join(t.TempDir(), "certs")
	create := exec.Command(filepath.Join(binaries, "node"), "certs", "init", "--dir", certs, "--nodes", "db-0,db-1,db-2,db-3")
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("create certificates: %v: %s", err, out)
	}
	t.Setenv(dev.CertsVariable, certs)

	const gateway, joined = 3, 4 // indexes into c.processes
	plan.Shards = 8              // the fewest for four nodes
	c := startPlan(t, plan)
	users := createMany(t, c, 0, 200)
	commands := dev.Commands(plan)
	addr1, addr3 := fmt.Sprint("127.0.0.1:", freePorts(t, 1)), fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	add := cluster.Change{Action: "add", Name: "db-3", Address: addr3}

	// verify waits for the given nodes, and checks that the cluster has every user and accepts more.
	verify := func(step string, names ...string) {
		t.Log("after:", step)
		c.awaitNodes(names)
		users = append(users, createMany(t, c, len(users), 20)...)
		c.checkReplicas(users)
	}

	c.change(add) // db-3 is not running yet, so the operation waits for it
	c.change(cluster.Change{Action: "cancel"})
	verify("cancel", "db-0", "db-1", "db-2")

	join := cluster.JoinCommand(plan, "db-3", addr3, "db-0="+plan.Addrs[0])
	c.processes = append(c.processes, c.launch("db-3", join))
	c.change(add)
	all := []string{"db-0", "db-1", "db-2", "db-3"}
	verify("add", all...)

	// In each command line, the last occurrence of a flag wins.
	c.restartWith(1, append(commands[1], "--listen", addr1))
	c.change(cluster.Change{Action: "set-address", Node: "db-1", Address: addr1})
	verify("set-address", all...)

	c.restartWith(2, commands[2])
	c.restartWith(gateway, commands[gateway])
	verify("restarts with outdated --nodes", all...)

	updated := fmt.Sprintf("db-3=%s,db-2=%s,db-1=%s,db-0=%s", addr3, plan.Addrs[2], addr1, plan.Addrs[0])
	c.restartWith(2, append(commands[2], "--nodes", updated))
	c.restartWith(gateway, append(commands[gateway], "--nodes", updated))
	verify("restarts with updated --nodes", all...)

	c.stop(joined)
	succeed(t, os.RemoveAll(filepath.Join(plan.Dir, "db-3")))
	c.processes[joined] = c.launch("db-3", join)
	verify("wipe", all...)

	c.change(cluster.Change{Action: "drain", Node: "db-0"})
	verify("drain", all[1:]...)
	if c.status(0).Ready {
		t.Error("the drained node reports that it is ready")
	}
	c.change(cluster.Change{Action: "add", Name: "db-0", Address: plan.Addrs[0]})
	verify("add of the drained node, which still runs", all...)
	c.change(cluster.Change{Action: "drain", Node: "db-0"})
	verify("second drain", all[1:]...)
	c.stop(0)
	verify("stop of the drained node", all[1:]...)

	// bench verify must accept an outdated list: of the founding nodes, one has left and one has a new address.
	founders := fmt.Sprintf("db-0=%s,db-1=%s,db-2=%s", plan.Addrs[0], plan.Addrs[1], plan.Addrs[2])
	if code, text := runBench(t, "verify", "--nodes", founders); code != 0 || !strings.Contains(text, fmt.Sprint(len(users), " users")) {
		t.Errorf("bench verify: got exit code %d, want 0 and %d users: %s", code, len(users), text)
	}
}

// change asks the gateway to add, drain or replace a node. It retries, because the request may be rejected until the
// cluster notices that a process has just started or disconnected.
func (c *testCluster) change(change cluster.Change) {
	c.t.Helper()
	end := time.Now().Add(patience)
	for err := cluster.ChangeNodes(c.plan, change); err != nil; err = cluster.ChangeNodes(c.plan, change) {
		if time.Sleep(100 * time.Millisecond); time.Now().After(end) {
			c.t.Fatal(err)
		}
	}
}

// awaitNodes waits until the gateway lists exactly the given nodes and no operation, and all shards are in sync.
func (c *testCluster) awaitNodes(names []string) {
	c.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		listed, err := cluster.ListNodes(c.plan)
		same := slices.EqualFunc(listed.Nodes, names, func(n textapi.Node, name string) bool {
			return n.Name == name && n.Status == "active" && n.Leads+n.Backs > 0
		})
		if err == nil && same && listed.Operation == nil && cluster.AwaitSync(cluster.Addresses(c.plan), 0) == nil {
			return
		}

		if time.Now().After(end) {
			c.t.Fatalf("got the nodes %+v and the operation %+v, %v; want %v in sync: %v", listed.Nodes, listed.Operation,
				err, names, cluster.AwaitSync(cluster.Addresses(c.plan), 0))
		}
	}
}

// checkReplicas is checkAllUsers for a cluster whose nodes have changed.
func (c *testCluster) checkReplicas(users []workload.User) {
	c.t.Helper()
	c.readAll(c.t, users)

	d := check.Replicas(cluster.Addresses(c.plan), patience)
	if n := c.count(); n != uint64(len(users)) || d.Users != n || d.Err != nil || len(d.Unequal) > 0 {
		c.t.Fatalf("got the count %d and the digests %+v, want %d users on equal replicas", n, d, len(users))
	}
}

func (c *testCluster) launch(name string, argv []string) dev.Process {
	c.t.Helper()
	p, err := dev.Launch(c.plan.Dir, name, argv)
	succeed(c.t, err)
	return p
}

// restartWith stops process i and starts it with the command line argv. If the process is the gateway, restartWith
// waits until it is ready.
func (c *testCluster) restartWith(i int, argv []string) {
	c.t.Helper()
	c.stop(i)
	c.processes[i] = c.launch(c.processes[i].Name, argv)
	if i == c.plan.Nodes {
		c.await(i)
	}
}

// TestBenchResizeReplacesADeadNode covers replacing a dead node, which "make upgrade" and TestNodesChangeUnderTLS do
// not. It runs alone, because no request may fail.
func TestBenchResizeReplacesADeadNode(t *testing.T) {
	slow.Test(t, "tests bench itself")
	out := t.TempDir()
	code, text := runBench(t, "resize", "--steps", "replace", "--records", "300", "--rate", "100", "--rest", "300ms",
		"--max-stall", "10s", "--out", out, "--quiet")
	if code != check.ExitPass {
		t.Fatalf("got exit code %d, want ExitPass: %s", code, text)
	}

	var report struct{ Resizes []struct{ Moved, Nodes int } }
	saved, err := os.ReadFile(filepath.Join(out, "resize.json"))
	if err == nil {
		err = json.Unmarshal(saved, &report)
	}
	if err != nil || len(report.Resizes) != 1 || report.Resizes[0].Moved != 16 || report.Resizes[0].Nodes != 4 {
		t.Errorf("got %+v, %v; want one operation that moved 16 replicas and involved 4 nodes", report, err)
	}
	if left := dev.Running(filepath.Join(out, "cluster")); len(left) > 0 {
		t.Errorf("processes still running: %v", left)
	}
}
