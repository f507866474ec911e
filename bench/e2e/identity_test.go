package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/bench/workload"
	"tandem/cli/dev"
)

// relaunchWith relaunches process i of the plan with additional flags.
func (c *testCluster) relaunchWith(i int, settings ...string) {
	c.t.Helper()
	p, err := dev.Launch(c.plan.Dir, c.processes[i].Name, append(dev.Commands(c.plan)[i], settings...))
	succeed(c.t, err)
	c.processes[i] = p
}

// awaitText calls ask until its result contains all texts. The pauses grow, because ask may start a program, which takes
// CPU time from the cluster that the test is waiting for.
func awaitText(t *testing.T, what string, ask func() (string, error), texts ...string) {
	t.Helper()
	const minPause, maxPause = 50 * time.Millisecond, 500 * time.Millisecond
	for end, pause := time.Now().Add(patience), minPause; ; pause = min(pause*3/2, maxPause) {
		output, err := ask()
		isSaid := func(text string) bool { return strings.Contains(output, text) }
		missing := slices.DeleteFunc(slices.Clone(texts), isSaid)
		if err == nil && len(missing) == 0 {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s does not contain %q: error %v, text %s", what, missing, err, output)
		}
		time.Sleep(pause)
	}
}

// awaitNodeStatus waits until the STATUS of node i contains all texts.
func (c *testCluster) awaitNodeStatus(i int, texts ...string) {
	c.t.Helper()
	awaitText(c.t, c.plan.Names[i], func() (string, error) { return dev.Query(c.plan.Addrs[i], "STATUS") },
		texts...)
}

// awaitGatewayResponse waits until the gateway's response for path contains all texts.
func (c *testCluster) awaitGatewayResponse(path string, texts ...string) {
	c.t.Helper()
	ask := func() (string, error) {
		got, err := c.ask("GET", path, "")
		return got.body, err
	}
	awaitText(c.t, path, ask, texts...)
}

// named returns n users with the same name.
func named(prefix, name string, n int) []workload.User {
	users := make([]workload.User, n)
	for i := range users {
		users[i] = workload.User{ID: fmt.Sprint(prefix, i), Name: name, Email: "e", Group: 1}
	}
	return users
}

// createNamed creates n users with the same name.
func (c *testCluster) createNamed(prefix, name string, n int) {
	c.t.Helper()
	c.createAll(c.t, named(prefix, name, n))
}

// readNamed checks that the users from createNamed read back unchanged.
func (c *testCluster) readNamed(prefix, name string, n int) {
	c.t.Helper()
	c.readAll(c.t, named(prefix, name, n))
}

// TestNodeOfAnotherClusterGetsNoRequests starts a node of cluster B at an address of cluster A. The node has the same
// name and settings as the one that it displaces, and newer views. A continues with its own nodes, and all sides report
// the reason.
func TestNodeOfAnotherClusterGetsNoRequests(t *testing.T) {
	t.Parallel()
	a, b := startTest(t, 3), startTest(t, 3)
	a.createNamed("u", "ofA", 50)
	b.createNamed("u", "ofB", 50)
	a.stop(1)
	for i := range 3 {
		b.stop(i)
		b.start(i)
		b.settle()
	}
	for i := range 4 {
		b.stop(i)
	}
	own := b.plan.Addrs[1]
	b.plan.Addrs[1] = a.plan.Addrs[1]
	for i := range 4 {
		b.relaunch(i)
	}
	for i := range 4 {
		b.await(i)
	}
	b.settle()
	a.awaitGatewayResponse("/healthz", `"refused":"incarnation"`)
	a.awaitGatewayResponse("/metrics", `tandem_links_refused{node="db-1",reason="incarnation"} 2`)
	a.awaitNodeStatus(0, `node db-1":"incarnation: `)
	b.awaitNodeStatus(1, `"gateway `+a.plan.HTTP+`":"incarnation: `)
	a.readNamed("u", "ofA", 50)
	a.createNamed("new", "ofA", 20)
	b.readNamed("u", "ofB", 50)
	for i := range 20 {
		b.eventually(404, "GET", fmt.Sprint("/api/user/new", i), "")
	}
	if a.count() != 70 || b.count() != 50 {
		t.Errorf("got %d users in A and %d in B, want 70 and 50", a.count(), b.count())
	}
	for i := range 4 {
		b.stop(i)
	}
	a.start(1)
	a.settle()
	b.plan.Addrs[1] = own
	for i := range 4 {
		b.relaunch(i)
	}
	a.readNamed("new", "ofA", 20)
}

// TestDifferentNodeOrderIsRejected lists the nodes in a different order. A node rejects that at startup, because its
// data directory records the original order. A gateway with that order is rejected by all nodes.
func TestDifferentNodeOrderIsRejected(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	c.createNamed("u", "x", 10)
	pair := func(i int) string { return c.plan.Names[i] + "=" + c.plan.Addrs[i] }
	right := strings.Join([]string{pair(0), pair(1), pair(2)}, ",")
	other := strings.Join([]string{pair(1), pair(0), pair(2)}, ",")
	c.stop(3)
	c.plan.Lists = []string{right, right, right, other}
	c.relaunch(3)
	c.awaitGatewayResponse("/healthz", `"refused":"ring"`, "db-0,db-1,db-2")
	c.awaitNodeStatus(2, `"gateway `+c.plan.HTTP+`":"ring: `)
	c.stop(0)
	c.plan.Lists[0] = other
	c.relaunch(0)
	<-c.processes[0].Gone
	c.awaitLog(t, "db-0", "it was created for node db-0 in the ring db-0,db-1,db-2 (")
	if output := dev.DescribeEnd(c.processes[0]); !strings.Contains(output, "db-1,db-0,db-2") {
		t.Errorf("the node's error does not name the order that it was given: %s", output)
	}
	c.stop(3)
	c.plan.Lists = nil
	c.start(0)
	c.start(3)
	c.settle()
	c.readNamed("u", "x", 10)
}

// TestLeaseTimesAreChangedNodeByNode gives one node after another a lease that is longer than its neighbours' grace
// period, and then the defaults again. No connection may be rejected along the way, and no start may be delayed.
func TestLeaseTimesAreChangedNodeByNode(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	c.createNamed("u", "x", 30)
	for _, settings := range [][]string{{"--lease", "1s", "--grace", "1200ms"}, nil} {
		for i := range 3 {
			c.stop(i)
			c.relaunchWith(i, settings...)
			c.await(i)
			c.settle()
			c.readNamed("u", "x", 30)
		}
	}

	for _, name := range append(slices.Clone(c.plan.Names), "gateway") {
		log, err := os.ReadFile(filepath.Join(c.plan.Dir, name+".log"))
		succeed(t, err)
		for _, bad := range []string{"handshake rejected", "granting no leases to a peer", "rejected this",
			"waiting for leases granted under a longer --grace"} {
			if at := strings.Index(string(log), bad); at >= 0 {
				t.Errorf("%s logged %q: %.400s", name, bad, log[max(0, at-100):])
			}
		}
	}
}
