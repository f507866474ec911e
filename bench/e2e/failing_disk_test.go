package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/fault"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/internal/slow"
	"tandem/shard/readiness"
)

// A node that cannot start because of its disk keeps retrying in the same process, and serves once the disk recovers.
// While it waits, the status gives the cause, and SIGTERM still stops it.
func TestStartupWaitsForAFailingDisk(t *testing.T) {
	slow.Test(t, "a variation of TestStatusExplainsAStartOnAFullDisk")
	t.Parallel()
	c, control := startWithShims(t)
	for i, r := range []cluster.Rule{
		{Ops: cluster.OpsRead, Files: cluster.FilesLog, Action: cluster.ActFail, Error: syscall.EIO},
		{Ops: cluster.OpsRead, Files: cluster.FilesManifest | cluster.FilesCurrent, Action: cluster.ActFail,
			Error: syscall.EIO},
		{Ops: cluster.OpsWrite, Files: cluster.FilesTable, Action: cluster.ActFail, Error: syscall.EIO},
		{Ops: cluster.OpsSync, Files: cluster.FilesAll, Action: cluster.ActFail, Error: syscall.EIO},
		{Ops: cluster.OpsWrite | cluster.OpsAllocate, Files: cluster.FilesAll, Action: cluster.ActFail,
			Error: syscall.ENOSPC},
	} {
		user := workload.User{ID: fmt.Sprint("u", i), Name: "n", Email: "e", Group: 1}
		c.eventually(201, "POST", "/api/user/", userJSON(user))
		c.kill(0)
		state, err := cluster.ReadShim(control)
		if err == nil {
			err = cluster.SetRule(control, r)
		}
		succeed(t, err)
		c.relaunch(0)
		end := time.Now().Add(patience)
		began := state.Loads // counts the node's starts, because each start loads the fault injection library
		for ; state.Loads < began+3; time.Sleep(10 * time.Millisecond) {
			if state, err = cluster.ReadShim(control); err != nil {
				t.Fatal(err)
			}
			select {
			case <-c.processes[0].Gone:
				t.Fatalf("%s: the node exited: %s", cluster.RuleText(r), dev.DescribeEnd(c.processes[0]))
			default:
			}
			if time.Now().After(end) {
				t.Fatalf("%s: the node does not retry its start", cluster.RuleText(r))
			}
		}
		c.awaitAdvice("db-0 is suspect", readiness.StartRetried, "keep the data directory")
		if r.Error == syscall.ENOSPC {
			break
		}
		if err = cluster.SetRule(control, cluster.Rule{}); err != nil {
			t.Fatal(err)
		}
		c.await(0)
		c.settle()
	}
	succeed(t, c.processes[0].Cmd.Process.Signal(syscall.SIGTERM))
	select {
	case <-c.processes[0].Gone:
	case <-time.After(patience):
		t.Fatal("the node did not exit on SIGTERM while waiting for its disk")
	}
}

// A node that finds its disk full stays reachable, so the status never calls it dead or suggests an empty directory.
func TestStatusExplainsAStartOnAFullDisk(t *testing.T) {
	t.Parallel()
	const diskMiB = 256
	c, control := startWithShims(t)
	users := createMany(t, c, 0, 20)

	c.kill(0)
	dropped := filepath.Join(c.dataDirs()[0], "dropped-20260102T150405.000Z-leftover-shard-01")
	succeed(t, os.Mkdir(dropped, 0o700)) // no leader can be asked about it before the start, so it must stay
	c.plan.Wraps[0] = append(c.plan.Wraps[0], fmt.Sprint(cluster.DiskSizeVariable, "=", diskMiB))
	succeed(t, cluster.TakeSpace(control, diskMiB<<20))
	c.relaunch(0)

	words := []string{"db-0 is suspect", readiness.StartRetried, "no space left", "keep the data directory",
		"`tandem-node export '" + dropped + "' FILE`", "`tandem-node forget '" + dropped + "'`"}
	c.awaitAdvice(words...)
	for range 10 { // spans several retries
		if _, text := runGatewayStatus(t, c.plan.HTTP); !containsAll(text, words) || strings.Contains(text, "empty") {
			t.Fatalf("got the status\n%s\nwant %q, and no mention of an empty directory", text, words)
		}
		time.Sleep(250 * time.Millisecond)
	}

	if listed := c.must(200, "GET", "/admin/nodes", "").body; !strings.Contains(listed, "has not opened its data") {
		t.Errorf("got the nodes %s, want db-0 to be down because its data is not open", listed)
	}

	succeed(t, cluster.TakeSpace(control, 0))
	c.await(0)
	c.settle()
	c.checkAllUsers(t, users)
}

