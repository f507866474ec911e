package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// awaitProbe waits until "node FLAG", run against node i, exits with code and prints words.
func (c *testCluster) awaitProbe(i int, flag string, code int, words string) {
	c.t.Helper()

	for end := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		probe := exec.Command(filepath.Join(c.plan.Bin, "node"), "--listen", c.plan.Addrs[i], flag)
		out, _ := probe.CombinedOutput()
		if probe.ProcessState.ExitCode() == code && strings.Contains(string(out), words) {
			return
		}
		if time.Now().After(end) {
			c.t.Fatalf("node %s: got %v with output %s; want exit code %d and %q",
				flag, probe.ProcessState, out, code, words)
		}
	}
}

// TestCaughtUpWaitsForEveryReplica restarts db-1 while db-2, the only source for repairing half of its shards, is down.
func TestCaughtUpWaitsForEveryReplica(t *testing.T) {
	t.Parallel()

	c := startWithoutWitnesses(t, planTest(t, 3))
	c.awaitProbe(1, "--caught-up", 0, "")

	c.stop(1)
	c.awaitAdvice("16 with one replica, 0 not served")
	c.awaitProbe(1, "--caught-up", 1, "query readiness")
	c.awaitProbe(0, "--health", 0, "")
	c.awaitProbe(0, "--caught-up", 1, "stopping db-2 would fail writes: the others would be no majority, because db-1")

	c.kill(2)
	c.start(1)
	c.awaitProbe(1, "--health", 0, "")
	c.awaitProbe(1, "--caught-up", 1, "not in sync")

	c.start(2)
	c.awaitProbe(1, "--caught-up", 0, "")
}
