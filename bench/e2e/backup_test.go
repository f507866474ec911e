package e2e

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"tandem/bench/workload"
	"tandem/cli/backup/manifest"
	"tandem/cli/dev"
)

// tandemCommand returns a command of the tool tandem that uses the cluster.
func (c *testCluster) tandemCommand(args ...string) *exec.Cmd {
	command := exec.CommandContext(c.t.Context(), filepath.Join(binaries, "tandem"), args...)
	command.Env = append(os.Environ(), "TANDEM_GATEWAY=http://"+c.plan.HTTP)
	return command
}

// mustTandem runs a command that must succeed, and returns its standard output.
func (c *testCluster) mustTandem(args ...string) string {
	c.t.Helper()
	var log bytes.Buffer
	command := c.tandemCommand(args...)
	command.Stderr = &log
	out, err := command.Output()
	if err != nil {
		c.t.Fatalf("tandem %q: %v\n%s%s", args, err, out, &log)
	}
	return string(out)
}

// exportedUsers returns the JSON of all users, sorted.
func (c *testCluster) exportedUsers() []string {
	c.t.Helper()
	return slices.Sorted(strings.Lines(c.mustTandem("export")))
}

// importBenchUsers creates users of seed 1.
func (c *testCluster) importBenchUsers(from, to uint64) {
	c.t.Helper()
	var users bytes.Buffer
	for i := from; i < to; i++ {
		fmt.Fprintln(&users, userJSON(workload.MakeUser(1, i)))
	}
	file := filepath.Join(c.t.TempDir(), "users.ndjson")
	succeed(c.t, os.WriteFile(file, users.Bytes(), 0o600))
	c.mustTandem("import", file)
}

// followBackup starts a continuous backup, and returns when it has connected.
func (c *testCluster) followBackup(dir string) *exec.Cmd {
	c.t.Helper()
	follower := c.tandemCommand("backup", dir, "--follow", "--interval=100ms")
	succeed(c.t, follower.Start())
	awaitManifest(c.t, dir, func(manifest.Manifest) bool { return true })
	return follower
}

func awaitManifest(t *testing.T, dir string, accept func(manifest.Manifest) bool) {
	t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(2 * time.Millisecond) {
		var m manifest.Manifest
		root, err := os.OpenRoot(dir)
		if err == nil {
			m, err = manifest.Read(root)
			root.Close()
		}
		if err == nil && accept(m) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("the backup does not advance: error %v, ranges %v", err, m.Ranges)
		}
	}
}

// awaitBackup waits until a continuous backup contains all writes made so far.
func awaitBackup(t *testing.T, dir string) {
	t.Helper()
	now := time.Now()
	awaitManifest(t, dir, func(m manifest.Manifest) bool { return m.Open && m.Ranges[len(m.Ranges)-1].Until.After(now) })
}

// churnUsers updates, deletes and creates users until stop is closed. It does not matter which writes succeed.
func (c *testCluster) churnUsers(users uint64, stop <-chan struct{}, stopped chan<- struct{}) {
	defer close(stopped)
	for i := uint64(0); ; i++ {
		select {
		case <-stop:
			return
		case <-time.After(time.Millisecond):
		}

		changed := workload.MakeUser(1, 2*i%users)
		changed.Name = fmt.Sprint("Zoë \"", i, "\"")
		_, _ = c.ask("PUT", "/api/user", userJSON(changed))
		_, _ = c.ask("DELETE", "/api/user/"+workload.MakeUser(1, (2*i+1)%users).ID, "")
		_, _ = c.ask("POST", "/api/user", userJSON(workload.MakeUser(2, i)))
	}
}

