package e2e

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/internal/slow"
	"tandem/node/store"
	"tandem/shard"
)

// startSmall starts a cluster with two shards for each pair of nodes.
func startSmall(t *testing.T, nodes int) *testCluster {
	t.Helper()
	return startPlan(t, planSmall(t, nodes))
}

func planSmall(t *testing.T, nodes int) dev.Plan {
	t.Helper()
	plan := planTest(t, nodes)
	plan.Shards = 2 * nodes

	return plan
}

// dataDirs returns the data directories of some nodes, or of all if none is named.
func (c *testCluster) dataDirs(nodes ...int) []string {
	var dirs []string
	for i := range c.plan.Nodes {
		dirs = append(dirs, filepath.Join(c.plan.Dir, c.plan.Names[i]))
	}
	if len(nodes) == 0 {
		return dirs
	}

	var some []string
	for _, i := range nodes {
		some = append(some, dirs[i])
	}

	return some
}

// nodeCommand runs the node program, and checks its exit code and that its output contains all words.
func nodeCommand(t *testing.T, args []string, code int, words ...string) string {
	t.Helper()
	command := exec.Command(filepath.Join(binaries, "node"), args...)
	out, _ := command.CombinedOutput()
	if got := command.ProcessState.ExitCode(); got != code || !containsAll(string(out), words) {
		t.Fatalf("node %v: got exit code %d, want %d and %q in:\n%s", args, got, code, words, out)
	}

	return string(out)
}

func recoverArgs(dirs []string, flags ...string) []string {
	return append(append([]string{"recover"}, flags...), dirs...)
}

// awaitAdvice waits until the output of "tandem status" contains all words.
func (c *testCluster) awaitAdvice(words ...string) {
	c.t.Helper()
	awaitText(c.t, "tandem status", func() (string, error) {
		_, text := runGatewayStatus(c.t, c.plan.HTTP)
		return text, nil
	}, words...)
}

// killNodes kills all nodes simultaneously, so that none takes over from another.
func (c *testCluster) killNodes() {
	c.t.Helper()
	for _, node := range c.processes[:c.plan.Nodes] {
		succeed(c.t, node.Cmd.Process.Kill())
	}

	for _, node := range c.processes[:c.plan.Nodes] {
		<-node.Gone
	}
}

func (c *testCluster) launchNodes() {
	c.t.Helper()
	for i := range c.plan.Nodes {
		c.relaunch(i)
	}
}

// flushAndKillNodes restarts all nodes, which flushes their WALs to table files, and then kills them.
func (c *testCluster) flushAndKillNodes() {
	c.t.Helper()
	c.killNodes()
	c.launchNodes()
	c.settle()
	c.killNodes()
}

// flushAndStop restarts node i, which flushes its WAL to table files, and then stops it.
func (c *testCluster) flushAndStop(i int) {
	c.t.Helper()
	c.stop(i)
	c.start(i)
	c.settle()
	c.stop(i)
}

// wipe removes the data directory of a stopped node.
func (c *testCluster) wipe(i int) {
	c.t.Helper()
	succeed(c.t, os.RemoveAll(c.dataDirs()[i]))
}

// coldCopy stops a node, copies its directory, and starts it again.
func (c *testCluster) coldCopy(i int) string {
	c.t.Helper()
	c.stop(i)
	copied := c.copyDataDir(i)
	c.start(i)
	c.settle()

	return copied
}

// restore kills all nodes, and replaces their data directories with the copies.
func (c *testCluster) restore(copies []string) {
	c.t.Helper()
	c.killNodes()
	for i, copied := range copies {
		c.restoreDataDir(i, copied)
	}
}

// retag rewrites a user with the same content, and returns its new ETag.
func (c *testCluster) retag(u workload.User) string {
	c.t.Helper()
	return c.eventually(200, "PUT", "/api/user", userJSON(u)).header.Get("ETag")
}

