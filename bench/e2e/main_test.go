package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/gateway/gatewaytest"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire"
)

// The end-to-end tests start the real processes. This file has their shared helpers.

// patience is how long a test polls for an expected condition: far longer than it ever takes.
const patience = 60 * time.Second

// binaries is the directory that TestMain creates for buildAll.
var binaries string

// binariesVariable is the environment variable in which ranInOwnProcess passes on the built binaries.
const binariesVariable = "TANDEM_TEST_BINARIES"

// failedLogs holds the ends of failed tests' logs for TestMain to print last. A test's own message thus stays next to
// its "--- FAIL" line, where excerpts of the output show it.
var failedLogs = make(chan string, 1000)

// watchdog is a script that waits for its input to close, then kills every process whose binary is in a directory and
// removes the directory. This works even if the tests are killed or time out, when no cleanup function runs.
const watchdog = `cat; for p in /proc/[0-9]*; do
	case $(readlink "$p/exe") in "$1"/*) kill -9 "${p#/proc/}";; esac
done; rm -rf "$1"`

// smokeTests are the tests that run unless -run selects others, because all together take longer than the default
// timeout of "go test". "make e2e" runs them all.
const smokeTests = "^(TestUsersThroughREST|TestARunOnAClusterOfItsOwn|TestSettingsPage|TestARightServerPasses|" +
	"TestWrongAnswersAreFound|TestUpgradePage)$"

