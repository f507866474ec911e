package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/cli/dev"
)

// TestStatefulSetGrowsAgain runs nodes as a StatefulSet does: all have the same --nodes and --join, and a drained node
// keeps its data directory.
func TestStatefulSetGrowsAgain(t *testing.T) {
	t.Parallel()
	const added = 4 // index into c.processes
	plan := planTest(t, 3)
	plan.Shards = 8
	c := startPlan(t, plan)
	users := createMany(t, c, 0, 100)
	all := []string{"db-0", "db-1", "db-2", "db-3"}
	verify := func(names []string) {
		t.Helper()
		c.awaitNodes(names)
		users = append(users, createMany(t, c, len(users), 20)...)
		c.checkReplicas(users)
	}

	founder := dev.Commands(plan)[2]
	founders := founder[slices.Index(founder, "--nodes")+1]
	c.restartWith(2, append(founder, "--join", founders))
	verify(all[:3])

	address := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	pod := append(cluster.JoinCommand(plan, "db-3", address, founders), "--nodes", founders)
	add, drain := cluster.Change{Action: "add", Name: "db-3", Address: address}, cluster.Change{Action: "drain", Node: "db-3"}
	c.processes = append(c.processes, c.launch("db-3", pod))
	c.change(add)
	verify(all)

	c.awaitLine(address, "REJOIN", "has not left the cluster")

	// A node that is drained while it is dead still has its replicas, so its store is kept. It is added before it starts.
	c.kill(added)
	c.change(drain)
	verify(all[:3])
	c.change(add)
	c.processes[added] = c.launch("db-3", pod)
	verify(all)

	kept, _ := filepath.Glob(filepath.Join(plan.Dir, "db-3", "set-aside-*"))
	if len(kept) != 1 {
		t.Fatalf("got the set-aside stores %q, want one", kept)
	}
	if _, err := os.Stat(filepath.Join(kept[0], "CURRENT")); err != nil {
		t.Errorf("the store with replicas was not kept: %v", err)
	}

	// A node that is drained while it runs gives up its replicas, so nothing of its store is kept.
	c.change(drain)
	verify(all[:3])
	c.awaitLine(address, "SHARDS", "[]")
	c.restartWith(added, pod)

	for _, name := range []string{"set-aside-1", "set-aside-2"} {
		succeed(t, os.Mkdir(filepath.Join(plan.Dir, "db-3", name), 0o755))
	}
	c.awaitLine(address, "REJOIN", "too many stores")
	succeed(t, os.Remove(filepath.Join(plan.Dir, "db-3", "set-aside-2")))

	c.change(add)
	verify(all)
	if files, _ := filepath.Glob(filepath.Join(plan.Dir, "db-3", "set-aside-*")); len(files) != 2 {
		t.Errorf("got the set-aside stores %q, want only the two earlier ones", files)
	}
}

// awaitLine repeats a text command until its response contains want.
func (c *testCluster) awaitLine(address, command, want string) {
	c.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		got, err := dev.Query(address, command)
		if strings.Contains(got, want) {
			return
		}
		if time.Now().After(end) {
			c.t.Fatalf("%s: got %q and the error %v, want %q", command, got, err, want)
		}
	}
}