// TestRecoverAfterAFailedStart restores copies that were taken one after another, starts the nodes, and follows the
// advice. The gateway keeps running throughout.
func TestRecoverAfterAFailedStart(t *testing.T) {
	t.Parallel()
	c := startSmall(t, 3)
	users := createMany(t, c, 0, 4) // so few that some shards stay empty
	path := "/api/user/" + users[0].ID
	kept := c.eventually(200, "GET", path, "").header.Get("ETag")

	copies := []string{c.coldCopy(0), c.coldCopy(1), c.coldCopy(2)}
	lost := c.retag(users[0])

	c.restore(copies)
	c.launchNodes()
	c.awaitAdvice("DOWN", "half of the nodes or more", "tandem-node recover --dry-run")
	c.awaitLog(t, "db-0", "stop all nodes and run tandem-node recover")
	nodeCommand(t, recoverArgs(c.dataDirs()), 1, c.dataDirs()[0]+" is in use")

	c.killNodes()
	nodeCommand(t, []string{"accept-loss", "--dry-run", "--data", c.dataDirs()[0]}, 0, "tandem-node recover")

	before := directoryContents(t, c.dataDirs()...)
	nodeCommand(t, recoverArgs(c.dataDirs(), "--dry-run"), 0, "winner", "is moved back", "4 users in 6 complete shards")
	if !maps.EqualFunc(before, directoryContents(t, c.dataDirs()...), sameBytes) {
		t.Fatal("the dry run changed the data directories")
	}

	succeed(t, store.WriteScrubResults(c.dataDirs()[2], map[int]store.ScrubResult{1: {Compared: 1}}))
	nodeCommand(t, recoverArgs(c.dataDirs(2, 0, 1)), 0, "start all nodes")
	if verdicts, err := store.ReadScrubResults(c.dataDirs()[2]); err != nil || len(verdicts) > 0 {
		t.Errorf("got scrub results %v from before the restore (error: %v), want none", verdicts, err)
	}
	c.launchNodes()
	c.settle()
	c.checkAllUsers(t, users)
	c.awaitAdvice("HEALTHY")

	c.eventually(304, "GET", path, "", "If-None-Match", kept)
	if again := c.retag(users[0]); again == lost {
		t.Errorf("the ETag %s of a lost write was issued again", lost)
	}
}