func TestMain(m *testing.M) {
	if address := os.Getenv(trickleVariable); address != "" {
		trickleAll(address)
		return
	}
	if binaries = os.Getenv(binariesVariable); binaries != "" {
		os.Exit(runTests(m))
	}
	// If SIGHUP is ignored, as under nohup, catch it instead. Child processes would otherwise inherit the setting and
	// ignore the signal too.
	if signal.Ignored(syscall.SIGHUP) {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	dir, err := os.MkdirTemp("", "tandem-bin-")
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	guard := exec.Command("sh", "-c", watchdog, "sh", dir)
	guard.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	var alive io.Closer
	if err == nil {
		alive, err = guard.StdinPipe()
	}
	if err == nil {
		err = guard.Start()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	binaries = dir
	_ = flag.Set("test.run", smokeTests) // m.Run parses the command line, which overrides this
	code := runTests(m)
	_ = alive.Close()
	_ = guard.Wait()
	os.Exit(code)
}

// runTests runs the tests, prints failedLogs, and returns the exit code.
func runTests(m *testing.M) int {
	code := m.Run()
	for len(failedLogs) > 0 {
		fmt.Println(<-failedLogs)
	}
	return code
}

// ranInOwnProcess is t.Parallel for a test that needs a process to itself, to set environment variables or to count
// goroutines. It runs the test in a child process and returns true, upon which the test must return. In the child it
// returns false.
func ranInOwnProcess(t *testing.T) bool {
	t.Helper()
	if os.Getenv(binariesVariable) != "" {
		return false
	}

	t.Parallel()
	succeed(t, buildAll())
	child := exec.Command(os.Args[0], "-test.v", "-test.timeout=10m", "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), binariesVariable+"="+binaries)
	child.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := child.CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("--- PASS: "+t.Name()+" ")) {
		t.Errorf("the test has not passed in its own process (error: %v):\n%s", err, out)
	}
	return true
}

// buildAll builds the binaries, once for all tests.
var buildAll = sync.OnceValue(func() error {
	if os.Getenv(binariesVariable) != "" {
		return nil
	}

	out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", binaries, "tandem/node", "tandem/gateway",
		"tandem/cli/tandem", "tandem/bench").CombinedOutput()
	if err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	return nil
})

// freePorts returns the first of n consecutive free ports.
func freePorts(t *testing.T, n int) int {
	t.Helper()
	addrs, err := cluster.FreeAddresses(n)
	succeed(t, err)
	return int(netip.MustParseAddrPort(addrs[0]).Port())
}

// testCluster is a running cluster of real processes.
type testCluster struct {
	t         *testing.T
	plan      dev.Plan
	processes []dev.Process // the nodes in order, then the gateway
	client    *http.Client
	measured  int               // the number of requests for which the number of nodes touched was checked
	judge     gatewaytest.Judge // if set, validates every request and response
}

// planTest returns a complete cluster plan with its own directory.
func planTest(t *testing.T, nodes int) dev.Plan {
	t.Helper()
	succeed(t, buildAll())
	base := freePorts(t, nodes+1)
	http := net.JoinHostPort("127.0.0.1", strconv.Itoa(base+nodes))
	plan, err := dev.Settle(dev.Plan{Dir: t.TempDir(), Bin: binaries, HTTP: http, Nodes: nodes, Port: base,
		Shards: 24})
	succeed(t, err)
	return plan
}

// startTest starts a cluster that is stopped when the test ends. Its logs must then be free of panics.
func startTest(t *testing.T, nodes int) *testCluster {
	t.Helper()
	return startPlan(t, planTest(t, nodes))
}

// startPlan starts the cluster of a plan, and stops it when the test ends.
func startPlan(t *testing.T, plan dev.Plan) *testCluster {
	t.Helper()
	processes, err := dev.Start(t.Context(), plan)
	return adopt(t, plan, processes, err)
}

// startWithoutWitnesses starts the cluster of a plan for a test in which the latest writes must be on one disk only.
func startWithoutWitnesses(t *testing.T, plan dev.Plan) *testCluster {
	t.Helper()
	plan.Flags = append(plan.Flags, "--alone-after", "0")
	return startPlan(t, plan)
}

// noFailover has timeouts so long that a busy machine causes no retry or takeover. It is never modified.
//
// Users do not run with these, and they hide failed requests. So only a test that must see no failover uses them, and
// says why. All others run with the default timeouts.
var noFailover = []string{"TANDEM_DEADLINE=8s", "TANDEM_ATTEMPT_TIMEOUT=8s", "TANDEM_LEASE=1s", "TANDEM_GRACE=1200ms",
	"TANDEM_PEER_TIMEOUT=900ms", "TANDEM_SLOW_DISK=900ms"}

// planWithoutFailover is planTest with the settings of noFailover.
func planWithoutFailover(t *testing.T, nodes int) dev.Plan {
	t.Helper()
	plan := planTest(t, nodes)
	plan.Env = slices.Concat(plan.Env, noFailover)
	return plan
}

// startWithoutFailover is startTest with the settings of noFailover.
func startWithoutFailover(t *testing.T, nodes int) *testCluster {
	t.Helper()
	return startPlan(t, planWithoutFailover(t, nodes))
}

// judged makes ask check every request and response against the OpenAPI description.
func (c *testCluster) judged() *testCluster {
	c.t.Helper()
	by, err := gatewaytest.LoadJudge("../../gateway/rest/page/openapi.yaml")
	succeed(c.t, err)
	c.judge = by
	return c
}

// adopt wraps a plan's running processes in a testCluster, and stops them when the test ends.
func adopt(t *testing.T, plan dev.Plan, processes []dev.Process, err error) *testCluster {
	t.Helper()
	c := adoptUnsettled(t, plan, processes, err)
	c.settle()
	return c
}

// adoptUnsettled is adopt without the wait for the initial leaders, which a resized cluster no longer has.
func adoptUnsettled(t *testing.T, plan dev.Plan, processes []dev.Process, err error) *testCluster {
	t.Helper()
	c := &testCluster{t, plan, processes, &http.Client{Timeout: patience,
		Transport: &http.Transport{MaxIdleConnsPerHost: 64}}, 0, gatewaytest.Judge{}}
	hung := time.AfterFunc(maxClusterLife, func() { abortRun(t.Name(), plan.Dir) })
	t.Cleanup(func() {
		defer hung.Stop()
		c.client.CloseIdleConnections()
		dev.StopProcesses(c.processes, dev.StopGrace)
		logs, _ := filepath.Glob(filepath.Join(plan.Dir, "*.log"))
		for _, log := range logs {
			text, err := os.ReadFile(log)
			if err != nil || bytes.Contains(text, []byte("panic")) || bytes.Contains(text, []byte("fatal error")) {
				t.Errorf("%s is unreadable (error: %v) or contains a panic:\n%s", log, err, text[:min(len(text), 8000)])
			} else if t.Failed() {
				bus.Offer(failedLogs, endOfLog(log))
			}
		}
	})
	succeed(t, err)
	return c
}

// endOfLog returns the last lines of a log file, below its name.
func endOfLog(path string) string {
	text, _ := os.ReadFile(path) // the test has failed anyway
	return fmt.Sprintf("the end of %s:\n%s", path, text[max(0, len(text)-3000):])
}

// maxClusterLife is how long a test may use a cluster: several times as long as any does on a busy machine.
const maxClusterLife = 8 * time.Minute

// abortRun ends all tests because one hangs. It prints where that test waits, and what its cluster in dir has logged.
// The timeout of "go test" comes much later, and buries the test among all goroutines.
func abortRun(test, dir string) {
	fmt.Printf("--- FAIL: %s (still running after %v)\n", test, maxClusterLife)

	stacks := make([]byte, 64<<20)
	function, _, _ := strings.Cut(test, "/")
	for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		if strings.Contains(stack, "."+function) {
			fmt.Println(stack)
		}
	}

	logs, _ := filepath.Glob(filepath.Join(dir, "*.log"))
	for _, log := range logs {
		fmt.Println(endOfLog(log))
	}
	os.Exit(1) // the watchdog ends the processes
}

