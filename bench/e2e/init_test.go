package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"tandem/cli/dev"
	"tandem/shard"
)

func TestEmptyNodesFoundAClusterOnlyAfterInit(t *testing.T) {
	t.Parallel()
	advice := []string{"the volumes are missing", "the cluster is new", "tandem init"}
	plan := planTest(t, 3)
	plan.Env = append(plan.Env, "TANDEM_FOUND=false")

	var processes []dev.Process
	for i, name := range dev.ProcessNames(plan) {
		p, err := dev.Launch(plan.Dir, name, dev.Commands(plan)[i])
		succeed(t, err)
		processes = append(processes, p)
	}
	c := adoptUnsettled(t, plan, processes, nil)
	refusesInit := func(code int, words string) {
		t.Helper()
		command := c.tandemCommand("init", "--timeout", "0s")
		if out, _ := command.CombinedOutput(); command.ProcessState.ExitCode() != code ||
			!strings.Contains(string(out), words) {
			t.Fatalf("init: got %v and %s, want exit code %d and %q", command.ProcessState, out, code, words)
		}
	}
	awaitEmpty := func() {
		t.Helper()
		for i := range plan.Nodes {
			c.awaitProbe(i, "--health", 1, "all nodes respond, and none has data; if no node has data, either")
		}
		c.awaitAdvice(advice...)
		c.awaitGatewayResponse("/readyz", advice...)
	}

	// A command that has failed leaves no consent behind.
	awaitEmpty()
	c.kill(2)
	refusesInit(3, "needs all its nodes; db-2")
	c.relaunch(2)
	awaitEmpty()

	if got := c.mustTandem("init", "--timeout", patience.String()); !strings.Contains(got, "is founded") {
		t.Fatalf("init: got %q", got)
	}
	path := "/api/user/" + createMany(t, c, 0, 1)[0].ID
	if got := c.mustTandem("init", "--timeout", patience.String()); !strings.Contains(got, "nothing has changed") {
		t.Fatalf("the second init: got %q", got)
	}
	c.awaitAdvice(fmt.Sprintf("PROTOCOL  %d is active", shard.NewestVersion))

	// All nodes restart without their volumes.
	c.killNodes()
	for _, dir := range c.dataDirs() {
		succeed(t, os.Rename(dir, dir+".volume"))
	}
	c.launchNodes()
	awaitEmpty()
	c.awaitGatewayResponse(path, advice...)
	refusesInit(5, "this gateway belongs to a cluster")

	// The volumes return one by one. The last empty store must not take the place of the real one meanwhile.
	mount := func(i int) {
		c.kill(i)
		succeed(t, os.RemoveAll(c.dataDirs()[i]))
		succeed(t, os.Rename(c.dataDirs()[i]+".volume", c.dataDirs()[i]))
		c.start(i)
	}
	mount(0)
	mount(1)
	c.eventually(200, "GET", path, "")
	c.awaitAdvice("db-2: data: all nodes were empty", "mount this node's volume")
	mount(2)
	c.awaitProbe(2, "--caught-up", 0, "")
}