// A node measures a set-aside store in another process, which writes into that store's directory. Once the node is
// gone, the directory counts as unused, so that process must be gone too.
func TestMeasuringEndsWithItsNode(t *testing.T) {
	t.Parallel()
	c := startSmall(t, 3)

	// The measuring blocks on a named pipe, which can be opened in this mode only while it has a reader.
	pipe := filepath.Join(c.dataDirs()[0], "set-aside-1", "CURRENT")
	succeed(t, os.Mkdir(filepath.Dir(pipe), 0o700))
	succeed(t, syscall.Mkfifo(pipe, 0o600))
	measuring := func() (string, error) {
		_, _ = dev.Query(c.plan.Addrs[0], "COPIES") // starts it, if the node runs
		writer, err := os.OpenFile(pipe, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		if err != nil {
			return err.Error(), nil
		}
		t.Cleanup(func() { _ = writer.Close() }) // closing it earlier would let the reader continue
		return "running", nil
	}

	awaitText(t, "the state of the measuring", measuring, "running")
	c.kill(0)
	awaitText(t, "the state of the measuring", measuring, syscall.ENXIO.Error())
}

// TestRecoverFiveNodes writes between taking the copies, so one replica of each pair is behind. It then recovers from
// the same copies a second time, leaving out those of two nodes.
func TestRecoverFiveNodes(t *testing.T) {
	slow.Test(t, "a variation of TestRecoverAfterAFailedStart")
	t.Parallel()
	c := startSmall(t, 5)

	var copies []string
	var batches [][]workload.User
	for i := range 5 {
		batches = append(batches, createMany(t, c, 100*i, 80))
		c.settle()
		copies = append(copies, c.coldCopy(i))
	}

	tags := map[string]bool{}
	for _, nodes := range [][]int{{0, 1, 2, 3, 4}, {0, 2, 4}} {
		c.restore(copies)
		if len(nodes) < 5 {
			c.wipe(1)
			c.wipe(3)
		}
		nodeCommand(t, recoverArgs(c.dataDirs(nodes...)), 0, "10 complete shards of 10")
		c.launchNodes()
		c.settle()
		c.checkAllUsers(t, c.inCopies(batches, nodes))

		tag := c.retag(batches[0][0])
		if tags[tag] {
			t.Errorf("both recoveries issued the ETag %s", tag)
		}
		tags[tag] = true
	}
}

// inCopies returns the users in the copies of the given nodes, assuming node i was copied after batch i was created.
func (c *testCluster) inCopies(batches [][]workload.User, nodes []int) []workload.User {
	l := shard.Layout{Nodes: c.plan.Nodes, Shards: c.plan.Shards}

	var users []workload.User
	for i, batch := range batches {
		for _, u := range batch {
			s, _ := shard.ShardOf(l, u.ID)
			first, second := shard.Pair(l, s)
			if slices.ContainsFunc(nodes, func(node int) bool { return node >= i && (node == first || node == second) }) {
				users = append(users, u)
			}
		}
	}

	return users
}

// TestRecoverKilledNodes recovers a cluster whose last writes are only in the WALs of two nodes, while the third is
// behind. The recovery itself is killed at several points.
func TestRecoverKilledNodes(t *testing.T) {
	slow.Test(t, "a variation of TestRecoverAfterAFailedStart")
	t.Parallel()
	c := startSmall(t, 3)
	users := createMany(t, c, 0, 60)
	c.settle()
	c.kill(0)
	users = append(users, createMany(t, c, 100, 60)...)
	c.kill(1)
	c.kill(2)

	dirs := c.dataDirs()
	record := filepath.Join(dirs[2], "recovering.json")
	for _, delay := range []time.Duration{0, 5 * time.Millisecond, 20 * time.Millisecond, 60 * time.Millisecond} {
		started := time.Now()
		command := exec.Command(filepath.Join(binaries, "node"), recoverArgs(dirs)...)
		succeed(t, command.Start())
		over := make(chan error, 1)
		go func() { over <- command.Wait() }()

		for len(over) == 0 {
			if info, err := os.Stat(record); err == nil && info.ModTime().After(started) {
				break
			}
			time.Sleep(time.Millisecond)
		}
		time.Sleep(delay)
		_ = command.Process.Kill()
		<-over

		if _, err := os.Stat(record); err == nil {
			c.relaunch(2)
			<-c.processes[2].Gone
			c.awaitLog(t, "db-2", "has not finished")
		}
	}

	nodeCommand(t, recoverArgs(dirs), 0, "120 users in 6 complete shards")
	c.launchNodes()
	c.settle()
	c.checkAllUsers(t, users)
}

// TestRecoverVerifiesCopies checks that a copy with a flipped bit is not chosen and is rebuilt, and that a shard
// without a complete copy is given up only on request.
func TestRecoverVerifiesCopies(t *testing.T) {
	t.Parallel()
	c := startSmall(t, 3)
	users := createMany(t, c, 0, 120)
	c.settle()
	c.flushAndKillNodes()

	corruptTables(t, c.dataDirs()[0], func(int64) int64 { return 20 })
	nodeCommand(t, recoverArgs(c.dataDirs(0, 1)), 1, "the shards [2 5] have no complete copy", "--allow-loss")
	nodeCommand(t, recoverArgs(c.dataDirs()), 0, "shard 0 is corrupt in "+c.dataDirs()[0], "120 users in 6 complete")

	c.launchNodes()
	c.awaitLog(t, "db-0", dropped)
	c.settle()
	c.checkAllUsers(t, users)
}

// TestRecoverPastACorruptWAL removes the WAL of the newest copy, so the recovery must fall back to the older ones.
func TestRecoverPastACorruptWAL(t *testing.T) {
	slow.Test(t, "a variation of TestRecoverAfterAFailedStart")
	t.Parallel()
	c := startWithoutWitnesses(t, planSmall(t, 3))
	users := createMany(t, c, 0, 40)
	c.settle()
	c.killNodes()
	older := []string{c.copyDataDir(0), c.copyDataDir(1)}

	c.launchNodes()
	createMany(t, c, 100, 40)
	c.settle()
	c.stop(2)
	c.start(2) // a restart flushes the WAL to table files
	c.settle()

	c.restore(older)
	if err := os.RemoveAll(filepath.Join(c.dataDirs()[2], "wal")); err != nil {
		t.Fatal(err)
	}
	nodeCommand(t, recoverArgs(c.dataDirs()), 1, "the WAL is corrupt", "[1 2 4 5] are only in corrupt copies")
	nodeCommand(t, recoverArgs(c.dataDirs(), "--allow-loss"), 0, "40 users in 6 complete shards")

	c.launchNodes()
	c.settle()
	c.checkAllUsers(t, users)
}

// TestNewClusterRepeatsNoETag recreates a cluster and repeats the first write, which must get a different ETag. The
// gateway serves the new cluster only after a restart.
func TestNewClusterRepeatsNoETag(t *testing.T) {
	t.Parallel()
	c := startSmall(t, 3)
	path := "/api/user/" + createMany(t, c, 0, 1)[0].ID
	old := c.eventually(200, "GET", path, "").header.Get("ETag")

	c.killNodes()
	for i := range 3 {
		c.wipe(i)
	}
	c.launchNodes()
	c.awaitAdvice("another cluster of that name", "restart it if you have replaced the cluster")
	c.must(503, "GET", path, "")
	c.kill(3)
	c.relaunch(3)
	c.settle()
	c.await(3)
	createMany(t, c, 0, 1)

	tag := c.eventually(200, "GET", path, "", "If-None-Match", old).header.Get("ETag")
	c.eventually(412, "DELETE", path, "", "If-Match", old)

	// Replacing the store of one of the cluster's original nodes must not change the cluster suffix of ETags, so that
	// existing ETags stay valid.
	c.settle()
	c.kill(0)
	c.wipe(0)
	c.relaunch(0)
	c.settle()
	c.stop(3)
	c.start(3)
	c.eventually(304, "GET", path, "", "If-None-Match", tag)
}

func TestRecoverRejectsWrongDirectories(t *testing.T) {
	t.Parallel()
	c, other := startSmall(t, 3), startSmall(t, 3)
	c.killNodes()
	other.killNodes()

	dirs, foreign, twin, empty := c.dataDirs(), other.dataDirs()[2], c.copyDataDir(1), t.TempDir()
	before := directoryContents(t, append(c.dataDirs(), foreign)...)

	for want, given := range map[string][]string{
		fmt.Sprintf("%s: it belongs to a different cluster than %s", foreign, dirs[0]): {dirs[0], dirs[1], foreign},
		fmt.Sprintf("%s and %s both belong to node db-1", dirs[1], twin):               {dirs[0], dirs[1], dirs[2], twin},
		fmt.Sprintf("%s and %s/. are the same directory", dirs[0], dirs[0]):            {dirs[0], dirs[0] + "/."},
		"there is no store in " + empty:                                                {dirs[0], dirs[1], empty},
		empty + "/nothing: no such file":                                               {dirs[0], empty + "/nothing"},
		"the shards [1 4] have no complete copy":                                       {dirs[0]},
	} {
		if out := nodeCommand(t, recoverArgs(given), 1); !strings.Contains(out, want) {
			t.Errorf("%v: want %q in:\n%s", given, want, out)
		}
	}

	if !maps.EqualFunc(before, directoryContents(t, append(c.dataDirs(), foreign)...), sameBytes) {
		t.Error("a rejected command changed the data directories")
	}
}