// settle waits until every backup is in sync and every shard is led by its preferred leader.
func (c *testCluster) settle() {
	c.t.Helper()
	l, why := shard.Layout{Nodes: c.plan.Nodes, Shards: c.plan.Shards}, ""
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(dev.PollInterval) {
		succeed(c.t, cluster.AwaitSync(c.plan.Addrs, patience))
		var views []cluster.View
		views, why = cluster.AskSync(c.plan.Addrs[0])
		for _, v := range views {
			if want := c.plan.Names[shard.InitialView(l, v.Shard).Leader]; v.Leader != want {
				why = fmt.Sprintf("shard %d: got leader %s, want %s", v.Shard, v.Leader, want)
			}
		}
		if why == "" {
			return
		}
	}
	c.t.Fatal(why)
}

// start relaunches process i of the plan and waits until it serves.
func (c *testCluster) start(i int) {
	c.t.Helper()
	c.relaunch(i)
	c.await(i)
}

func (c *testCluster) relaunch(i int) {
	c.t.Helper()
	p, err := dev.Launch(c.plan.Dir, c.processes[i].Name, dev.Commands(c.plan)[i])
	succeed(c.t, err)
	c.processes[i] = p
}

func (c *testCluster) await(i int) {
	c.t.Helper()
	var err error
	if i < c.plan.Nodes {
		err = dev.AwaitNode(context.Background(), c.processes[i], c.plan.Addrs[i])
	} else {
		err = dev.AwaitGateway(context.Background(), c.processes[i], c.plan.HTTP)
	}
	succeed(c.t, err)
}

// kill sends SIGKILL to process i and waits for it to exit.
func (c *testCluster) kill(i int) {
	c.t.Helper()
	succeed(c.t, c.processes[i].Cmd.Process.Signal(syscall.SIGKILL))
	<-c.processes[i].Gone
}

// nodeStatus is what the tests read from a node's STATUS.
type nodeStatus struct {
	Node    string
	Cluster string
	Ready   bool
	Served  map[string]uint64
}

func (c *testCluster) status(i int) nodeStatus {
	c.t.Helper()
	var got nodeStatus
	line, err := dev.Query(c.plan.Addrs[i], "STATUS")
	if err == nil {
		err = json.Unmarshal([]byte(line), &got)
	}
	if err != nil {
		c.t.Fatalf("STATUS of %s: error %v, response %q", c.plan.Names[i], err, line)
	}
	return got
}

// hello returns the first frame of a connection to a node of this cluster.
func (c *testCluster) hello() []byte {
	return wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Hello, ID: 1, Greeting: c.greeting()})
}

// greeting returns the handshake of a client of this cluster.
func (c *testCluster) greeting() wire.Greeting {
	return wire.Greeting{Least: wire.Least, Most: wire.Most, Cluster: "tandem", Role: shard.RoleGateway, Name: "test",
		Ring: shard.RingHash(c.plan.Names), Shards: uint64(c.plan.Shards)}
}

// userJSON encodes a user as a request body.
func userJSON(u workload.User) string {
	text, _ := json.Marshal(u) // encoding a user cannot fail
	return string(text)
}