func TestBackupThroughKillsRestoresOntoAnotherLayout(t *testing.T) {
	t.Parallel()
	const users = 10000
	source, dir := startTest(t, 3), filepath.Join(t.TempDir(), "my backup")
	source.importBenchUsers(0, users)

	stop, stopped := make(chan struct{}), make(chan struct{})
	go source.churnUsers(users, stop, stopped)
	follower := source.followBackup(dir)
	for _, process := range []int{1, 3, 0} { // process 3 is the gateway
		source.kill(process)
		if process < source.plan.Nodes {
			awaitBackup(t, dir)
		}
		source.start(process)
		source.settle()
	}
	source.mustTandem("backup", "verify", dir)

	_ = follower.Process.Kill()
	_ = follower.Wait()
	close(stop)
	<-stopped
	said, err := source.tandemCommand("backup", dir).CombinedOutput()
	if err != nil || bytes.Count(said, []byte("warning: no events are kept on db-")) != 1 {
		t.Fatalf("got %v, want success and one warning about the retention: %s", err, said)
	}
	source.mustTandem("backup", "verify", dir)
	want := source.exportedUsers()
	dev.StopProcesses(source.processes, dev.StopGrace)

	plan := planTest(t, 5)
	plan.Shards = 11
	target := startPlan(t, plan)

	target.restoreThroughKills(3, 12, []string{"restore", dir}, []string{"restore", dir, "--resume"})
	if got := target.exportedUsers(); !slices.Equal(got, want) {
		t.Errorf("the %d restored users differ from the %d backed up", len(got), len(want))
	}
}

// restoreThroughKills runs two commands through a proxy that counts their batches. It kills the first command at batch
// killTool, and a node at batch killNode, during the second command, which must succeed.
func (c *testCluster) restoreThroughKills(killTool, killNode int64, first, second []string) {
	c.t.Helper()
	var batches atomic.Int64
	doomed := make(chan *os.Process, 1)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.plan.HTTP})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			if n := batches.Add(1); n == killTool || n == killNode {
				_ = (<-doomed).Kill()
			}
		}
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()

	killed := c.tandemCommand(append(first, "--gateway", proxy.URL)...)
	succeed(c.t, killed.Start())
	doomed <- killed.Process
	if err := killed.Wait(); killed.ProcessState.Exited() {
		c.t.Fatalf("the first restore ended by itself: %v", err)
	}

	doomed <- c.processes[2].Cmd.Process
	c.mustTandem(append(second, "--gateway", proxy.URL)...)
	if len(doomed) > 0 {
		c.t.Error("no node was killed")
	}
}

func TestRestoreUndoesDeletingAllUsers(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Flags = []string{"--event-retention", "1h"}
	c := startPlan(t, plan)
	continuous, incremental := t.TempDir(), t.TempDir()

	c.importBenchUsers(0, 300)
	if said, err := c.tandemCommand("backup", incremental).CombinedOutput(); err != nil ||
		bytes.Contains(said, []byte("warning")) {
		t.Fatalf("got %v, want success and no warning: %s", err, said)
	}
	follower := c.followBackup(continuous)
	awaitBackup(t, continuous)
	c.importBenchUsers(300, 500)
	want := c.exportedUsers()

	// A restore's point in time has millisecond precision, so make sure that the deletes fall in a later millisecond.
	before := time.Now()
	time.Sleep(2 * time.Millisecond)
	deleteAll := func() {
		var deletes strings.Builder
		for i := range uint64(len(want)) {
			fmt.Fprintf(&deletes, `{"op":"delete","user":{"id":%q}}`+"\n", workload.MakeUser(1, i).ID)
		}
		for end := time.Now().Add(patience); c.count() > 0 && time.Now().Before(end); {
			c.eventually(http.StatusOK, "POST", "/api/user/batch", deletes.String(), "Content-Type", "application/x-ndjson")
		}
	}

	for _, dir := range []string{incremental, continuous} {
		deleteAll()
		if dir == continuous {
			awaitBackup(t, dir)
		} else if said := c.mustTandem("backup", dir); !strings.HasPrefix(said, "0 users copied and 700 changes") {
			t.Errorf("the second run was not incremental: %s", said)
		}

		if said := c.mustTandem("restore", dir, "--dry-run"); !strings.Contains(said, "has 0 users") {
			t.Errorf("the latest state is not empty: %s", said)
		}
		c.mustTandem("restore", dir, "--at", before.Format("2006-01-02 15:04:05.000 -07:00"))
		if got := c.exportedUsers(); !slices.Equal(got, want) {
			t.Errorf("the %d restored users differ from the %d before the deletes", len(got), len(want))
		}
	}

	_ = follower.Process.Signal(syscall.SIGTERM)
	if err := follower.Wait(); err != nil {
		t.Errorf("the continuous backup after SIGTERM: %v", err)
	}
}
