package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"tandem/bench/cluster"
	"tandem/cli/dev"
	"tandem/internal/slow"
)

// copyDataDir copies the data directory of process i, and returns the path of the copy.
func (c *testCluster) copyDataDir(i int) string {
	c.t.Helper()
	to := filepath.Join(c.t.TempDir(), "copy")
	if err := os.CopyFS(to, os.DirFS(filepath.Join(c.plan.Dir, c.plan.Names[i]))); err != nil {
		c.t.Fatal(err)
	}
	return to
}

// restoreDataDir replaces the data directory of process i with a copy.
func (c *testCluster) restoreDataDir(i int, from string) {
	c.t.Helper()
	dir := filepath.Join(c.plan.Dir, c.plan.Names[i])
	succeed(c.t, os.RemoveAll(dir))
	succeed(c.t, os.CopyFS(dir, os.DirFS(from)))
}

// A data directory that is restored to its state before the last start is detected and set aside. No write acknowledged
// since then is lost, even when all nodes restart together, as after a power cut.
func TestStaleCopyOfADataDirectoryIsSetAside(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	users := createMany(t, c, 0, 200)
	c.stop(0)
	old := c.copyDataDir(0)
	c.start(0)
	c.settle()
	users = append(users, createMany(t, c, 200, 200)...)
	for i := range 3 {
		c.kill(i)
	}
	c.restoreDataDir(0, old)
	for i := range 3 {
		c.relaunch(i)
	}
	for i := range 3 {
		c.await(i)
	}
	c.awaitLog(t, "db-0", "the store is an old copy of itself")
	c.settle()
	c.checkAllUsers(t, users)
	c.awaitAdvice("db-0 keeps a former store")
	if aside, err := filepath.Glob(filepath.Join(c.plan.Dir, "db-0", cluster.AsideMark+"*")); err != nil ||
		len(aside) != 1 {
		t.Errorf("got set-aside stores %v, error %v; want one, the stale copy", aside, err)
	}
}

// A node numbers its starts, but a copy taken while it runs has the latest number, so the number does not reveal the
// copy as stale. The other nodes detect the copy by what is missing from its Raft log or from a shard.
func TestStaleCopyOfARunningNodeIsDetected(t *testing.T) {
	slow.Test(t, "a variation of TestStaleCopyOfADataDirectoryIsSetAside")
	t.Parallel()
	c := startTest(t, 3)
	users := createMany(t, c, 0, 200)
	node := c.processes[0].Cmd.Process
	if err := node.Signal(syscall.SIGSTOP); err != nil { // so that the copy is consistent
		t.Fatal(err)
	}
	old := c.copyDataDir(0)
	succeed(t, node.Signal(syscall.SIGCONT))
	users = append(users, createMany(t, c, 200, 200)...)
	c.settle()
	c.kill(1) // causes view changes that the copy has not seen
	c.start(1)
	c.settle()
	for i := range 3 {
		c.kill(i)
	}
	c.restoreDataDir(0, old)
	for _, i := range []int{1, 2} { // these must be reachable when db-0 starts
		c.relaunch(i)
	}
	c.await(1)
	c.await(2)
	c.start(0)
	c.settle()
	c.checkAllUsers(t, users)
}

// A clone has the identity of its original and as high a start number, and calls the same nodes. Even a restart of the
// original does not let it in (rule R125).
func TestACloneNeverDisplacesItsOriginal(t *testing.T) {
	t.Parallel()
	c := startPlan(t, planSmall(t, 3))
	users := createMany(t, c, 0, 20)
	c.stop(0)
	copied := c.copyDataDir(0)

	argv := dev.Commands(c.plan)[0]
	argv[slices.Index(argv, "--data")+1] = copied
	argv[slices.Index(argv, "--listen")+1] = fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	c.start(0)
	clone := c.launch("clone", argv)
	defer dev.StopProcesses([]dev.Process{clone}, dev.StopGrace)
	c.awaitLog(t, "clone", "db-0 already runs at "+c.plan.Addrs[0])
	c.awaitAdvice("stop a copy of a node")

	c.stop(0)
	users = append(users, createMany(t, c, 20, 20)...)
	c.awaitLog(t, "clone", "previously rejected peer is now accepted")
	c.start(0)
	c.settle()
	c.checkAllUsers(t, users)
	if aside, err := filepath.Glob(filepath.Join(c.plan.Dir, "db-*", cluster.AsideMark+"*")); err != nil || len(aside) > 0 {
		t.Errorf("got the set-aside stores %v (error: %v), want none", aside, err)
	}
}

// A node starts once with an empty directory, as if its volume were not mounted, and the new store replaces the old
// one. When the old directory returns, its store no longer belongs to the cluster. The node serves nothing, and reports
// the problem and the remedy in its log, STATUS and health check. Once the directory is moved away, the node rejoins.
func TestReplacedStoreThatReturnsIsRejected(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	users, dir := createMany(t, c, 0, 100), filepath.Join(c.plan.Dir, "db-0")
	c.stop(0)
	err := os.Rename(dir, dir+".former")
	c.start(0)
	c.settle()
	users = append(users, createMany(t, c, 100, 50)...)
	c.stop(0)
	if err = errors.Join(err, os.Rename(dir, dir+".new"), os.Rename(dir+".former", dir)); err != nil {
		t.Fatal(err)
	}
	c.relaunch(0)
	c.awaitLog(t, "db-0", "another store has taken the place of")
	awaitText(t, "READY", func() (string, error) { return dev.Query(c.plan.Addrs[0], "READY") },
		`"ready":false`, "keep its data directory")
	c.awaitAdvice("move its data directory away")
	health := exec.Command(filepath.Join(c.plan.Bin, "node"), "--listen", c.plan.Addrs[0], "--health")
	if out, err := health.CombinedOutput(); err == nil {
		t.Errorf("node --health succeeded, want a failure: %s", out)
	}
	c.readAll(t, users)
	c.stop(0)
	if err = os.Rename(dir, dir+".old"); err != nil {
		t.Fatal(err)
	}
	c.start(0)
	c.settle()
	c.checkAllUsers(t, users)
}