// awaitChange waits until a file's contents differ from before, and returns them.
func awaitChange(t *testing.T, path string, before []byte) []byte {
	t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if now, err := os.ReadFile(path); err == nil && !bytes.Equal(now, before) {
			return now
		}
	}
	t.Fatalf("%s did not change", path)
	return nil
}

// A WAL write that fails with ENOSPC may have been partly written. The node waits for space and restarts. It must not
// treat the partial write as corruption, even though the machine did not crash.
func TestFullDiskDoesNotCorruptTheWAL(t *testing.T) {
	t.Parallel()
	c, control := startWithShims(t)
	dir := filepath.Join(c.plan.Dir, c.plan.Names[0])
	probe, log, number := filepath.Join(dir, "tandem-probe.tmp"), dir+".log", 0
	create := func(n int) {
		for range n {
			number++ // the outcome of the create does not matter
			_, _ = c.ask("POST", "/api/user/", userJSON(workload.User{ID: fmt.Sprint("u", number), Name: "n", Email: "e", Group: 1}))
		}
	}
	create(20)
	note := awaitChange(t, filepath.Join(dir, "synced-to"), nil)
	create(20)
	note = awaitChange(t, filepath.Join(dir, "synced-to"), note)
	create(20)                    // the next update of the file synced-to will count these writes as synced
	err := os.Mkdir(probe, 0o755) // makes the node's disk probe fail to create its file
	if err == nil {
		err = cluster.SetRule(control, cluster.Rule{Ops: cluster.OpsWrite, Files: cluster.FilesLog,
			Action: cluster.ActFail, Error: syscall.ENOSPC, Most: 1})
	}
	succeed(t, err)
	for state, end := (cluster.ShimState{}), time.Now().Add(patience); state.Hits == 0; create(1) {
		if state, err = cluster.ReadShim(control); err != nil || time.Now().After(end) {
			t.Fatalf("the injected fault made no write fail (error: %v)", err)
		}
	}
	awaitChange(t, filepath.Join(dir, "synced-to"), note)
	if err = os.Remove(probe); err != nil {
		t.Fatal(err)
	}
	c.awaitLog(t, c.plan.Names[0], "the disk accepts writes again; restarting")
	c.await(0)
	c.settle()
	text, err := os.ReadFile(log)
	if line := fault.CorruptionPattern.Find(text); err != nil || line != nil {
		t.Errorf("the node reports corruption, but there is none: %s (read error: %v)", line, err)
	}
}

// startWithShims starts a cluster with disk fault injection. It returns the cluster and the first node's control file.
func startWithShims(t *testing.T) (c *testCluster, control string) {
	t.Helper()
	plan := planTest(t, 3)
	wraps, err := cluster.Shims(plan)
	succeed(t, err)
	plan.Wraps = wraps
	return startPlan(t, plan), cluster.ControlFile(plan, plan.Names[0])
}

// RocksDB's own calls go through the fault injection library (the shim). In a node that starts and writes, every kind
// of operation matches its rule, and the shim tracks what has been synced.
func TestShimInterceptsRocksDB(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	c, control := startWithShims(t)
	succeed(t, cluster.CheckShims(c.plan))
	for _, ops := range []uint64{cluster.OpsWrite, cluster.OpsSync} { // a delayed call shows that the rule matched
		late := cluster.Rule{Ops: ops, Files: cluster.FilesLog, Action: cluster.ActSlow, Slow: time.Microsecond}
		succeed(t, cluster.SetRule(control, late))
		for i, end := 0, time.Now().Add(patience); ; i++ {
			// The outcome of the create does not matter.
			_, _ = c.ask("POST", "/api/user/", userJSON(workload.User{ID: fmt.Sprintf("u%d-%d", ops, i), Name: "n", Email: "e", Group: 1}))
			s, err := cluster.ReadShim(control)
			if err != nil || time.Now().After(end) {
				t.Fatalf("the shim intercepted no call of kind %d (error: %v)", ops, err)
			}
			if s.Hits > 0 {
				break
			}
		}
	}
	state, err := cluster.ReadShim(control)
	logs := 0
	dir := filepath.Join(c.plan.Dir, c.plan.Names[0])
	for _, f := range cluster.FilesIn(dir) {
		inode, gone := cluster.InodeOf(filepath.Join(dir, f.Name))
		at := state.Synced[inode]
		if err == nil && gone == nil && cluster.FileKind(f.Name) == cluster.FileLog && at.Known && at.Bytes > 0 {
			logs++
		}
	}
	if logs == 0 {
		t.Errorf("the shim has recorded no synced WAL segment (error: %v)", err)
	}
}
